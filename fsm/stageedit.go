package fsm

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/fsm/packed"
)

// maxEditHistory is how many bytes of history the single changes of a StageEdit may take. A larger StageEdit replaces whole
// tables, so that it does not push the changes of others out of the history. All nodes must use the same number.
const maxEditHistory = 8 << 20

// A Condition says what an entry must be. The empty Condition always holds.
type Condition string

// Conditions that do not depend on the value. See also IfValue.
const (
	IfPresent Condition = "present"
	IfAbsent  Condition = "absent"
)

// IfValue returns the condition that an entry has this value: its SHA-256 in hexadecimal. For nil it returns IfAbsent.
func IfValue(value []byte) Condition {
	if value == nil {
		return IfAbsent
	}
	sum := sha256.Sum256(value)
	return Condition(hex.EncodeToString(sum[:]))
}

// itemConditionPrefix distinguishes the result of IfItem from that of IfValue.
const itemConditionPrefix = "item:"

// IfItem returns the condition that a key has exactly this item. Only a stage with a part of TypeItems may use it.
func IfItem(item dict.Item) Condition {
	return itemConditionPrefix + IfValue(item.Encode())
}

// Holds reports whether an item meets the condition.
func (c Condition) Holds(item dict.Item) bool {
	value := item.Current().Value
	switch {
	case c == "":
		return true
	case c == IfPresent:
		return value != nil
	case strings.HasPrefix(string(c), itemConditionPrefix):
		return c == IfItem(item)
	default:
		return c == IfValue(value)
	}
}

// A StageEdit changes entries of several hash tables: all of them, or none. The stage has three tables for each table to change:
// the Condition of each key, the keys to delete, and the entries to write. It may also have a part of TypeItems. A cidr
// table can be changed with that alone.
//
// If a condition does not hold, the status is Conflict, and Result.Text names the entry. After a failure the stage is kept.
type StageEdit struct{ ID ID }

// A tableEdit is the part of a StageEdit for one table.
type tableEdit struct {
	entryChanges
	conditions *packed.Table
}

func (c *StageEdit) apply(b *batch) Result {
	stage := b.f.stages[c.ID]
	if stage == nil {
		return Result{Status: NoStage}
	}
	staged, items := stage.split()
	if len(staged)%3 != 0 {
		return refused(errors.New("the stage does not hold changes of entries"))
	}
	var edits []tableEdit
	total := int64(0)
	for s := range slices.Chunk(staged, 3) {
		e := tableEdit{
			conditions: s[0].blocks.Table(),
			entryChanges: entryChanges{
				table:   s[0].name,
				removed: s[1].blocks.Table(),
				added:   s[2].blocks.Table(),
				items:   items[s[0].name],
			},
		}
		t := b.table(e.table)
		if r := e.check(t); r.Status != Applied {
			return r
		}
		if size := e.historySize(t, true); size > 0 {
			edits, total = append(edits, e), total+size
		}
	}
	delete(b.f.stages, c.ID)
	b.together = uint32(len(edits))
	for _, e := range edits {
		b.changeEntries(e.entryChanges, total > maxEditHistory)
	}
	return Result{}
}

// check returns why t cannot be changed. The status is Applied if it can.
func (e tableEdit) check(t *Table) Result {
	if t == nil {
		return noTable(e.table)
	}
	changesNetworks := t.Type == dict.TypeCIDR && e.items != nil && e.items.Len() == e.len()
	if t.Type != dict.TypeHash && !changesNetworks {
		return refused(fmt.Errorf("table %s holds rules, which only an import changes", e.table))
	}
	if err := checkItems(t.Type, e.items); err != nil {
		return refused(err)
	}
	for key, condition := range e.conditions.All() {
		if !Condition(condition).Holds(t.Item(key)) {
			return Result{Status: Conflict, Text: fmt.Sprintf("table %s, key %q", e.table, key)}
		}
	}
	return Result{}
}
