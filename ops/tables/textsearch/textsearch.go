// Package textsearch finds a text or an address in a large number of keys and values, ignoring case as Postfix does. Its filters
// let a search skip whole runs of packed entries.
package textsearch

import (
	"bytes"
	"encoding/binary"
	"slices"
	"unicode/utf8"

	"postraft/dict"
)

// A Matcher searches many texts for one substring, ignoring case. Calling dict.AppendFold for each
// text would make a search of a million non-ASCII entries take a second.
type Matcher struct {
	wanted []byte // folded

	asciiBuffer []byte
	runeBuffer  []byte
	foldedRunes map[rune][]byte // caches the folded form of non-ASCII characters
}

// New returns a Matcher for a substring. Only one goroutine may use it.
func New(wanted []byte) *Matcher {
	m := &Matcher{foldedRunes: map[rune][]byte{}}
	m.wanted = bytes.Clone(m.fold(wanted))
	return m
}

// IsIn reports whether text contains the substring.
func (m *Matcher) IsIn(text []byte) bool {
	return bytes.Contains(m.fold(text), m.wanted)
}

// MayBeIn is the filter for packed.Table.Search. The keys of a run of entries share a prefix and a
// suffix. A match may start in the prefix and end in the suffix, but its middle must be in rest.
func (m *Matcher) MayBeIn(prefix, suffix, rest []byte) bool {
	// A character may be split between the parts, which then cannot be folded separately.
	if !utf8.Valid(m.wanted) || !utf8.Valid(prefix) || !utf8.Valid(suffix) {
		return true
	}
	if m.IsIn(prefix) || m.IsIn(suffix) {
		return true
	}

	prefix = m.fold(prefix)
	start := len(m.wanted)
	for !bytes.HasSuffix(prefix, m.wanted[:start]) {
		start--
	}
	suffix = m.fold(suffix)
	end := 0
	for !bytes.HasPrefix(suffix, m.wanted[end:]) {
		end++
	}
	return start >= end || contains(m.fold(rest), m.wanted[start:end])
}

// contains is like bytes.Contains, which is slow if the first byte of part is frequent. It looks
// for each byte of part in turn, so that the rare ones skip most of the text. part must not be empty.
func contains(text, part []byte) bool {
	for {
		for i, c := range part {
			if len(text) < len(part) {
				return false
			}
			start := bytes.IndexByte(text[i:], c)
			if start < 0 {
				return false
			}
			if bytes.HasPrefix(text[start:], part) {
				return true
			}
			text = text[start+1:]
		}
	}
}

// hasWord reports whether a folded text contains word other than as a part of a longer word.
func hasWord(text []byte, word string) bool {
	for start := 0; ; start++ {
		offset := bytes.Index(text[start:], []byte(word))
		if offset < 0 {
			return false
		}
		start += offset
		if !isAlphanumericAt(text, start-1) && !isAlphanumericAt(text, start+len(word)) {
			return true
		}
	}
}

// isAlphanumericAt reports whether text has a lower-case ASCII letter or a digit at index i.
func isAlphanumericAt(text []byte, i int) bool {
	if i < 0 || i >= len(text) {
		return false
	}
	c := text[i]
	return 'a' <= c && c <= 'z' || '0' <= c && c <= '9'
}

// fold returns the folded text, which is valid until the next call.
func (m *Matcher) fold(text []byte) []byte {
	if len(m.asciiBuffer) < len(text) {
		m.asciiBuffer = make([]byte, 2*len(text))
	}
	if len(text) < 8 {
		lower := dict.AppendFoldAs(m.asciiBuffer[:0], text, true)
		return m.foldRunes(lower, len(text))
	}

	// Fold the ASCII letters eight bytes at a time.
	const ones, highBits = 0x0101010101010101, 0x8080808080808080
	nonASCIIEnd := 0
	for i := 0; i < len(text); i += 8 {
		offset := min(i, len(text)-8) // the last word may overlap the previous one
		word := binary.LittleEndian.Uint64(text[offset:])
		low := word &^ highBits

		// The additions set the high bit of each byte that is at least 'A', or greater than 'Z'.
		fromA := low + (0x80-'A')*ones
		afterZ := low + (0x7f-'Z')*ones
		capitals := fromA &^ afterZ &^ word & highBits
		binary.LittleEndian.PutUint64(m.asciiBuffer[offset:], word|capitals>>2)
		if word != low {
			nonASCIIEnd = offset + 8
		}
	}
	lower := m.asciiBuffer[:len(text)]
	if nonASCIIEnd == 0 {
		return lower
	}
	return m.foldRunes(lower, nonASCIIEnd)
}

// foldRunes folds the non-ASCII characters of text, all of which start before end. Bytes that are
// not valid UTF-8 are left unchanged.
func (m *Matcher) foldRunes(text []byte, end int) []byte {
	out := m.runeBuffer[:0]
	copied := 0
	for i := range end {
		if text[i] < utf8.RuneSelf {
			continue
		}
		r, size := utf8.DecodeRune(text[i:])
		if size == 1 {
			continue
		}
		folded, cached := m.foldedRunes[r]
		if !cached {
			folded = dict.AppendFold(nil, text[i:i+size])
			m.foldedRunes[r] = folded
		}
		out = append(out, text[copied:i]...)
		out = append(out, folded...)
		copied = i + size
	}
	m.runeBuffer = append(out, text[copied:]...)
	return m.runeBuffer
}

// AddressFilter returns a fast test that rules out most recipient lists that do not contain an address.
func AddressFilter(address string) func(list []byte) bool {
	m := New(nil)
	words := dict.AddressWords(address)
	return func(list []byte) bool {
		list = m.fold(list)
		// A backslash can quote any character of the address.
		if bytes.IndexByte(list, '\\') >= 0 {
			return true
		}
		return !slices.ContainsFunc(words, func(word string) bool { return !hasWord(list, word) })
	}
}

// AddressRunFilter is AddressFilter for packed.Table.Search. In a run of packed entries, any byte may
// be adjacent to a word. It returns nil if no run can be ruled out.
func AddressRunFilter(address string) func(prefix, suffix, rest []byte) bool {
	// Invalid bytes could form a character together with their neighbours.
	if !utf8.ValidString(address) {
		return nil
	}
	m := New(nil)
	words := dict.AddressWords(address)
	return func(_, _, rest []byte) bool {
		rest = m.fold(rest)
		if bytes.IndexByte(rest, '\\') >= 0 {
			return true
		}
		return !slices.ContainsFunc(words, func(word string) bool { return !contains(rest, []byte(word)) })
	}
}
