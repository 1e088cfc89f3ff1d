package tables_test

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/tables"
	"postraft/ops/tables/opresult"
)

// A slot is the permanent or the temporary value of a key, which the manual treats independently.
type slot struct {
	key         int
	isTemporary bool
}

// slots has the values of a table or of a file. An absent one is missing or empty.
type slots map[slot]string

// A deployment is the model of a table t that a pipeline and a help desk both change.
type deployment struct {
	*testing.T
	node   tables.Node
	typ    string
	random *rand.Rand
	end    time.Time // of all temporary values

	table slots
	base  slots // the file of the last apply

	// These describe the last apply, as long as the history has it.
	index         uint64
	before, after slots
	previousBase  slots
}

func (d *deployment) allSlots() []slot {
	var all []slot
	for key := range modelKeys {
		all = append(all, slot{key: key}, slot{key: key, isTemporary: true})
	}
	return all
}

func (d *deployment) key(s slot) string { return fmt.Sprint("192.0.2.", 10+s.key) }

// randomValue returns a value, or "" for none.
func (d *deployment) randomValue() string {
	return []string{"", "OK", "REJECT", "DUNNO"}[d.random.IntN(4)]
}

func (d *deployment) check(what string) {
	d.Helper()
	for _, s := range d.allSlots() {
		item := d.node.Item("t", []byte(d.key(s)))
		got := item.Permanent.Value
		if s.isTemporary {
			got = item.Temporary.Value
		}
		if string(got) != d.table[s] {
			d.Fatalf("after %s, %+v is %q, want %q", what, s, got, d.table[s])
		}
	}
}

// edit makes one change of the help desk.
func (d *deployment) edit() {
	s := slot{key: d.random.IntN(modelKeys), isTemporary: d.random.IntN(2) == 0}
	value := d.randomValue()
	var op tables.Operation
	switch {
	case s.isTemporary && value == "":
		op = writeOp(d.key(s), "", tables.Details{OnlyTemporary: true})
	case s.isTemporary:
		op = writeOp(d.key(s), value, tables.Details{Expires: d.end})
	case value != "" && d.typ == dict.TypeHash && d.random.IntN(2) == 0:
		op = importOp(d, "", d.key(s)+" "+value+"\n", tables.ImportOptions{Merge: true})
	default:
		op = writeOp(d.key(s), value, tables.Details{})
		delete(d.table, slot{key: s.key, isTemporary: true})
	}
	d.table[s] = value
	execute(d, d.node, op)
}

// importAll replaces the table by a file that differs in a few permanent values, as a nightly job does.
func (d *deployment) importAll() {
	text := "zzz OK\n"
	if d.typ == dict.TypeCIDR {
		text = "# rules\n"
	}
	for key := range modelKeys {
		s := slot{key: key}
		if d.random.IntN(4) == 0 {
			d.table[s] = d.randomValue()
		}
		if d.table[s] != "" {
			text += d.key(s) + " " + d.table[s] + "\n"
		}
	}
	execute(d, d.node, importOp(d, "", text, tables.ImportOptions{Type: d.typ}))
}

// nextFile returns the last file with a few edits, and with some of the help desk's changes copied into it.
func (d *deployment) nextFile() slots {
	file := slots{}
	for _, s := range d.allSlots() {
		switch chance := d.random.IntN(10); {
		case s.isTemporary && d.typ == dict.TypeCIDR: // Rules have no dates.
		case chance == 0:
			file[s] = d.randomValue()
		case chance < 3:
			file[s] = d.table[s]
		default:
			file[s] = d.base[s]
		}
	}
	return file
}

// operation returns the apply of a file.
func (d *deployment) operation(file slots) *tables.ApplyDirectory {
	name, text := d.write(file)
	return directoryOp(d.T, d.node, name, text)
}

// write returns the name and the text of a file. It spells each network in one of two ways.
func (d *deployment) write(file slots) (name, text string) {
	name, text = "t.csv", "key,value,expires\nzzz,OK,\n"
	if d.typ == dict.TypeCIDR {
		name, text = "t.cidr", "# rules\n"
	}
	for _, s := range d.allSlots() {
		switch {
		case file[s] == "":
		case d.typ == dict.TypeCIDR:
			text += d.key(s) + []string{" ", "/32   "}[d.random.IntN(2)] + file[s] + "\n"
		case s.isTemporary:
			text += d.key(s) + "," + file[s] + "," + d.end.Format(time.RFC3339) + "\n"
		default:
			text += d.key(s) + "," + file[s] + ",\n"
		}
	}
	return name, text
}

