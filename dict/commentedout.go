package dict

// A comment above an entry of a table's source file becomes the note of that entry, unless the comment is itself a disabled entry. This
// file guesses which of the two a comment is. A wrong guess affects only a note, never a lookup.
//
// 	# ann@example.com  bob@example.com      an entry: the key is an address, and the value a list
// 	# spam.example     REJECT no thanks     an entry: the value is an access action
// 	#ann bob@example.com                    an entry: an address follows, and no space after the "#"
// 	# Ann has left, see ticket 12           words

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
)

var (
	// keyShape matches an address, a domain or a network.
	keyShape = regexp.MustCompile(`^(\S*@\S*|\.?[\pL\d_-]+(\.[\pL\d_-]+)+(/\d+)?|[\da-fA-F]*(:[\da-fA-F]*){2,}(/\d+)?|<>)$`)

	// aliasShape matches the name of an alias. A comment such as "Owner: ann" usually has a capital letter.
	aliasShape = regexp.MustCompile(`^[a-z\d][a-z\d._+-]*:$`)

	// actionShape matches the start of an access action as it is customarily written, and of a transport.
	actionShape = regexp.MustCompile(`^((OK|DUNNO|REJECT|DEFER\w*|PERMIT|BCC|DISCARD|FILTER|HOLD|PREPEND|REDIRECT|INFO|WARN|[45]\d\d)(\s|$)|` +
		`(permit|reject|check)_\w+|(error|retry|discard):|[\w-]*:\S)`)
)

// looksLikeEntry reports whether a comment, without its "#", is a commented-out entry. isAliases selects the format of aliases(5).
func looksLikeEntry(comment []byte, isAliases bool) bool {
	text := trimBlanks(comment)
	end := slices.IndexFunc(text, IsBlank)
	if end < 0 {
		return false
	}
	key := text[:end]
	value := skipBlanks(text[end:])
	switch {
	case string(key) == "nocheck:": // This is an instruction to "postraft check".
		return false
	case isAliases:
		return looksLikeAlias(key, value)
	case looksLikeAddress(key):
		return looksLikeValue(value)
	case bytes.HasSuffix(key, []byte(":")): // This is a label, such as "Owner:".
		return false
	}

	// Any word can be the name of a user, so only the layout tells.
	gap := text[end : len(text)-len(value)]
	isInColumns := gap[0] == '\t' || len(gap) > 1
	isDisabledForward := !IsBlank(comment[0]) && bytes.ContainsRune(value, '@')
	return (isInColumns || isDisabledForward) && looksLikeValue(value)
}

// looksLikeAlias accepts "staff: ann, bob" and "log: |/bin/logger -t mail", but not "ticket: #12".
func looksLikeAlias(key, value []byte) bool {
	isNumber := len(bytes.Trim(value, "#0123456789")) == 0
	if isNumber || !aliasShape.Match(key) {
		return false
	}
	isCommand := value[0] == '"' || value[0] == '|'
	return isCommand || isList(value)
}

// looksLikeAddress reports whether a key is a mail address, a domain or a network.
func looksLikeAddress(key []byte) bool {
	return bytes.ContainsAny(key, "@.:<") && keyShape.Match(key) // The first test only saves time.
}

// looksLikeValue reports whether a text is a list of recipients, an access action or a transport.
func looksLikeValue(value []byte) bool {
	return isList(value) || actionShape.Match(value)
}

// looksLikeContinuation reports whether a comment, without its "#", continues the commented-out entry above it.
func looksLikeContinuation(comment []byte) bool {
	isIndented := bytes.HasPrefix(comment, []byte("  ")) || bytes.ContainsRune(comment, '\t')
	return (isIndented || bytes.ContainsRune(comment, '@')) && isList(comment)
}

// isList reports whether a value is one word, words with commas between them, or addresses.
func isList(value []byte) bool {
	for member := range strings.SplitSeq(string(value), ",") {
		words := strings.Fields(member)
		if len(words) > 1 && strings.Count(member, "@") < len(words) {
			return false
		}
	}
	return true
}
