package tables

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"postraft/fsm"
)

// A History is what a node still knows about past changes of a table and of one of its keys.
type History struct {
	Table  string  `json:"table"`
	Events []Event `json:"events"` // changes of the key, oldest first
	Begin  uint64  `json:"begin"`  // Events has all changes after this index; earlier ones may be missing

	Versions []Version `json:"versions"` // former versions that can be restored, oldest first
	From     uint64    `json:"from"`     // the table as of any index from this one on can be restored too
}

// A Version is a former version of a table, before it was dropped or changed by an import. Those before an import that changed
// only some entries are listed if no key was asked for.
type Version struct {
	Version uint64    `json:"version"`
	Entries int       `json:"entries"`
	Until   time.Time `json:"until,omitzero"`
	Way     string    `json:"way,omitempty"`  // how it was replaced or dropped, as in Event
	Node    string    `json:"node,omitempty"` // where that was done, as in Event
	Token   string    `json:"token,omitempty"`
}

// History returns the history of a table and of one key.
func (n Node) History(table string, key []byte) (History, error) {
	s, err := n.State()
	if err != nil {
		return History{}, err
	}
	h := History{Table: table, Versions: []Version{}}
	h.Events, h.Begin = n.eventsOf(s, table, key)
	versions, from := n.FSM().History().Versions(s, table)
	for _, r := range versions {
		h.Versions = append(h.Versions, Version{r.Before.Version, r.Before.Len(), r.Time, r.Way.String(), r.Node, r.Token})
	}
	if len(key) == 0 {
		imports, entries := n.FSM().History().Imports(s, table)
		for i, r := range imports {
			h.Versions = append(h.Versions, Version{r.Index - 1, entries[i], r.Time, r.Way.String(), r.Node, r.Token})
		}
		slices.SortFunc(h.Versions, func(a, b Version) int { return cmp.Compare(a.Version, b.Version) })
	}
	h.Versions, h.From = n.ownVersions(s, table, h.Versions), from
	return h, nil
}

// eventsOf returns the changes of a key up to the State s, oldest first, and the index after which they are complete.
func (n Node) eventsOf(s *fsm.State, table string, key []byte) ([]Event, uint64) {
	records, begin := n.FSM().History().Records(s, table)
	if !n.Owner(table)(key) {
		records = nil
	}
	now, _ := s.Table(table)
	events, value := []Event{}, valueIn(now, key)
	for _, r := range slices.Backward(records) {
		if r.Whole {
			r.Change = fsm.Change{Key: key, Old: valueIn(r.Before, key), New: value}
			if r.Index <= begin || sameValue(r.Old, r.New) { // up to begin, value may come from a forgotten change
				continue
			}
		} else if string(r.Key) != string(key) {
			continue
		}
		events, value = append(events, r), r.Old
	}
	slices.Reverse(events)
	return events, begin
}

// Earliest returns the earliest version of a table that RestoreVersion can restore.
func (n Node) Earliest(table string) uint64 {
	versions, from := n.FSM().History().Versions(n.FSM().State(), table)
	if len(versions) > 0 {
		return min(from, versions[0].Before.Version)
	}
	return from
}

// forgotten returns an ErrForgotten that says how far back the history of a table goes.
func (n Node) forgotten(table string) error {
	_, from := n.FSM().History().Versions(n.FSM().State(), table)
	return fmt.Errorf("%w: it has all versions from index %d on", ErrForgotten, from)
}
