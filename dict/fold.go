package dict

import (
	"bytes"
	"encoding/binary"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/rangetable"
)

// unicodeVersion is the version of Unicode whose letters are folded. It does not follow that of Go, because keys are stored folded: one
// that a newer version folds differently would no longer be found.
const unicodeVersion = "15.0.0"

// Fold folds a key as Postfix does for tables of fixed strings. In ASCII, A-Z become a-z. Other valid UTF-8 gets full
// Unicode default case folding (casefold() in src/util/casefold.c). In anything else only A-Z are folded.
func Fold(key []byte) []byte { return AppendFold(nil, key) }

// AppendFold appends the folded key to dst, which must not overlap key. It allocates memory only if key is not ASCII or
// dst is too small.
func AppendFold(dst, key []byte) []byte { return AppendFoldAs(dst, key, false) }

// AppendFoldAs is AppendFold. With noUTF8 it folds only A-Z, as Postfix does with smtputf8_enable = no.
func AppendFoldAs(dst, key []byte, noUTF8 bool) []byte {
	n := len(dst)
	dst = append(dst, key...)
	for i, c := range dst[n:] {
		if 'A' <= c && c <= 'Z' {
			dst[n+i] = c + 'a' - 'A'
		}
	}
	if noUTF8 || IsASCII(key) || !utf8.Valid(key) {
		return dst
	}
	dst = dst[:n]
	folder := cases.Fold()
	for {
		end := bytes.IndexFunc(key, keepsItsCase)
		if end < 0 {
			return append(dst, folder.Bytes(key)...)
		}
		_, size := utf8.DecodeRune(key[end:])
		dst = append(dst, folder.Bytes(key[:end])...)
		dst = append(dst, key[end:end+size]...)
		key = key[end+size:]
	}
}

// keepsItsCase reports whether a character must bypass package cases. Postfix uses ICU, which does not fold the capital letters of
// Cherokee. Letters that are newer than unicodeVersion are in stored keys as they were written.
func keepsItsCase(r rune) bool {
	if r < utf8.RuneSelf {
		return false
	}
	isCherokee := 0x13a0 <= r && r <= 0x13f5
	return isCherokee || !unicode.Is(rangetable.Assigned(unicodeVersion), r)
}

// IsASCII reports whether a text has only ASCII.
func IsASCII(text []byte) bool {
	var bits uint64
	for ; len(text) >= 8; text = text[8:] {
		bits |= binary.LittleEndian.Uint64(text)
	}
	for _, c := range text {
		bits |= uint64(c)
	}
	return bits&0x8080808080808080 == 0
}
