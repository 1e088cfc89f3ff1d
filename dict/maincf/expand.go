package maincf

import (
	"regexp"
	"strings"
)

var (
	// simpleReference matches $name, ${name} and $(name), and $$, which stands for $.
	simpleReference = regexp.MustCompile(`\$(\w+|\{\w+\}|\(\w+\)|\$)`)

	// anyReference matches the same, and the beginning of other expressions such as ${name?text}.
	anyReference = regexp.MustCompile(`\$(?:\$|[{(]?(\w+))`)
)

// maxExpansions limits the depth of expansion, because parameters can refer to each other in a cycle.
const maxExpansions = 100

// Expand replaces simple references to parameters. If the text has another kind of expression, ok is false and expanded is
// incomplete.
func Expand(text string, value func(name string) string) (expanded string, ok bool) {
	return expandTo(text, value, maxExpansions)
}

func expandTo(text string, value func(string) string, depth int) (expanded string, ok bool) {
	ok = depth > 0 && !strings.Contains(simpleReference.ReplaceAllString(text, ""), "$")
	expanded = simpleReference.ReplaceAllStringFunc(text, func(reference string) string {
		name := strings.Trim(reference, "${}()")
		if name == "" {
			return "$"
		}
		if !ok {
			return ""
		}
		var inner string
		inner, ok = expandTo(value(name), value, depth-1)
		return inner
	})
	return expanded, ok
}

// References returns the names of all parameters that a value refers to, also those inside ${name?text}.
func References(text string) (names []string) {
	for _, m := range anyReference.FindAllStringSubmatch(text, -1) {
		if m[1] != "" {
			names = append(names, m[1])
		}
	}
	return names
}

// OnlyReference returns the name of the parameter if the word is one simple reference and nothing else.
func OnlyReference(word string) (name string, ok bool) {
	return strings.Trim(word, "${}()"), word != "" && simpleReference.FindString(word) == word
}
