// Package listing filters, sorts and pages the entries of one table, for display.
//
// A table has only one index, by key. So every page reads the whole selection once, which takes some tens of milliseconds for
// a million entries. Nothing is kept between two pages.
package listing

import (
	"bytes"
	"iter"
	"slices"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/fsm"
	"postraft/ops/tables"
)

// A Subset is a kind of entries.
type Subset string

// The subsets. Any other value selects all entries.
const (
	Temporary Subset = "temporary"
	Noted     Subset = "noted"
)

// A Filter selects entries. The zero value selects all.
type Filter struct {
	Text string // that the key, a value or a note contains, ignoring case
	Only Subset

	// Domain, unless empty, selects the keys user@DOMAIN, @DOMAIN and DOMAIN. It must be in lower case.
	Domain string
}

// A Selection is the entries of one version of a table that match a filter, as far as a Node shows them.
type Selection struct {
	node   tables.Node
	name   string
	table  *fsm.Table
	filter Filter
}

// Select returns the selection for a version of a table.
func Select(node tables.Node, name string, table *fsm.Table, filter Filter) Selection {
	return Selection{node: node, name: name, table: table.Listing(), filter: filter}
}

// Narrowed returns the same selection, limited to a subset.
func (s Selection) Narrowed(only Subset) Selection {
	s.filter.Only = only
	return s
}

// Items yields the selected items in key order. A key is valid until the next one is yielded.
func (s Selection) Items() iter.Seq2[[]byte, dict.Item] {
	return s.table.WithItems(s.entriesAfter(nil))
}

// Len returns the number of selected entries.
func (s Selection) Len() int {
	if s.filter == (Filter{}) && len(s.node.Domains) == 0 {
		return s.table.Len()
	}
	if s.filter == (Filter{Only: Temporary}) && len(s.node.Domains) == 0 {
		return s.table.TemporaryLen()
	}
	count := 0
	for range s.entriesAfter(nil) {
		count++
	}
	return count
}

// entriesAfter yields the selected entries that follow a key, which may be nil.
func (s Selection) entriesAfter(after []byte) iter.Seq2[[]byte, []byte] {
	matches := s.matchesAfter(after)
	if s.filter.Domain == "" {
		return matches
	}
	return func(yield func(key, value []byte) bool) {
		for key, value := range matches {
			domain := mailaddr.KeyDomain(key)
			if string(domain) == s.filter.Domain && !yield(key, value) {
				return
			}
		}
	}
}

// matchesAfter is entriesAfter without Filter.Domain.
func (s Selection) matchesAfter(after []byte) iter.Seq2[[]byte, []byte] {
	hasSubset := s.filter.Only == Temporary || s.filter.Only == Noted
	if !hasSubset && s.filter.Text == "" {
		return s.node.OwnEntries(s.name, s.table.After(after))
	}
	if !hasSubset {
		return s.node.Matches(s.name, s.table, s.filter.Text, after)
	}
	return func(yield func(key, value []byte) bool) {
		owns := s.node.Owner(s.name)
		matches := tables.ItemMatcher(s.filter.Text)
		for key, item := range s.table.SearchMetadata(after, nil) {
			if !s.filter.Only.has(item) || !owns(key) {
				continue
			}
			value, _ := s.table.Get(key)
			if matches(key, item.WithValue(value)) && !yield(key, value) {
				return
			}
		}
	}
}

func (s Subset) has(item dict.Item) bool {
	if s == Temporary {
		return item.IsTemporary()
	}
	return item.Current().Note != ""
}

// A PageRequest asks for one page of a selection.
type PageRequest struct {
	Order
	Size int // at least 1

	// Number counts from 1. A number past the end selects the last page. If it is 0, the page starts after the key After, which
	// only makes sense in ascending order of keys.
	Number uint64
	After  string
}

// A Page is a part of a selection.
type Page struct {
	Entries []fsm.Entry

	First int // position of the first entry on the page, counted from 1; 0 if the page is empty
	Last  int // position of the last entry on the page
	Total int // number of selected entries
}

// bookmarkInterval is the number of entries between two keys that a scan remembers.
const bookmarkInterval = 256

// rankingSlack is how many times as many keys as it needs a ranking collects before it drops the others.
const rankingSlack = 4

// A scan is the result of reading a selection once. Entries are identified by their ordinal, which is their position in key order.
type scan struct {
	count     int
	upToAfter int      // number of keys up to PageRequest.After
	bookmarks [][]byte // the key before each multiple of bookmarkInterval; nil for the first
	ranking   *ranking // nil in the order of keys
}

// Page returns one page.
func (s Selection) Page(req PageRequest) (Page, error) {
	scanned, err := s.scan(req)
	if err != nil {
		return Page{}, err
	}
	start := scanned.upToAfter
	if req.Number > 0 {
		lastPage := uint64(max(scanned.count-1, 0)/req.Size + 1)
		start = int(min(req.Number, lastPage)-1) * req.Size
	}
	end := min(start+req.Size, scanned.count)
	if start == end {
		return Page{Total: scanned.count}, nil
	}

	entries, err := s.entriesAt(scanned, req.ordinals(scanned, start, end))
	if err != nil {
		return Page{}, err
	}
	return Page{Entries: entries, First: start + 1, Last: end, Total: scanned.count}, nil
}

func (s Selection) scan(req PageRequest) (*scan, error) {
	scanned := &scan{bookmarks: [][]byte{nil}}
	if req.needsSortKeys() {
		limit := s.table.Len()
		if req.After == "" {
			limit = int(min(max(req.Number, 1), uint64(limit))) * req.Size
		}
		capacity := min(rankingSlack*limit, s.table.Len())
		if err := s.node.Memory.Reserve(int64(capacity) * sortKeyBytes); err != nil {
			return nil, err
		}
		scanned.ranking = &ranking{Order: req.Order, keys: make([]sortKey, 0, capacity), limit: limit}
	}
	for key, value := range s.entriesAfter(nil) {
		if scanned.ranking != nil {
			scanned.ranking.add(req.sortKey(s.table, key, value, scanned.count))
		}
		scanned.count++
		if scanned.count%bookmarkInterval == 0 {
			scanned.bookmarks = append(scanned.bookmarks, bytes.Clone(key))
		}
		if req.After != "" && string(key) <= req.After {
			scanned.upToAfter++
		}
	}
	return scanned, nil
}

// entriesAt returns the entries with the given ordinals, in that order. It reads only the stretches in which they lie.
func (s Selection) entriesAt(scanned *scan, ordinals []int) ([]fsm.Entry, error) {
	entries := make([]fsm.Entry, len(ordinals))
	pending := slices.Sorted(slices.Values(ordinals))
	// Each round finds at least one entry.
	for range ordinals {
		if len(pending) == 0 {
			break
		}
		stretch := pending[0] / bookmarkInterval
		ordinal := stretch * bookmarkInterval
		for key := range s.entriesAfter(scanned.bookmarks[stretch]) {
			if ordinal == pending[0] {
				entry, err := s.node.ReplyEntry(key, s.table.Item(key))
				if err != nil {
					return nil, err
				}
				entries[slices.Index(ordinals, ordinal)] = entry
				pending = pending[1:]
			}
			ordinal++
			if len(pending) == 0 || pending[0]/bookmarkInterval != stretch {
				break
			}
		}
	}
	return entries, nil
}
