package dict

import (
	"encoding/binary"
	"unicode/utf8"

	"golang.org/x/text/cases"
)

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
	// Postfix uses ICU, which does not change the Cherokee letters U+13A0 to U+13F5. Package cases does, so they bypass
	// it.
	folder := cases.Fold()
	for len(key) > 0 {
		start, end := nextCherokee(key)
		if start > 0 {
			dst = append(dst, folder.Bytes(key[:start])...)
		}
		dst = append(dst, key[start:end]...)
		key = key[end:]
	}
	return dst
}

// nextCherokee returns the start and end of the first sequence of Cherokee letters. Both are len(s) if there is none.
func nextCherokee(s []byte) (start, end int) {
	for i := 0; i < len(s); {
		r, n := utf8.DecodeRune(s[i:])
		if r < 0x13a0 || r > 0x13f5 {
			i += n
			continue
		}
		end = i
		for r >= 0x13a0 && r <= 0x13f5 {
			end += n
			r, n = utf8.DecodeRune(s[end:])
		}
		return i, end
	}
	return len(s), len(s)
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
