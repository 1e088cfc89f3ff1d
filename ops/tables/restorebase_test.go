package tables_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/tables"
)

// A restoredDeployment is a table t of addresses that is deployed, backed up and restored. Its texts are written as "1=a 2=b", which
// gives 10.0.0.1 the value a.
type restoredDeployment struct {
	*testing.T
	node     tables.Node
	typ      string
	isByFile bool // a backup is a snapshot file, and not an index of the history
}

func (d restoredDeployment) lines(text string) string {
	var lines strings.Builder
	for pair := range strings.FieldsSeq(text) {
		lines.WriteString("10.0.0." + strings.Replace(pair, "=", " ", 1) + "\n")
	}
	return lines.String()
}

func (d restoredDeployment) operation(text string) *tables.ApplyDirectory {
	name := strings.TrimSuffix("t."+d.typ, ".hash")
	return directoryOp(d.T, d.node, name, d.lines(text))
}

// apply deploys a file, and compares the table with the wanted text.
func (d restoredDeployment) apply(file, want string) {
	d.Helper()
	if applied, err := deploy(d.T, d.node, d.operation(file)); err != nil {
		d.Fatalf("apply %q: %v: %+v", file, err, applied)
	}
	var got []string
	for i := 1; i <= 9; i++ {
		if value, found, _ := d.node.FSM().State().Lookup("t", fmt.Appendf(nil, "10.0.0.%d", i)); found {
			got = append(got, fmt.Sprintf("%d=%s", i, value))
		}
	}
	if strings.Join(got, " ") != want {
		d.Fatalf("after the apply of %q, the table is %q, want %q", file, got, want)
	}
}

// put deletes the entry if the value is empty.
func (d restoredDeployment) put(number int, value string) {
	execute(d, d.node, writeOp(fmt.Sprint("10.0.0.", number), value, tables.Details{}))
}

// backUp returns a function that restores the present table, and returns the index of that restore.
func (d restoredDeployment) backUp() (restore func() uint64) {
	index := d.node.FSM().State().Index
	var file bytes.Buffer
	if err := d.node.SaveSnapshot(d.Context(), &file); err != nil {
		d.Fatal(err)
	}
	return func() uint64 {
		if d.isByFile {
			return execute(d, d.node, &tables.LoadSnapshot{Snapshot: bytes.NewReader(file.Bytes())}).Index
		}
		return execute(d, d.node, &tables.RestoreTable{Table: "t", Index: index}).Index
	}
}

// TestApplyDirectory_AfterRestore ensures that an apply deploys again what a restore has reverted of earlier applies, and keeps the
// changes of others that the restored version has.
func TestApplyDirectory_AfterRestore(t *testing.T) {
	scenarios := map[string]func(d restoredDeployment){
		"several applies": func(d restoredDeployment) {
			d.apply("1=a 2=a 3=a 4=a", "1=a 2=a 3=a 4=a")
			d.put(4, "")
			d.put(9, "desk")
			restore := d.backUp()
			d.put(9, "")
			d.put(6, "adopted")
			d.apply("1=b 3=a 4=a", "1=b 3=a 6=adopted")
			d.apply("1=b 3=a 4=a 6=adopted", "1=b 3=a 6=adopted")
			d.apply("1=c 3=a 4=a 5=a 6=adopted", "1=c 3=a 5=a 6=adopted")
			restore()
			d.apply("1=c 3=a 4=a 5=a 6=adopted", "1=c 3=a 5=a 6=adopted 9=desk")
		},
		"a forced apply": func(d restoredDeployment) {
			d.apply("1=a", "1=a")
			d.put(1, "desk")
			d.put(9, "desk")
			restore := d.backUp()
			forced := d.operation("1=a 2=a")
			forced.Force = true
			execute(d, d.node, forced)
			restore()
			d.apply("1=a 2=a", "1=desk 2=a 9=desk")
		},
		"a backup from before the first apply": func(d restoredDeployment) {
			execute(d, d.node, importOp(d, "", d.lines("1=a 2=a"), tables.ImportOptions{Type: d.typ}))
			d.put(9, "desk")
			restore := d.backUp()
			d.put(9, "")
			d.put(3, "a")
			d.apply("1=a 2=a 3=a", "1=a 2=a 3=a")
			d.apply("1=b 3=a 4=a", "1=b 3=a 4=a")
			restore()
			d.apply("1=b 3=a 4=a", "1=b 3=a 4=a 9=desk")
		},
		"the restore is undone": func(d restoredDeployment) {
			d.apply("1=a 2=a", "1=a 2=a")
			d.put(2, "desk")
			restore := d.backUp()
			d.put(2, "b")
			d.apply("1=b 2=b 3=b", "1=b 2=b 3=b")
			execute(d, d.node, &tables.UndoChange{Index: restore(), Guard: allowAll()})
			d.apply("1=c 2=c", "1=c 2=c")
		},
		"the table is dropped first": func(d restoredDeployment) {
			d.apply("1=a", "1=a")
			d.put(9, "desk")
			restore := d.backUp()
			d.apply("1=a 2=a", "1=a 2=a 9=desk")
			execute(d, d.node, &tables.AlterTable{Command: &fsm.Drop{Table: "t"}})
			restore()
			if d.isByFile {
				d.apply("1=a 2=a", "1=a 2=a 9=desk")
			} else if applied, err := deploy(d.T, d.node, d.operation("1=a 2=a")); err == nil || len(applied.UnknownBase) != 1 {
				d.Errorf("the base was dropped with the table, but the apply gives %v and %+v", err, applied)
			}
		},
		"a later version is restored": func(d restoredDeployment) {
			d.apply("1=a", "1=a")
			restoreOlder := d.backUp()
			d.apply("1=b 2=b", "1=b 2=b")
			restoreNewer := d.backUp()
			restoreOlder()
			restoreNewer()
			d.apply("1=c", "1=c")
		},
	}
	for name, scenario := range scenarios {
		for _, typ := range []string{"hash", "cidr"} {
			for _, isByFile := range []bool{true, false} {
				t.Run(fmt.Sprintf("%s/%s/by file %t", name, typ, isByFile), func(t *testing.T) {
					testkit.Simulate(t, func(t *testing.T) {
						scenario(restoredDeployment{T: t, node: on(newCluster(t, 1).Leader()), typ: typ, isByFile: isByFile})
					})
				})
			}
		}
	}
}
