package observe

import (
	"strings"

	"postraft/dict/tablefile"
)

// Steps and advice are printed as commands that the operator can paste into a shell.

// PostfixCommand returns the beginning of a command of Postfix for the instance in configDir, which may be empty.
func PostfixCommand(name, configDir string) string {
	if configDir == "" {
		return name
	}
	return name + " -c " + tablefile.ShellQuote(configDir)
}

// IsPlain reports whether a word needs no quotes, neither in a shell nor in master.cf.
func IsPlain(word string) bool {
	return tablefile.ShellQuote(word) == word
}

// QuoteAll quotes each word, and joins them with blanks.
func QuoteAll(words []string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = tablefile.ShellQuote(word)
	}
	return strings.Join(quoted, " ")
}