// merge returns the table after an apply of a file, and how many changes of others it keeps and conflicts with. The rule is: a value that
// only one side has changed ends with that change.
func (d *deployment) merge(file slots) (merged slots, kept, conflicts int) {
	merged = maps.Clone(d.table)
	for _, s := range d.allSlots() {
		isOurs := file[s] != d.base[s]
		isTheirs := d.table[s] != d.base[s]
		switch {
		case d.table[s] == file[s]:
		case isTheirs && s.isTemporary && file[s] == "": // A file says nothing about the temporary values of others.
		case isTheirs && isOurs:
			conflicts++
		case isTheirs:
			kept++
		default:
			merged[s] = file[s]
		}
	}
	return merged, kept, conflicts
}

// apply deploys a new file, unless that has a conflict.
func (d *deployment) apply() {
	file := d.nextFile()
	merged, kept, conflicts := d.merge(file)
	name, text := d.write(file)
	op := directoryOp(d.T, d.node, name, text)
	op.Force = true // Random files would exceed the removal limit.
	op.KeepModified = true
	applied, err := deploy(d.T, d.node, op)
	if applied.Len() != conflicts || len(applied.Kept) != kept || applied.UnknownBase != nil || (err != nil) != (conflicts > 0) {
		d.Fatalf("want %d conflicts and %d kept, got %v and %+v\nbase %v\ntable %v\nfile %v", conflicts, kept, err, applied, d.base, d.table, file)
	}
	if err != nil {
		return
	}
	d.recordApply(applied.Index, file, merged)
	if again, err := deploy(d.T, d.node, directoryOp(d.T, d.node, name, text)); err != nil || again.Index != 0 || len(again.Kept) != kept {
		d.Fatalf("a second run gives %v and %+v", err, again)
	}
}

// forceApply makes the table equal to a new file.
func (d *deployment) forceApply() {
	file := d.nextFile()
	_, kept, conflicts := d.merge(file)
	forced := maps.Clone(d.table)
	for _, s := range d.allSlots() {
		isTheirTemporary := s.isTemporary && file[s] == "" && d.table[s] != d.base[s]
		if !isTheirTemporary {
			forced[s] = file[s]
		}
	}
	op := d.operation(file)
	op.Force = true
	applied, err := deploy(d.T, d.node, op)
	if err != nil || applied.Len() != kept+conflicts || len(applied.Kept) > 0 {
		d.Fatalf("want %d reverts, got %v and %+v\nbase %v\ntable %v\nfile %v", kept+conflicts, err, applied, d.base, d.table, file)
	}
	d.recordApply(applied.Index, file, forced)
}

func (d *deployment) recordApply(index uint64, file, result slots) {
	d.index = index
	d.previousBase = d.base
	d.before = d.table
	d.after = maps.Clone(result)
	d.base = file
	d.table = result
}

// undo reverts the last apply and its base, except for the values that have changed again.
func (d *deployment) undo() {
	if d.index == 0 {
		return
	}
	hasConflict := false
	for _, s := range d.allSlots() {
		if d.table[s] == d.after[s] {
			d.table[s] = d.before[s]
		} else if d.before[s] != d.after[s] {
			hasConflict = true
		}
	}
	_, err := attempt(d.Context(), d.node, &tables.UndoChange{Index: d.index, Guard: allowAll()})
	if hasConflict != errors.Is(err, opresult.ErrChanged) {
		d.Fatalf("the undo returns %v; the model has a conflict: %t", err, hasConflict)
	}
	if hasConflict {
		// It fails if nothing is left to undo, and the check of the table covers that.
		_, err = attempt(d.Context(), d.node, &tables.UndoChange{Index: d.index, Guard: allowAll(), KeepModified: true})
	}
	if err == nil {
		d.base = d.previousBase
	}
	d.index = 0
}

