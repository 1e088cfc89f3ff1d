package tables

import (
	"bytes"
	"encoding/binary"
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
