package route

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"postraft/dict"
)

// A config gives typed access to the main.cf parameters, which postconf(5) describes.
//
// Reading a parameter that master.cf overrides makes the trace inconclusive, because the daemons then disagree about
// its value. Callers should therefore read a parameter only at the point where it affects the message.
type config struct {
	recorder   *recorder
	parameters map[string]string                 // see Postfix.Parameters
	overridden map[string]string                 // see Postfix.Overridden
	readFile   func(path string) ([]byte, error) // see Postfix.ReadFile
}

// value returns the value of a parameter, or "" if there is no such parameter.
func (c *config) value(name string) string {
	service := c.overridden[name]
	if service != "" {
		c.recorder.markInconclusive()
		c.recorder.skip(condition{
			parameter: name,
			check:     "an option -o of the service " + service,
			reason:    "master.cf changes " + name + " for this service only",
		})
	}
	return c.parameters[name]
}

// peek returns the value of a parameter without regard to master.cf overrides. It is for decisions that cannot affect
// the outcome.
func (c *config) peek(name string) string {
	return c.parameters[name]
}

// isSet reports whether a parameter has a non-empty value.
func (c *config) isSet(name string) bool {
	return c.value(name) != ""
}

// enabled reports whether a boolean parameter is "yes".
func (c *config) enabled(name string) bool {
	return strings.EqualFold(c.value(name), "yes")
}

// number returns the value of an integer parameter. It aborts the trace if the value is not an integer.
func (c *config) number(name string) int {
	n, err := strconv.Atoi(c.value(name))
	if err != nil {
		c.recorder.abort(name, name+" is not a number.")
		return 0
	}
	return n
}

// words returns the elements of a parameter that is a list separated by commas or white space.
func (c *config) words(name string) []string {
	return dict.Words(c.value(name))
}

// hasWord reports whether a list parameter contains word, in any case. The word must be given in lower case.
func (c *config) hasWord(name, word string) bool {
	words := dict.Words(strings.ToLower(c.value(name)))
	return slices.Contains(words, word)
}

// hasReceiveOverride reports whether receive_override_options contains an option such as no_milters.
func (c *config) hasReceiveOverride(option string) bool {
	return c.hasWord("receive_override_options", option)
}

// myorigin returns the domain that Postfix appends to an address without one. Debian's Postfix also accepts the name of
// a file that contains the domain, usually /etc/mailname.
func (c *config) myorigin() string {
	origin := c.value("myorigin")
	if !strings.HasPrefix(origin, "/") {
		return origin
	}
	domain, _ := dict.NextWord(c.fileContents("myorigin", origin))
	return domain
}

// fileContents returns the contents of a file that a parameter names. It aborts the trace if the file is unreadable.
func (c *config) fileContents(parameter, path string) string {
	contents, err := c.readFile(path)
	if err != nil {
		c.recorder.abort(parameter, fmt.Sprintf("A file in %s cannot be read: %v.", parameter, err))
		return ""
	}
	return string(contents)
}

// fold returns the case-folded form of s, which Postfix uses to compare addresses and domains. Non-ASCII letters are
// folded only if smtputf8_enable is on (casefold.c).
func (c *config) fold(s string) string {
	asciiOnly := !c.enabled("smtputf8_enable")
	return string(dict.AppendFoldAs(nil, []byte(s), asciiOnly))
}
