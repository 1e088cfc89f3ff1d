package observe

import (
	"regexp"
	"strings"
)

// Steps and advice are printed as commands that the operator can paste into a shell.

// PostfixCommand returns the beginning of a command of Postfix for the instance in configDir, which may be empty.
func PostfixCommand(name, configDir string) string {
	if configDir == "" {
		return name
	}
	return name + " -c " + Quote(configDir)
}

// plainWord matches a word that the shell takes as it is.
var plainWord = regexp.MustCompile(`^[A-Za-z0-9/._=:@%+,-]+$`)

// IsPlain reports whether a word needs no quotes, neither in a shell nor in master.cf.
func IsPlain(word string) bool {
	return plainWord.MatchString(word)
}

// Quote quotes a string as one word for the shell.
func Quote(word string) string {
	if IsPlain(word) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

// QuoteAll quotes each word, and joins them with blanks.
func QuoteAll(words []string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = Quote(word)
	}
	return strings.Join(quoted, " ")
}
