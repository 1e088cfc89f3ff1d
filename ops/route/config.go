package route

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/route/conf"
)

// A config gives typed access to the parameters of one daemon, which postconf(5) describes.
type config struct {
	recorder *recorder
	service  *conf.Service
	files    *fileReader
	split    map[string][]string // caches the results of words
}

func (c *config) value(name string) string {
	return c.service.Value(name)
}

func (c *config) isSet(name string) bool {
	return c.value(name) != ""
}

// enabled reports whether a boolean parameter is "yes".
func (c *config) enabled(name string) bool {
	return maincf.IsYes(c.value(name))
}

// disabled reports whether a boolean parameter is "no".
func (c *config) disabled(name string) bool {
	return maincf.IsNo(c.value(name))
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

// words returns the elements of a parameter that is a list separated by commas or white space. The caller must not
// modify them.
func (c *config) words(name string) []string {
	list := c.value(name)
	if list == "" {
		return nil
	}
	words, ok := c.split[name]
	if !ok {
		words = dict.Words(list)
		c.split[name] = words
	}
	return words
}

// hasWord reports whether a list parameter contains word, in any case.
func (c *config) hasWord(name, word string) bool {
	return slices.ContainsFunc(c.words(name), func(element string) bool {
		return strings.EqualFold(element, word)
	})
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
	contents, err := c.files.read(origin)
	if err != nil {
		c.abortAtFile("myorigin", err)
	}
	domain, _ := dict.NextWord(contents)
	return domain
}

// abortAtFile aborts the trace because a file that a parameter names is unreadable.
func (c *config) abortAtFile(parameter string, err error) {
	c.recorder.abort(parameter, fmt.Sprintf("A file in %s cannot be read: %v.", parameter, err))
}

// fold returns the case-folded form of s, which Postfix uses to compare addresses and domains. Non-ASCII letters are
// folded only if smtputf8_enable is on (casefold.c).
func (c *config) fold(s string) string {
	needsFolding := strings.ContainsFunc(s, func(r rune) bool { return r >= utf8.RuneSelf || ('A' <= r && r <= 'Z') })
	if !needsFolding {
		return s
	}
	asciiOnly := !c.enabled("smtputf8_enable")
	return string(dict.AppendFoldAs(nil, []byte(s), asciiOnly))
}

// A fileReader reads the files that parameters name, once for each trace.
type fileReader struct {
	backend func(path string) ([]byte, error) // see Tracer.ReadFile; may be nil
	cache   map[string]string
}

func newFileReader(backend func(path string) ([]byte, error)) *fileReader {
	return &fileReader{
		backend: backend,
		cache:   make(map[string]string),
	}
}

func (f *fileReader) read(path string) (string, error) {
	contents, ok := f.cache[path]
	if ok {
		return contents, nil
	}
	if f.backend == nil {
		return "", errors.New("the caller may not read " + path)
	}

	data, err := f.backend(path)
	if err != nil {
		return "", err
	}
	f.cache[path] = string(data)
	return f.cache[path], nil
}
