package tables

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/tables/opresult"
)

// A History is what a node still knows about past changes of a table and of one of its keys.
type History struct {
	Table  string  `json:"table"`
	Events []Event `json:"events"` // changes of the key, oldest first
	Begin  uint64  `json:"begin"`  // Events has all changes after this index; earlier ones may be missing

	Versions []Version `json:"versions"` // previous versions that can be restored, oldest first
	From     uint64    `json:"from"`     // the table as of any index from this one on can be restored too
}

// A Version is a previous version of a table, which an import has changed or a drop has removed.
type Version struct {
	Version uint64    `json:"version"`
	Entries int       `json:"entries"`
	Until   time.Time `json:"until,omitzero"`

	// These describe the change that ended the version, as in Event.
	Way   string `json:"way,omitempty"`
	Node  string `json:"node,omitempty"`
	Token string `json:"token,omitempty"`
	User  string `json:"user,omitempty"`
}

// HidesPast reports whether the caller may not see the change of a table at a raft index, nor the version that this change has left.
func (n Node) HidesPast(table string, index uint64) bool {
	if n.HiddenUntil == nil {
		return false
	}
	until := n.HiddenUntil(table)
	return until > 0 && index <= until
}

// hiddenPastError returns the error for a request that needs a part of the history which is hidden from the caller.
func hiddenPastError(index uint64) error {
	return summarizedError{
		error: fmt.Errorf("%w: a table that held passwords at index %d is hidden from this token", opresult.ErrForgotten, index),
		cause: fmt.Sprintf("a table that held passwords at change %d is hidden from this token", index),
		hint:  "use a token whose --table names it, or run the command on a relay without a token",
	}
}

// History returns the history of a table and of one key. Without a key, it also lists the
// versions before imports that changed only some entries.
func (n Node) History(table string, key []byte) (History, error) {
	state, err := n.State()
	if err != nil {
		return History{}, err
	}

	versions := []Version{}
	replacements, restorableFrom := n.FSM().History().Versions(state, table)
	for _, record := range replacements {
		versions = append(versions, versionBefore(record, record.Before.Version, record.Before.Len()))
	}
	if len(key) == 0 {
		imports, entries := n.FSM().History().Imports(state, table)
		for i, record := range imports {
			versions = append(versions, versionBefore(record, record.Index-1, entries[i]))
		}
		slices.SortFunc(versions, func(a, b Version) int { return cmp.Compare(a.Version, b.Version) })
	}
	versions = slices.DeleteFunc(versions, func(version Version) bool { return n.HidesPast(table, version.Version) })

	keyHistory := n.keyHistory(state, table, key)
	for _, event := range keyHistory.Events {
		if err := n.Memory.ReserveReply(event.Key, event.Old, event.New); err != nil {
			return History{}, err
		}
	}
	return History{
		Table:    table,
		Events:   keyHistory.Events,
		Begin:    keyHistory.Begin,
		Versions: n.ownVersions(state, table, versions),
		From:     restorableFrom,
	}, nil
}

func versionBefore(record fsm.Record, version uint64, entries int) Version {
	return Version{
		Version: version,
		Entries: entries,
		Until:   record.Time,
		Way:     record.Way.String(),
		Node:    record.Node,
		Token:   record.Token,
		User:    record.User,
	}
}

// keyHistory returns the history of a key up to a state. It has no events if the key is outside
// Node.Domains.
func (n Node) keyHistory(state *fsm.State, table string, key []byte) fsm.KeyHistory {
	current, _ := state.Table(table)
	history := n.FSM().History().Key(state, table, itemKey(current, key))
	if !n.Owner(table)(key) {
		return fsm.KeyHistory{Events: []Event{}, Begin: history.Begin}
	}
	if current != nil && current.Type == dict.TypeCIDR {
		n.addTextEvents(&history, state, table, key)
	}
	for len(history.Events) > 0 && n.HidesPast(table, history.Events[0].Index) {
		history.Events = history.Events[1:]
	}
	return history
}

