package maincf

// This file finds the parameters to which a value in main.cf refers, as "$myhostname, localhost" refers to myhostname. It expands nothing.

import (
	"regexp"
	"strings"
)

var (
	// simpleReference matches $name, ${name} and $(name), and $$, which stands for $.
	simpleReference = regexp.MustCompile(`\$(\w+|\{\w+\}|\(\w+\)|\$)`)

	// anyReference matches the same, and the beginning of other expressions such as ${name?text}.
	anyReference = regexp.MustCompile(`\$(?:\$|(?:[{(]\s*)?(\w+))`)
)

// References returns the names of all parameters that a value refers to, also those inside ${name?text}.
func References(text string) (names []string) {
	for _, m := range anyReference.FindAllStringSubmatch(text, -1) {
		if m[1] != "" {
			names = append(names, m[1])
		}
	}
	return names
}

// OnlyReference returns the name of the parameter if the word is one simple reference and nothing else, such as "${mydomain}". The name
// is meaningless unless ok is true.
func OnlyReference(word string) (name string, ok bool) {
	ok = word != "" && simpleReference.FindString(word) == word
	return strings.Trim(word, "${}()"), ok
}
