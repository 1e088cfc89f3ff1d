package console

// A browser may wrap a line at any hyphen, even inside help-desk@example.com. This file has the template function that prevents that.

import (
	"html/template"
	"strings"
)

// maxNarrowAddress is the length in bytes of the longest address that certainly fits into a column, or onto a phone.
const maxNarrowAddress = 28

// unbroken escapes a text, and keeps a browser from breaking its addresses in mid-word. An address with a hyphen moves to the next line as a
// whole. One that does not fit into a line of its own breaks before its at sign.
func unbroken(text string) template.HTML {
	words := strings.Split(text, " ")
	for i, word := range words {
		words[i] = template.HTMLEscapeString(word)
		isLong := len(word) > maxNarrowAddress
		if !strings.Contains(word, "@") || !isLong && !strings.Contains(word, "-") {
			continue
		}
		if isLong {
			words[i] = strings.Replace(words[i], "@", "<wbr>@", 1)
		}
		words[i] = `<span class="address">` + words[i] + "</span>"
	}
	return template.HTML(strings.Join(words, " "))
}
