package tables

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"time"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/ops/tables/internal/changeset"
)

// A Jail identifies who holds a ban.
type Jail struct {
	Name string
	Host string // on which the jail runs

	// Node is the node on that host. It tells apart hosts that have the same name, and is empty if it is unknown.
	Node string
}

// normalized returns the jail with names that are single words, as a note needs them.
func (j Jail) normalized() Jail {
	word := func(name string) string { return strings.Join(strings.Fields(name), "_") }
	return Jail{Name: word(j.Name), Host: word(j.Host), Node: word(j.Node)}
}

// selects reports whether j means the holder of a ban. Without a Name, it means all jails of the host or node that Host names.
func (j Jail) selects(holder Jail) bool {
	isSameHost := strings.EqualFold(j.Host, holder.Host)
	if j.Name == "" {
		return isSameHost || j.Host == holder.Node
	}
	isSameNode := j.Node == holder.Node || j.Node == "" || holder.Node == ""
	return j.Name == holder.Name && isSameHost && isSameNode
}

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
	op.Jail = op.Jail.normalized()
	if op.Jail.Name == "" || op.Jail.Host == "" {
		return fmt.Errorf("%w: a ban needs the names of its jail and its host", dict.ErrBadSource)
	}
	if err := dict.CheckUseful(op.Key, op.Value); err != nil {
		return err
	}
	if err := dict.CheckNote(op.Note); err != nil {
		return err
	}
	// The note is not shortened here, so a ban is refused if its names alone do not fit.
	alone := dict.Item{}.PutTemporary(op.Value, op.Expires).WithNote(formatHolds([]hold{op.hold()}))
	return op.write(alone).validate()
}

func (op *Ban) hold() hold {
	return hold{jail: op.Jail, until: op.Expires.Truncate(time.Second), value: op.Value, note: op.Note}
}

// write returns the write that gives the key the temporary value of an item.
func (op *Ban) write(item dict.Item) *WriteEntry {
	return &WriteEntry{
		Table:   op.Table,
		Key:     op.Key,
		Value:   item.Temporary.Value,
		Details: Details{Note: &item.Temporary.Note, Expires: item.Expires},
	}
}

func (op *Ban) plan(p *Plan) error {
	table, err := tableForBans(p, op.Table)
	if err != nil {
		return err
	}
	added := op.hold()
	if !added.until.After(p.now) {
		p.addEdit(op.Table, changeset.None)
		return nil
	}

	item := table.Item(itemKey(table, op.Key))
	holds := holdsOf(item, p.now)
	own := slices.IndexFunc(holds, func(h hold) bool { return op.Jail.selects(h.jail) })
	switch {
	case own < 0:
		holds = append(holds, added)
	case !holds[own].until.After(added.until):
		holds[own] = added
	}
	return op.write(withHolds(item, holds)).plan(p)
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
	op.Jail = op.Jail.normalized()
	if op.Jail.Host == "" {
		return fmt.Errorf("%w: name the host whose bans are to be lifted", dict.ErrBadSource)
	}
	return dict.CheckEntry(op.Key, nil)
}

func (op *Unban) plan(p *Plan) error {
	table, err := tableForBans(p, op.Table)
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
		holds := holdsOf(item, p.now)
		others := slices.DeleteFunc(slices.Clone(holds), func(h hold) bool { return op.Jail.selects(h.jail) })
		if len(others) < len(holds) && owns(key) {
			changes = append(changes, fsm.NewChange(bytes.Clone(key), item, withHolds(item, others)))
		}
	}
	if err := checkRestoredHolds(table.Type, changes); err != nil {
		return err
	}
	p.result.Lifted = len(changes)
	p.addEdit(op.Table, slices.Values(changes))
	return nil
}

// checkRestoredHolds validates the values and notes that an Unban has taken from notes, which anybody may have written.
func checkRestoredHolds(typ string, changes []fsm.Change) error {
	for _, change := range changes {
		if item := change.NewItem(); item.IsTemporary() {
			if err := changeset.CheckTemporary(typ, change.Key, item); err != nil {
				return fmt.Errorf("key %.200q: the note lists an invalid ban: %w", change.Key, err)
			}
		}
	}
	return nil
}

// tableForBans returns a table if it can have temporary values.
func tableForBans(p *Plan, name string) (*fsm.Table, error) {
	table := p.Peek(name)
	switch {
	case table == nil:
		return nil, noTableError(name)
	case hasExpressions(table.Type):
		return nil, readOnlyError(name)
	default:
		return table, nil
	}
}