// limit evicts all modelled entries with a setting, and undoes that.
func (d *deployment) limit() {
	if d.typ != dict.TypeHash || currentTable(d.node).Len() == 1 {
		return
	}
	change := []dict.SettingsChange{{MaxEntries: new(int64(1))}, {ExpireAfter: new(time.Second)}}[d.random.IntN(2)]
	index := execute(d, d.node, &tables.AlterTable{Command: &fsm.Set{Table: "t", Change: change}}).Index
	time.Sleep(5 * time.Second)
	if left := currentTable(d.node).Len(); left > 1 {
		d.Fatalf("%d entries are left", left)
	}
	execute(d, d.node, &tables.UndoChange{Index: index, Guard: allowAll()})
	if settings := currentTable(d.node).Settings; settings.IsCache() {
		d.Fatalf("the undo has left the settings %+v", settings)
	}
}

// moveToNewCluster continues with the restore of a backup.
func (d *deployment) moveToNewCluster() {
	var backup bytes.Buffer
	if err := d.node.SaveSnapshot(d.Context(), &backup); err != nil {
		d.Fatal(err)
	}
	if copied, _ := restoredCopy(d.T, d.node.FSM()).State().Table("t"); !copied.Base().Equal(currentTable(d.node).Base()) {
		d.Fatal("a raft snapshot loses the base")
	}
	d.node = on(newCluster(d, 1).Leader())
	execute(d, d.node, &tables.LoadSnapshot{Snapshot: &backup})
	d.index = 0
}

// evictHistory rewrites a large temporary value until the history no longer reaches back to the last apply.
func (d *deployment) evictHistory() {
	start := d.node.FSM().State().Index
	for i := 0; d.node.FSM().History().CompleteSince() <= start; i++ {
		execute(d, d.node, writeOp("10.0.0.1", fmt.Sprintf("%060000d", i), tables.Details{Expires: d.end}))
	}
	execute(d, d.node, writeOp("10.0.0.1", "", tables.Details{OnlyTemporary: true}))
	d.index = 0
}

// newDeployment starts with a table that an apply has created.
func newDeployment(t *testing.T, typ string, seed uint64) *deployment {
	d := &deployment{
		T:      t,
		node:   on(newCluster(t, 1).Leader()),
		typ:    typ,
		random: rand.New(rand.NewPCG(76, seed)),
		end:    time.Now().Add(300 * dict.Day).UTC().Truncate(time.Second),
		table:  slots{},
	}
	execute(t, d.node, d.operation(nil))
	return d
}

// run takes some random steps, and compares the table with the model after each.
func (d *deployment) run(count int) {
	steps := []func(){d.edit, d.edit, d.edit, d.edit, d.importAll, d.apply, d.apply, d.apply, d.forceApply, d.undo, d.undo}
	for range count {
		step := d.random.IntN(len(steps))
		steps[step]()
		d.check(fmt.Sprint("a step of kind ", step))
	}
}

// TestDeployments_RandomHistories ensures that a value which only one side has changed ends with that change, and that no entry is lost
// that nobody has deleted, for any sequence of applies, puts, imports, merges and undos.
func TestDeployments_RandomHistories(t *testing.T) {
	for _, typ := range []string{dict.TypeHash, dict.TypeCIDR} {
		for seed := range uint64(testkit.Size(12, 300)) {
			t.Run(fmt.Sprint(typ, "/seed", seed), func(t *testing.T) {
				if seed >= 2 {
					testkit.Long(t)
				}
				testkit.Simulate(t, func(t *testing.T) { newDeployment(t, typ, seed).run(150) })
			})
		}
	}
}

// TestDeployments_LikeModel ensures that apply and undo tell their own changes from those of others, value by value, whatever happens to
// the settings, the history or the cluster in between.
func TestDeployments_LikeModel(t *testing.T) {
	for _, typ := range []string{dict.TypeHash, dict.TypeCIDR} {
		t.Run(typ, func(t *testing.T) {
			if typ != dict.TypeHash {
				testkit.Long(t)
			}
			testkit.Simulate(t, func(t *testing.T) {
				d := newDeployment(t, typ, 1)
				for _, event := range []func(){d.limit, d.moveToNewCluster, d.limit, d.evictHistory, d.limit, d.moveToNewCluster, d.limit} {
					d.run(testkit.Size(60, 2000))
					event()
					d.check("an event")
				}
			})
		})
	}
}
