package tables

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"slices"
	"unicode/utf8"

	"postraft/dict"
	"postraft/fsm"
)

// A Scope selects the entries that a search or a replacement covers. It never includes the table
// of tokens.
type Scope struct {
	Tables []string                            // empty means all tables
	Sees   func(table string, key []byte) bool // nil means all keys
}

// names returns the sorted tables of the scope. It fails if the scope names a missing table.
func (scope Scope) names(state *fsm.State) ([]string, error) {
	var names []string
	for name := range state.Each() {
		if name == dict.TokenTable {
			continue
		}
		if len(scope.Tables) == 0 || slices.Contains(scope.Tables, name) {
			names = append(names, name)
		}
	}
	for _, name := range scope.Tables {
		if !slices.Contains(names, name) {
			return nil, noTableError(name)
		}
	}
	slices.Sort(names)
	return names, nil
}

func (scope Scope) has(table string, key []byte) bool {
	return scope.Sees == nil || scope.Sees(table, key)
}

// A Search requests one page of the entries whose key or value contains Text, ignoring case.
type Search struct {
	Scope
	Text  string
	After string // Found.Next of the previous page; empty for the first page
	Limit int    // the size of the page; at least 1
}

// Found is a page of search results, ordered by table and key.
type Found struct {
	Entries []Hit  `json:"entries"`
	Next    string `json:"next,omitempty"` // empty on the last page
}

// A Hit is an entry that a search has found.
type Hit struct {
	Table string `json:"table"`
	fsm.Entry

	// Rule is true if the value is a line of a pattern table. The key is then its line number.
	Rule bool `json:"rule,omitempty"`
}

// A cursor is the position of the last hit of a page. The zero value is before all entries.
type cursor struct {
	table string
	key   []byte
}

func parseCursor(text string) (cursor, error) {
	if text == "" {
		return cursor{}, nil
	}
	decoded, err := base64.RawURLEncoding.DecodeString(text)
	table, key, ok := bytes.Cut(decoded, []byte{0})
	if err != nil || !ok {
		return cursor{}, fmt.Errorf("%w: after must be the value of next in the previous page", dict.ErrBadSource)
	}
	return cursor{table: string(table), key: key}, nil
}

func (c cursor) String() string {
	return base64.RawURLEncoding.EncodeToString(slices.Concat([]byte(c.table), []byte{0}, c.key))
}

// Find returns one page of a search.
func (n Node) Find(ctx context.Context, search Search) (Found, error) {
	start, err := parseCursor(search.After)
	if err != nil {
		return Found{}, err
	}
	state, err := n.State()
	if err != nil {
		return Found{}, err
	}
	names, err := search.names(state)
	if err != nil {
		return Found{}, err
	}

	found := Found{Entries: []Hit{}}
	matcher := newMatcher([]byte(search.Text))
	last := start
	for _, name := range names {
		if ctx.Err() != nil {
			return Found{}, context.Cause(ctx)
		}
		if name < start.table {
			continue
		}
		var after []byte
		if name == start.table {
			after = start.key
		}

		table, _ := state.Table(name)
		isPattern := dict.IsPattern(table.Type)
		for key, value := range n.ownEntries(name, table.Search(after, matcher.mayBeIn)) {
			matches := matcher.isIn(value) || !isPattern && matcher.isIn(key)
			if !matches || !search.has(name, key) {
				continue
			}
			if len(found.Entries) == search.Limit {
				found.Next = last.String()
				return found, nil
			}
			if err := n.Memory.ReserveReply(key, value); err != nil {
				return Found{}, err
			}
			found.Entries = append(found.Entries, Hit{Table: name, Entry: fsm.NewEntry(key, value), Rule: isPattern})
			last = cursor{table: name, key: bytes.Clone(key)}
		}
	}
	return found, nil
}

// A matcher searches many texts for one substring, ignoring case. Calling dict.AppendFold for each
// text would make a search of a million non-ASCII entries take a second.
type matcher struct {
	wanted []byte // folded

	asciiBuffer []byte
	runeBuffer  []byte
	foldedRunes map[rune][]byte // caches the folded form of non-ASCII characters
}

func newMatcher(wanted []byte) *matcher {
	m := &matcher{foldedRunes: map[rune][]byte{}}
	m.wanted = bytes.Clone(m.fold(wanted))
	return m
}

// isIn reports whether text contains the substring.
func (m *matcher) isIn(text []byte) bool {
	return bytes.Contains(m.fold(text), m.wanted)
}

// mayBeIn is the filter for packed.Table.Search. The keys of a run of entries share a prefix and a
// suffix. A match may start in the prefix and end in the suffix, but its middle must be in rest.
func (m *matcher) mayBeIn(prefix, suffix, rest []byte) bool {
	// A character may be split between the parts, which then cannot be folded separately.
	if !utf8.Valid(m.wanted) || !utf8.Valid(prefix) || !utf8.Valid(suffix) {
		return true
	}
	if m.isIn(prefix) || m.isIn(suffix) {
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
func (m *matcher) fold(text []byte) []byte {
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
func (m *matcher) foldRunes(text []byte, end int) []byte {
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