// Earliest returns the earliest version of a table that can be restored.
func (n Node) Earliest(table string) uint64 {
	versions, from := n.FSM().History().Versions(n.FSM().State(), table)
	if len(versions) > 0 {
		return min(from, versions[0].Before.Version)
	}
	return from
}

// forgotten returns an ErrForgotten that says how far back the history of a table reaches.
func (n Node) forgotten(table string) error {
	_, from := n.FSM().History().Versions(n.FSM().State(), table)
	return summarizedError{
		error: fmt.Errorf("%w: it has all versions from index %d on", opresult.ErrForgotten, from),
		cause: fmt.Sprintf("this node's history of %s is complete only from change %d on", table, from),
	}
}

// listedChangeBytes is the memory of an fsm.TableRecord in a growing list.
const listedChangeBytes = 80

// A Filter selects changes from the history. The zero value selects all.
type Filter struct {
	Table    string
	Key      []byte        // requires Table
	By       string        // the name of a token, a user or a node
	Since    time.Duration // the maximum age
	NoCaches bool          // see fsm.Record.ByCache
	Limit    uint          // the maximum number of changes, counted from the newest
	Except   string        // the tables to leave out, separated by commas

	// ExpandRestores lists what a restore or an undo has changed in a table, instead of one record that says it has replaced the table.
	ExpandRestores bool
}

// matches applies the fields By, Since and NoCaches.
func (f Filter) matches(record *fsm.Record, now time.Time) bool {
	if f.By != "" && f.By != record.Author() && f.By != record.Node {
		return false
	}
	if f.Since != 0 && now.Sub(record.Time) > f.Since {
		return false
	}
	return !f.NoCaches || !record.ByCache()
}

// Changes returns the changes of the visible tables, newest first.
func (n Node) Changes(filter Filter, visible func(table string) bool) ([]fsm.TableRecord, error) {
	state, err := n.State()
	if err != nil {
		return nil, err
	}
	changes := []fsm.TableRecord{}
	excepted := strings.Split(filter.Except, ",")
	for _, table := range n.FSM().History().Names() {
		isSelected := filter.Table == "" || filter.Table == table
		if visible(table) && isSelected && !slices.Contains(excepted, table) {
			found := n.tableChanges(state, table, filter)
			if err := n.Memory.Reserve(int64(len(found)) * listedChangeBytes); err != nil {
				return nil, err
			}
			changes = append(changes, found...)
		}
	}
	slices.SortStableFunc(changes, func(a, b fsm.TableRecord) int { return cmp.Compare(b.Index, a.Index) })
	if filter.Limit > 0 && uint(len(changes)) > filter.Limit {
		changes = changes[:filter.Limit]
	}
	return changes, nil
}

// tableChanges returns the changes of one table that match a filter, newest first.
func (n Node) tableChanges(state *fsm.State, table string, filter Filter) []fsm.TableRecord {
	var records []fsm.Record
	if filter.Key != nil {
		records = n.keyHistory(state, table, filter.Key).Events
	} else {
		records, _ = n.FSM().History().Records(state, table)
	}

	var changes []fsm.TableRecord
	now := n.Now()
	owns := n.Owner(table)
	for i := range slices.Backward(records) {
		record := &records[i]
		if n.HidesPast(table, record.Index) {
			break
		}
		isOwn := record.Whole || owns(record.Key)
		if !isOwn || !filter.matches(record, now) {
			continue
		}
		change := record.In(table)
		if filter.ExpandRestores && filter.Key == nil && isRestoreOfTable(change) {
			changes = append(changes, n.expandRestore(state, change)...)
		} else {
			changes = append(changes, change)
		}
	}
	if dict.IsReserved(table) {
		redactValues(changes)
	}
	return changes
}

// redactValues removes the values from changes of the tokens, because they contain the hashes of the secrets.
func redactValues(changes []fsm.TableRecord) {
	for i, change := range changes {
		redacted := *change.Record
		redacted.Old = nil
		redacted.New = nil
		redacted.Items = nil
		changes[i].Record = &redacted
	}
}
