package tables

import (
	"bytes"
	"encoding/binary"
	"slices"
	"unicode/utf8"

	"postraft/dict"
)

// A matcher looks for one text in many others, in any case. With dict.AppendFold for each of them, a search in a million
// entries with umlauts would take a second.
type matcher struct {
	wanted        []byte          // folded
	lower, folded []byte          // buffers of fold
	runes         map[rune][]byte // the folded form of each character that was met, except ASCII
}

func newMatcher(text []byte) *matcher {
	m := &matcher{runes: map[rune][]byte{}}
	m.wanted = bytes.Clone(m.fold(text))
	return m
}

func (m *matcher) isIn(text []byte) bool { return bytes.Contains(m.fold(text), m.wanted) }

// mayBeIn is for packed.Table.Search. A match in a key may begin in prefix and end in suffix; the part between must be in rest.
func (m *matcher) mayBeIn(prefix, suffix, rest []byte) bool {
	if !utf8.Valid(m.wanted) || !utf8.Valid(prefix) || !utf8.Valid(suffix) || m.isIn(prefix) || m.isIn(suffix) {
		return true
	}
	from, to := len(m.wanted), 0
	for prefix = m.fold(prefix); !bytes.HasSuffix(prefix, m.wanted[:from]); {
		from--
	}
	for suffix = m.fold(suffix); !bytes.HasPrefix(suffix, m.wanted[to:]); {
		to++
	}
	return from >= to || contains(m.fold(rest), m.wanted[from:to])
}

// contains is like bytes.Contains, which is slow if the first byte of part is frequent. It looks for each byte of part in turn,
// so that the rare ones skip most of the text. part must not be empty.
func contains(text, part []byte) bool {
	for {
		for i, c := range part {
			if len(text) < len(part) {
				return false
			}
			at := bytes.IndexByte(text[i:], c)
			if at < 0 || bytes.HasPrefix(text[at:], part) {
				return at >= 0
			}
			text = text[at+1:]
		}
	}
}

// hasWord reports whether a folded text has a word, and not only as a part of a longer one.
func hasWord(text []byte, word string) bool {
	goesOn := func(at int) bool {
		return 0 <= at && at < len(text) && ('a' <= text[at] && text[at] <= 'z' || '0' <= text[at] && text[at] <= '9')
	}
	for at := 0; ; at++ {
		next := bytes.Index(text[at:], []byte(word))
		if at += next; next < 0 || !goesOn(at-1) && !goesOn(at+len(word)) {
			return next >= 0
		}
	}
}

// fold folds ASCII eight bytes at a time. The result is valid until the next call.
func (m *matcher) fold(text []byte) []byte {
	const ones, highBits = 0x0101010101010101, 0x8080808080808080
	if len(m.lower) < len(text) {
		m.lower = make([]byte, 2*len(text))
	}
	if len(text) < 8 {
		return m.foldRunes(dict.AppendFoldAs(m.lower[:0], text, true), len(text))
	}
	asciiFrom := 0
	for i := 0; i < len(text); i += 8 {
		at := min(i, len(text)-8) // the last word may overlap the one before
		word := binary.LittleEndian.Uint64(text[at:])
		low := word &^ highBits
		capitals := (low + (0x80-'A')*ones) &^ (low + (0x7f-'Z')*ones) &^ word & highBits
		binary.LittleEndian.PutUint64(m.lower[at:], word|capitals>>2)
		if word != low {
			asciiFrom = at + 8
		}
	}
	if asciiFrom == 0 {
		return m.lower[:len(text)]
	}
	return m.foldRunes(m.lower[:len(text)], asciiFrom)
}

// foldRunes folds the characters that are not ASCII, all of which are before end. Bytes that are not UTF-8 stay as they are.
func (m *matcher) foldRunes(text []byte, end int) []byte {
	out, copied := m.folded[:0], 0
	for at := range end {
		if text[at] < utf8.RuneSelf {
			continue
		}
		if r, size := utf8.DecodeRune(text[at:]); size > 1 {
			folded, known := m.runes[r]
			if !known {
				folded = dict.AppendFold(nil, text[at:at+size])
				m.runes[r] = folded
			}
			out, copied = append(append(out, text[copied:at]...), folded...), at+size
		}
	}
	m.folded = append(out, text[copied:]...)
	return m.folded
}

// addressFilter returns a fast test that rules out most recipient lists that do not contain an address.
func addressFilter(address string) func(list []byte) bool {
	m := newMatcher(nil)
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

// addressRunFilter is addressFilter for packed.Table.Search. In a run of packed entries, any byte may
// be adjacent to a word. It returns nil if no run can be ruled out.
func addressRunFilter(address string) func(prefix, suffix, rest []byte) bool {
	// Invalid bytes could form a character together with their neighbours.
	if !utf8.ValidString(address) {
		return nil
	}
	m := newMatcher(nil)
	words := dict.AddressWords(address)
	return func(_, _, rest []byte) bool {
		rest = m.fold(rest)
		if bytes.IndexByte(rest, '\\') >= 0 {
			return true
		}
		return !slices.ContainsFunc(words, func(word string) bool { return !contains(rest, []byte(word)) })
	}
}
