package dict

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
)

// This file tells a commented-out entry from a comment in words. A mistake costs only a note.

var (
	// keyShape matches an address, a domain or a network.
	keyShape = regexp.MustCompile(`^(\S*@\S*|\.?[\pL\d_-]+(\.[\pL\d_-]+)+(/\d+)?|[\da-fA-F]*(:[\da-fA-F]*){2,}(/\d+)?|<>)$`)

	// aliasShape matches the name of an alias. A comment such as "Owner: ann" usually has a capital letter.
	aliasShape = regexp.MustCompile(`^[a-z\d][a-z\d._+-]*:$`)

	// actionShape matches the start of an access action as it is customarily written, and of a transport.
	actionShape = regexp.MustCompile(`^((OK|DUNNO|REJECT|DEFER\w*|PERMIT|BCC|DISCARD|FILTER|HOLD|PREPEND|REDIRECT|INFO|WARN|[45]\d\d)(\s|$)|` +
		`(permit|reject|check)_\w+|(error|retry|discard):|[\w-]*:\S)`)
)

// looksLikeEntry reports whether a comment, without its "#", is a commented-out entry.
func looksLikeEntry(comment []byte, isAliases bool) bool {
	text := trimBlanks(comment)
	end := slices.IndexFunc(text, IsBlank)
	if end < 0 {
		return false
	}
	key := text[:end]
	value := skipBlanks(text[end:])
	switch {
	case string(key) == "nocheck:":
		return false
	case isAliases:
		isNumber := len(bytes.Trim(value, "#0123456789")) == 0
		return aliasShape.Match(key) && !isNumber && (isList(value) || bytes.ContainsAny(value[:1], `"|`))
	case bytes.ContainsAny(key, "@.:<") && keyShape.Match(key):
		return isList(value) || actionShape.Match(value)
	}

	// Any word can be the name of a user, so only the layout or the value tells.
	isAligned := text[end] == '\t' || len(text)-len(value)-end > 1
	followsMark := !IsBlank(comment[0]) && bytes.IndexByte(value, '@') >= 0
	return (isAligned || followsMark) && key[len(key)-1] != ':' && (isList(value) || actionShape.Match(value))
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
