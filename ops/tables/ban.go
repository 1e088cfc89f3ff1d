package tables

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/ops/tables/changeset"
	"postraft/ops/tables/hold"
)

// A Jail identifies who holds a ban, by its Name, its Host, and the Node on that host.
type Jail = hold.Jail

// Ban is the Operation that gives a key or a network a temporary value on behalf of a jail. The value lasts until the last of its
// holders has let go, so a ban never shortens another one, nor a temporary value that a person has written. Lookups get the value of
// the holder whose ban ends last.
type Ban struct {
	Table   string
	Key     []byte // already folded
	Value   []byte
	Expires time.Time // if that is in the past, nothing changes
	Jail    Jail
	Note    string
}

// Targets implements Operation.
func (op *Ban) Targets() []Target {
	return []Target{{Table: op.Table, Key: append([]byte{}, op.Key...)}}
}

func (op *Ban) request() Request {
	return Request{}
}

func (op *Ban) validate() error {
	op.Jail = hold.Normalize(op.Jail)
	if op.Jail.Name == "" || op.Jail.Host == "" {
		return invalidf("a ban needs the names of its jail and its host")
	}
	if err := dict.CheckUseful(op.Key, op.Value); err != nil {
		return err
	}
	if err := dict.CheckNote(op.Note); err != nil {
		return err
	}
	// The note is not shortened here, so a ban is refused if its names alone do not fit.
	alone := dict.Item{}.PutTemporary(op.Value, op.Expires).WithNote(hold.Format(op.hold()))
	return op.write(alone).validate()
}

func (op *Ban) hold() hold.Hold {
	return hold.Hold{Jail: op.Jail, Until: op.Expires.Truncate(time.Second), Value: op.Value, Remark: op.Note}
}

// write returns the write that gives the key the temporary value of an item.
func (op *Ban) write(item dict.Item) *WriteEntry {
	return &WriteEntry{
		Table:   op.Table,
		Key:     op.Key,
		Value:   item.Temporary.Value,
		Details: Details{Note: &item.Temporary.Note, Expires: item.Expires, setsHolders: true},
	}
}

func (op *Ban) plan(p *Plan) error {
	table, err := p.tableWithKeys(op.Table)
	if err != nil {
		return err
	}
	added := op.hold()
	if !added.Until.After(p.now) {
		p.addEdit(op.Table, changeset.None)
		return nil
	}

	item := table.Item(itemKey(table, op.Key))
	return op.write(hold.Add(item, added, p.now)).plan(p)
}

// Unban is the Operation that lifts the bans of a jail, or without Jail.Name those of all jails of a host. The bans of other holders
// stay.
type Unban struct {
	Table string
	Key   []byte // already folded; nil means all keys
	Jail  Jail
}

// Targets implements Operation.
func (op *Unban) Targets() []Target {
	return []Target{{Table: op.Table, Key: op.Key}}
}

func (op *Unban) request() Request {
	return Request{}
}

func (op *Unban) validate() error {
	op.Jail = hold.Normalize(op.Jail)
	if op.Jail.Host == "" {
		return invalidf("name the host whose bans are to be lifted")
	}
	return dict.CheckEntry(op.Key, nil)
}

func (op *Unban) plan(p *Plan) error {
	table, err := p.tableWithKeys(op.Table)
	if err != nil {
		return err
	}
	items := table.AnnotatedItems()
	if op.Key != nil {
		if _, err := pattern.ParseNetwork(string(op.Key)); err != nil && table.Type == dict.TypeCIDR {
			return fmt.Errorf("table %s: %w", op.Table, err)
		}
		key := itemKey(table, op.Key)
		items = func(yield func([]byte, dict.Item) bool) { yield(key, table.Item(key)) }
	}

	var changes []fsm.Change
	owns := p.node.Owner(op.Table)
	for key, item := range items {
		remaining, wasHeld := hold.Lift(item, op.Jail, p.now)
		if !wasHeld || !owns(key) {
			continue
		}
		if err := checkRemainingBan(table.Type, key, remaining); err != nil {
			return err
		}
		changes = append(changes, fsm.NewChange(bytes.Clone(key), item, remaining))
	}

	p.result.Lifted = len(changes)
	p.addEdit(op.Table, slices.Values(changes))
	return nil
}

// checkRemainingBan validates the value that an Unban leaves. It was taken from a note, which may come from an imported file.
func checkRemainingBan(tableType string, key []byte, remaining dict.Item) error {
	if !remaining.IsTemporary() {
		return nil
	}
	if err := changeset.CheckTemporary(tableType, key, remaining); err != nil {
		return fmt.Errorf("key %.200q: the note lists an invalid ban: %w", key, err)
	}
	return nil
}
