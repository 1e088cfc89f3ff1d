package dict

import "strings"

// Separators are the bytes between the words of a list in main.cf (CHARS_COMMA_SP).
const Separators = ", \t\r\n"

// NextWord returns the first word of a list in main.cf, and the rest of the list. Text in braces is one word, and the
// braces are part of it (mystrtokq.c). At the end of the list the word is empty.
func NextWord(list string) (word, rest string) {
	list = strings.TrimLeft(list, Separators)
	depth := 0
	for i := 0; i < len(list); i++ {
		switch c := list[i]; {
		case c == '{':
			depth++
		case c == '}' && depth > 0:
			depth--
		case depth == 0 && strings.IndexByte(Separators, c) >= 0:
			return list[:i], list[i+1:]
		}
	}
	return list, ""
}

// Unbrace removes the braces around a word, and white space inside them. A word in braces may contain separators. Any
// other word is returned unchanged (balpar.c).
func Unbrace(word string) string {
	if !strings.HasPrefix(word, "{") {
		return word
	}
	depth := 0
	for i := range len(word) {
		switch word[i] {
		case '{':
			depth++
		case '}':
			depth--
		}
		if depth == 0 && i < len(word)-1 { // text follows the closing brace
			return word
		}
	}
	if depth > 0 {
		return word
	}
	return strings.Trim(word[1:len(word)-1], Separators[1:])
}

// Words returns all words of a list in main.cf.
func Words(list string) (words []string) {
	for {
		var word string
		if word, list = NextWord(list); word == "" {
			return words
		}
		words = append(words, word)
	}
}

// CompoundMembers returns the members of a unionmap or pipemap, or nil for any other table. It does not look behind "debug:" or "proxy:".
func CompoundMembers(table string) []string {
	typ, name, _ := strings.Cut(table, ":")
	if typ != "unionmap" && typ != "pipemap" {
		return nil
	}
	return Words(Unbrace(name))
}
