package service

import (
	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/tables"
)

// A BrowseRequest asks for one page of a table, for display with positions.
type BrowseRequest struct {
	Table    string
	PageSize int // at least 1

	// Page is the number of the page, counted from 1. A number past the end of the table selects
	// the last page. If Page is 0, the page starts after the key After.
	Page  uint64
	After string
}

// A BrowseResult is one page of the caller's entries in a table.
type BrowseResult struct {
	Entries []tables.Hit

	First int // position of the first entry on the page, counted from 1; 0 if the page is empty
	Last  int // position of the last entry on the page
	Total int // number of the caller's entries in the table
}

// Browse returns one page of a table. It takes time proportional to the position of the page, or to the
// size of the table for a caller with domains.
func (s *Session) Browse(req BrowseRequest) (BrowseResult, error) {
	if err := s.Require(ReadTable, req.Table); err != nil {
		return BrowseResult{}, err
	}
	state, err := s.node.State()
	if err != nil {
		return BrowseResult{}, err
	}
	table, exists := state.Table(req.Table)
	if !exists {
		return BrowseResult{}, tableNotFound(req.Table)
	}

	skip := req.entriesBeforePage(table.Len())
	owns := s.node.Owner(req.Table)
	var result BrowseResult
	position := 0
	for key, value := range table.After(nil) {
		if !owns(key) {
			continue
		}
		position++
		if position <= skip || req.isBeforeStart(key) {
			continue
		}
		if len(result.Entries) < req.PageSize {
			if err := s.Memory().Reserve(int64(len(key) + len(value))); err != nil {
				return BrowseResult{}, err
			}
			result.add(position, tables.Hit{
				Table: req.Table,
				Entry: fsm.NewEntry(key, value),
				Rule:  dict.IsPattern(table.Type),
			})
		} else if !s.caller.hasDomains() {
			// All entries are the caller's, so the rest need not be counted.
			position = table.Len()
			break
		}
	}
	result.Total = position
	return result, nil
}

// entriesBeforePage returns the number of entries that precede a numbered page of a table with the
// given size.
func (req BrowseRequest) entriesBeforePage(tableSize int) int {
	if req.Page == 0 {
		return 0
	}
	lastPage := uint64(max(tableSize-1, 0)/req.PageSize + 1)
	return int(min(req.Page, lastPage)-1) * req.PageSize
}

// isBeforeStart reports whether a key precedes a page that is selected by After.
func (req BrowseRequest) isBeforeStart(key []byte) bool {
	return req.Page == 0 && req.After != "" && string(key) <= req.After
}

func (r *BrowseResult) add(position int, hit tables.Hit) {
	if len(r.Entries) == 0 {
		r.First = position
	}
	r.Last = position
	r.Entries = append(r.Entries, hit)
}
