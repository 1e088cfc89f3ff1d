package tables

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"postraft/cluster"
	"postraft/fsm"
)

// ErrForgotten means that the history of this node does not go back far enough.
var ErrForgotten = errors.New("not in this node's history any more")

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
		h.Versions = append(h.Versions, versionBefore(r, r.Before.Version, r.Before.Len()))
	}
	if len(key) == 0 {
		imports, entries := n.FSM().History().Imports(s, table)
		for i, r := range imports {
			h.Versions = append(h.Versions, versionBefore(r, r.Index-1, entries[i]))
		}
		slices.SortFunc(h.Versions, func(a, b Version) int { return cmp.Compare(a.Version, b.Version) })
	}
	h.Versions = n.ownVersions(s, table, h.Versions)
	h.From = from
	return h, nil
}

// versionBefore describes the version that r has replaced.
func versionBefore(r fsm.Record, version uint64, entries int) Version {
	return Version{
		Version: version,
		Entries: entries,
		Until:   r.Time,
		Way:     r.Way.String(),
		Node:    r.Node,
		Token:   r.Token,
	}
}

// keyHistory returns the history of a key up to the State s. It has no events if the key is not the caller's.
func (n Node) keyHistory(s *fsm.State, table string, key []byte) fsm.KeyHistory {
	h := n.FSM().History().Key(s, table, key)
	if !n.Owner(table)(key) {
		return fsm.KeyHistory{Events: []Event{}, Begin: h.Begin}
	}
	return h
}

// eventsOf returns the changes of a key up to the State s, oldest first, and the index after which they are complete.
func (n Node) eventsOf(s *fsm.State, table string, key []byte) ([]Event, uint64) {
	h := n.keyHistory(s, table, key)
	return h.Events, h.Begin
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

// valueIn returns the value of a key, or nil if there is no such key or no table. An empty value is not nil.
func valueIn(t *fsm.Table, key []byte) []byte {
	if t != nil {
		if v, ok := t.Get(key); ok {
			return append([]byte{}, v...)
		}
	}
	return nil
}

// RestoreVersion replaces the content of a table with its content as of index. With dryRun, it only counts what would change. It
// fails if there was no such table then.
func (n Node) RestoreVersion(ctx context.Context, table string, index uint64, dryRun bool) (r ImportResult, err error) {
	if err := n.Barrier(ctx); err != nil {
		return r, fmt.Errorf("restore table %s: %w", table, err)
	}
	s, err := n.State()
	if err != nil {
		return r, err
	}
	was, ok := n.FSM().History().At(s, table, index)
	switch {
	case index > s.Index:
		err = fmt.Errorf("%w: the newest index is %d", cluster.ErrRefused, s.Index)
	case !ok:
		err = n.forgotten(table)
	case was == nil:
		err = fmt.Errorf("%w: there was no such table", cluster.ErrRefused)
	}
	if err != nil {
		return r, fmt.Errorf("restore table %s at %d: %w", table, index, err)
	}
	settings := was.Settings // the newest settings, not those as of index
	if int64(was.Len()) > settings.MaxEntries {
		settings.MaxEntries = 0 // otherwise this limit would remove restored entries again
	}
	opts := ImportOptions{Type: was.Type, DryRun: dryRun, Force: true, Way: fsm.WayRestore, settings: settings,
		NoUTF8: settings.NoUTF8, UTF8: !settings.NoUTF8}
	return n.Import(ctx, table, opts, was.All())
}
