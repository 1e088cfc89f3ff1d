package tables

import (
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"iter"
	"slices"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/tables/textsearch"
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
		if dict.IsReserved(name) {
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

// A Search requests one page of the entries whose key, value or note contains Text, ignoring case.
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
		listing := table.Listing()
		for key := range n.Matches(name, listing, search.Text, after) {
			if !search.has(name, key) {
				continue
			}
			if len(found.Entries) == search.Limit {
				found.Next = last.String()
				return found, nil
			}
			entry, err := n.ReplyEntry(key, listing.Item(key))
			if err != nil {
				return Found{}, err
			}
			found.Entries = append(found.Entries, Hit{Table: name, Entry: entry, Rule: dict.IsPattern(table.Type)})
			last = cursor{table: name, key: bytes.Clone(key)}
		}
	}
	return found, nil
}

// Matches yields the own entries of a listing whose key, values or notes contain a text, ignoring case. It yields them in key
// order, starting after a key, which may be nil. A key is valid until the next one is yielded.
func (n Node) Matches(name string, listing *fsm.Table, text string, after []byte) iter.Seq2[[]byte, []byte] {
	matches := func(yield func(key, value []byte) bool) {
		m := textsearch.New([]byte(text))
		hasKeys := !dict.IsPattern(listing.Type)
		// The test for the owner is the cheaper one, so it comes first.
		for key, value := range n.OwnEntries(name, listing.Search(after, m.MayBeIn)) {
			if (hasKeys && m.IsIn(key) || m.IsIn(value)) && !yield(key, value) {
				return
			}
		}
	}
	if listing.HasMetadata() {
		return union(matches, n.OwnEntries(name, metadataMatches(listing, text, after)))
	}
	return matches
}

// metadataMatches yields the entries whose notes or hidden value contain a text.
func metadataMatches(listing *fsm.Table, text string, after []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		m := textsearch.New([]byte(text))
		mayMatch := func(_, _, rest []byte) bool { return m.IsIn(rest) }
		for key, item := range listing.SearchMetadata(after, mayMatch) {
			if !itemContains(item, m) {
				continue
			}
			value, _ := listing.Get(key)
			if !yield(key, value) {
				return
			}
		}
	}
}

// ItemMatcher returns the test of Matches for single items. Only one goroutine may use it.
func ItemMatcher(text string) func(key []byte, item dict.Item) bool {
	m := textsearch.New([]byte(text))
	return func(key []byte, item dict.Item) bool { return m.IsIn(key) || itemContains(item, m) }
}

func itemContains(item dict.Item, m *textsearch.Matcher) bool {
	contains := func(layer dict.Layer) bool { return m.IsIn([]byte(layer.Note)) || m.IsIn(layer.Value) }
	return contains(item.Permanent) || contains(item.Temporary)
}

// union merges two sequences of entries in key order, and yields each key once.
func union(many, few iter.Seq2[[]byte, []byte]) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		nextOfFew, stop := iter.Pull2(few)
		defer stop()
		otherKey, otherValue, hasOther := nextOfFew()
		for key, value := range many {
			for hasOther && bytes.Compare(otherKey, key) <= 0 {
				if !bytes.Equal(otherKey, key) && !yield(otherKey, otherValue) {
					return
				}
				otherKey, otherValue, hasOther = nextOfFew()
			}
			if !yield(key, value) {
				return
			}
		}
		for hasOther && yield(otherKey, otherValue) {
			otherKey, otherValue, hasOther = nextOfFew()
		}
	}
}
