package tables

import (
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"slices"

	"postraft/dict"
	"postraft/fsm"
)

// A Scope says which entries a search or a replacement looks at. It never includes the table of tokens.
type Scope struct {
	Tables []string                            // none means all
	Sees   func(table string, key []byte) bool // nil means all keys
}

// names returns the tables of the scope in order. It fails if a table was named that does not exist.
func (scope Scope) names(s *fsm.State) (names []string, err error) {
	for name := range s.Each() {
		if name != dict.TokenTable && (len(scope.Tables) == 0 || slices.Contains(scope.Tables, name)) {
			names = append(names, name)
		}
	}
	for _, name := range scope.Tables {
		if !slices.Contains(names, name) {
			return nil, fmt.Errorf("table %s: %w", name, dict.ErrNoTable)
		}
	}
	slices.Sort(names)
	return names, nil
}

func (scope Scope) has(table string, key []byte) bool {
	return scope.Sees == nil || scope.Sees(table, key)
}

// A Search asks for a page of the entries whose key or value has Text, in any case.
type Search struct {
	Scope
	Text  string
	After string // Found.Next of the page before; empty for the first page
	Limit int    // of entries in the page; at least 1
}

// Found is a page of entries, ordered by table and key.
type Found struct {
	Entries []Hit  `json:"entries"`
	Next    string `json:"next,omitempty"` // empty on the last page
}

// A Hit is an entry that a search has found.
type Hit struct {
	Table string `json:"table"`
	fsm.Entry
	Rule bool `json:"rule,omitempty"` // the value is a line of a pattern table, and the key is the number of the line
}

// Find returns one page of a search.
func (n Node) Find(ctx context.Context, q Search) (Found, error) {
	found := Found{Entries: []Hit{}}
	position, err := base64.RawURLEncoding.DecodeString(q.After)
	afterTable, afterKey, ok := bytes.Cut(position, []byte{0})
	if err != nil || !ok && q.After != "" {
		return found, fmt.Errorf("%w: after: want what the page before has as next", dict.ErrBadSource)
	}
	s, err := n.State()
	if err != nil {
		return found, err
	}
	names, err := q.names(s)
	text := newMatcher([]byte(q.Text))
	for _, name := range names {
		var after []byte
		switch {
		case ctx.Err() != nil:
			return found, context.Cause(ctx)
		case name < string(afterTable):
			continue
		case name == string(afterTable):
			after = afterKey
		}
		t, _ := s.Table(name)
		rules := dict.IsPattern(t.Type)
		for key, value := range n.own(name, t.Search(after, text.mayBeIn)) {
			if matches := text.isIn(value) || !rules && text.isIn(key); !matches || !q.has(name, key) {
				continue
			}
			if len(found.Entries) == q.Limit {
				found.Next = base64.RawURLEncoding.EncodeToString(position)
				return found, nil
			}
			found.Entries = append(found.Entries, Hit{name, fsm.NewEntry(key, value), rules})
			position = slices.Concat([]byte(name), []byte{0}, key)
		}
	}
	return found, err
}
