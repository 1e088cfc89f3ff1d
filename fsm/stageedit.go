package fsm

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"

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

func (c Condition) holds(value []byte) bool {
	return c == "" || c == IfPresent && value != nil || c == IfValue(value)
}

// A StageEdit changes entries of several hash tables: all of them, or none. The stage has three tables for each table to change:
// the Condition of each key, the keys to delete, and the entries to write.
//
// If a condition does not hold, the status is Conflict, and Result.Text names the entry. After a failure the stage is kept.
type StageEdit struct{ ID ID }

// A tableEdit is the part of a StageEdit for one table.
type tableEdit struct {
	name                         string
	conditions, deletes, updates *packed.Table
}

func (c *StageEdit) apply(b *batch) Result {
	stage := b.f.stages[c.ID]
	if stage == nil {
		return Result{Status: NoStage}
	}
	if len(stage.tables)%3 != 0 {
		return refused(errors.New("the stage does not hold changes of entries"))
	}
	var edits []tableEdit
	total := 0
	for s := range slices.Chunk(stage.tables, 3) {
		e := tableEdit{s[0].name, s[0].blocks.Table(), s[1].blocks.Table(), s[2].blocks.Table()}
		t := b.table(e.name)
		if r := e.check(t); r.Status != Applied {
			return r
		}
		if size := e.historySize(t); size > 0 {
			edits, total = append(edits, e), total+size
		}
	}
	delete(b.f.stages, c.ID)
	b.together = uint32(len(edits))
	for _, e := range edits {
		b.changeEntries(e.name, e.updates, e.deletes, total > maxEditHistory)
	}
	return Result{}
}

// check returns why t cannot be changed. The status is Applied if it can.
func (e tableEdit) check(t *Table) Result {
	if t == nil {
		return noTable(e.name)
	}
	if t.Type != dict.TypeHash {
		return refused(fmt.Errorf("table %s holds rules, which only an import changes", e.name))
	}
	for key, condition := range e.conditions.All() {
		if value, _ := t.Get(key); !Condition(condition).holds(value) {
			return Result{Status: Conflict, Text: fmt.Sprintf("table %s, key %q", e.name, key)}
		}
	}
	return Result{}
}

// historySize returns how many bytes the records of the changes take. It is 0 if t stays untouched.
func (e tableEdit) historySize(t *Table) (size int) {
	for key := range e.deletes.All() {
		if old, found := t.Get(key); found {
			size += recordOverhead + len(key) + len(old)
		}
	}
	for key, value := range e.updates.All() {
		old, _ := t.Get(key)
		size += recordOverhead + len(key) + len(old) + len(value)
	}
	return size
}
