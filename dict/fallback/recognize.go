package fallback

import (
	"strings"

	"postraft/dict"
	"postraft/dict/fallback/copytable"
)

// A copy has the names of all domains, under keys that belong to none. So tokens must not see it, and it keeps no history. Every node
// must recognize a copy for that, including one that defines no source for it or has restored it from a snapshot file.

const (
	nameMarker        = "fallback."
	nameDigestLen     = 6  // hexadecimal digits at the end of a generated name
	minQueryDigestLen = 16 // hexadecimal digits of copytable.Header.QueryDigest
	hexadecimalDigits = "0123456789abcdef"
)

// IsCopy reports whether a raft table is a fallback copy. That is so if adopt has generated its name, such as fallback.alias.3f9c01, or
// if it has the header of a copy. item returns what the table holds for a key, and the zero Item if the table does not exist.
func IsCopy(name string, item func(key []byte) dict.Item) bool {
	if isGeneratedName(name) {
		return true
	}
	digest := item([]byte(copytable.QueryDigestKey)).Permanent.Value
	return len(digest) >= minQueryDigestLen && isHexadecimal(string(digest))
}

// isGeneratedName does not accept fallback.transport, which an operator may well have chosen for an ordinary table.
func isGeneratedName(name string) bool {
	_, rest, hasMarker := strings.Cut(name, nameMarker)
	_, digest, hasDot := strings.CutLast(rest, ".")
	return hasMarker && hasDot && len(digest) == nameDigestLen && isHexadecimal(digest)
}

func isHexadecimal(text string) bool {
	return strings.Trim(text, hexadecimalDigits) == ""
}
