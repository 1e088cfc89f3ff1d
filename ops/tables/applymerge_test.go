package tables_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/dict/pattern"
	"postraft/ops/tables"
	"postraft/ops/tables/opresult"
)

// mustDeploy applies files, from alternating names and texts, and fails the test if that is refused.
func mustDeploy(t *testing.T, n tables.Node, namesAndTexts ...string) tables.Applied {
	t.Helper()
	applied, err := deploy(t, n, directoryOp(t, n, namesAndTexts...))
	if err != nil {
		t.Fatalf("apply %q: %v: %+v", namesAndTexts, err, applied)
	}
	return applied
}

// wantText compares the permanent content of the table t with a file.
func wantText(t *testing.T, n tables.Node, want string) {
	t.Helper()
	table := currentTable(n)
	got := ""
	if dict.IsPattern(table.Type) {
		got = string(pattern.Text(table.Permanent().All()))
	} else {
		for key, item := range table.WithItems(table.Permanent().All()) {
			if item.Permanent.Note != "" {
				got += "# " + item.Permanent.Note + "\n"
			}
			got += fmt.Sprintf("%s %s\n", key, item.Permanent.Value)
		}
	}
	if got != want {
		t.Errorf("the table is %q, want %q", got, want)
	}
}

// TestApplyDirectory_MergesRules ensures that the rules of both sides keep their places, and that a doubtful order is a conflict.
func TestApplyDirectory_MergesRules(t *testing.T) {
	for name, test := range map[string]struct {
		typ                string
		base, theirs, file string
		want               string // empty for a conflict
	}{
		"other rules": {
			typ:    dict.TypeRegexp,
			base:   "/a/ OK\n/b/ OK\n/c/ OK\n",
			theirs: "/a/ OK\n/new/ HOLD\n/b/ OK\n",
			file:   "# why\n/a/ REJECT\n/b/ OK\n/c/ OK\n/d/ OK\n",
			want:   "# why\n/a/ REJECT\n/new/ HOLD\n/b/ OK\n/d/ OK\n",
		},
		"one rule": {typ: dict.TypeRegexp, base: "/a/ OK\n", theirs: "/a/ HOLD\n", file: "/a/ REJECT\n"},
		"they widen the catch-all": {
			typ:    dict.TypeRegexp,
			base:   "/@x$/ office\n",
			theirs: "/@(x|y)$/ office\n",
			file:   "/^pay@x$/ pat\n/@x$/ office\n",
			want:   "/^pay@x$/ pat\n/@(x|y)$/ office\n",
		},
		"an order in doubt": {typ: dict.TypeRegexp, base: "/a/ 1\n", theirs: "/./ 2\n/a/ 1\n", file: "/a/ 1\n/b/ 3\n"},
		"their move": {
			typ:    dict.TypeRegexp,
			base:   "/a/ OK\n/b/ HOLD\n",
			theirs: "/b/ HOLD\n/a/ OK\n",
			file:   "/a/ REJECT\n/b/ HOLD\n",
			want:   "/b/ HOLD\n/a/ REJECT\n",
		},
		"a new condition": {
			typ:    dict.TypePCRE,
			base:   "/a/ OK\n/b/ OK\n",
			theirs: "/a/ HOLD\n/b/ OK\n",
			file:   "if /x/\n/a/ OK\nendif\n/b/ OK\n",
		},
		"their network is adopted too late": {
			typ:    dict.TypeCIDR,
			base:   "10.0.0.0/8 REJECT\n",
			theirs: "10.0.0.1 OK\n10.0.0.0/8 REJECT\n",
			file:   "10.0.0.0/8 REJECT\n10.0.0.1 OK\n",
		},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) {
				n := on(newCluster(t, 1).Leader())
				fileName := "t." + test.typ
				mustDeploy(t, n, fileName, test.base)
				execute(t, n, importOp(t, "", test.theirs, tables.ImportOptions{Type: test.typ}))
				applied, err := deploy(t, n, directoryOp(t, n, fileName, test.file))
				if test.want == "" {
					if !errors.Is(err, opresult.ErrChanged) {
						t.Errorf("want a conflict, got %v and %+v", err, applied)
					}
					return
				}
				wantText(t, n, test.want)
				if again := mustDeploy(t, n, fileName, test.file); again.Index != 0 || len(again.Kept) == 0 || again.Kept[0].Way != "import" {
					t.Errorf("a second run gives %+v", again)
				}

				execute(t, n, &tables.UndoChange{Index: applied.Index, Guard: allowAll()})
				wantText(t, n, test.theirs)
				mustDeploy(t, n, fileName, test.file)
				wantText(t, n, test.want)
			})
		})
	}
}

// TestApplyDirectory_KeepsPutNetwork ensures that a network of others still precedes both the new rules of the file and an earlier ban.
func TestApplyDirectory_KeepsPutNetwork(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		n := on(newCluster(t, 1).Leader())
		mustDeploy(t, n, "t.cidr", "192.0.2.0/24 REJECT\n")
		execute(t, n, writeOp("10.0.0.0/24", "REJECT banned", tables.Details{Expires: time.Now().Add(time.Hour)}))
		execute(t, n, writeOp("10.0.0.1", "OK", tables.Details{}))
		mustDeploy(t, n, "t.cidr", "10.0.0.0/8 HOLD\n192.0.2.0/24 REJECT\n")
		wantAnswers(t, n, map[string]string{"10.0.0.1": "OK", "10.0.0.2": "REJECT banned", "10.1.0.1": "HOLD"})
	})
}

// wantAnswers compares the answers of the table t, by key.
func wantAnswers(t *testing.T, n tables.Node, answers map[string]string) {
	t.Helper()
	for key, want := range answers {
		if got, _, err := n.FSM().State().Lookup("t", []byte(key)); err != nil || string(got) != want {
			t.Errorf("%s gets %q, want %q: %v", key, got, want, err)
		}
	}
}

// TestApplyDirectory_ExceptionForPutNetwork ensures that a new exception in the file precedes a ban of others, that their other networks
// keep their effect, and that the file can then adopt the ban.
func TestApplyDirectory_ExceptionForPutNetwork(t *testing.T) {
	const (
		old       = "192.0.2.0/24 REJECT\n"
		exception = "10.0.0.7 OK\n"
		ban       = "10.0.0.0/24 REJECT\n"
	)
	testkit.Simulate(t, func(t *testing.T) {
		n := on(newCluster(t, 1).Leader())
		mustDeploy(t, n, "t.cidr", old)
		execute(t, n, writeOp("10.0.0.8", "HOLD hidden", tables.Details{}))
		execute(t, n, writeOp("10.0.0.0/24", "REJECT", tables.Details{Note: new("spam")}))
		execute(t, n, writeOp("10.0.0.9", "HOLD", tables.Details{}))
		answers := map[string]string{"10.0.0.7": "OK", "10.0.0.8": "REJECT", "10.0.0.9": "HOLD"}

		applied := mustDeploy(t, n, "t.cidr", old+exception)
		wantAnswers(t, n, answers)
		if note := n.Item("t", []byte("10.0.0.0/24")).Permanent.Note; len(applied.Kept) != 3 || note != "spam" {
			t.Errorf("the ban has the note %q, and kept are %+v", note, applied.Kept)
		}
		execute(t, n, &tables.UndoChange{Index: applied.Index, Guard: allowAll()})
		wantAnswers(t, n, map[string]string{"10.0.0.7": "REJECT", "10.0.0.9": "HOLD"})

		mustDeploy(t, n, "t.cidr", old+exception)
		if kept := mustDeploy(t, n, "t.cidr", old+exception+ban).Kept; len(kept) != 2 {
			t.Errorf("once the file has the ban, kept are %+v", kept)
		}
		wantAnswers(t, n, answers)
	})
}

// TestApplyDirectory_AdoptsOnePutNetwork ensures that an exception still precedes a ban of others when the file adopts only the exception.
func TestApplyDirectory_AdoptsOnePutNetwork(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		n := on(newCluster(t, 1).Leader())
		mustDeploy(t, n, "t.cidr", "192.0.2.0/24 REJECT\n")
		execute(t, n, writeOp("10.0.0.0/24", "REJECT", tables.Details{}))
		execute(t, n, writeOp("10.0.0.7", "OK", tables.Details{}))
		mustDeploy(t, n, "t.cidr", "192.0.2.0/24 REJECT\n10.0.0.7 OK\n")
		wantAnswers(t, n, map[string]string{"10.0.0.7": "OK", "10.0.0.8": "REJECT"})
	})
}

// TestApplyDirectory_Notes ensures that an export without notes deletes none, whereas a file with notes can delete one.
func TestApplyDirectory_Notes(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		n := on(newCluster(t, 1).Leader())
		mustDeploy(t, n, "t", "# one\na 1\n# two\nb 1\n# three\nc 1\n# four\nd 1\n")
		mustDeploy(t, n, "t", "# one\na 1\n# two\nb 1\n# three\nc 1\nd 1\n")
		wantText(t, n, "# one\na 1\n# two\nb 1\n# three\nc 1\nd 1\n")

		for _, withoutNotes := range []string{"a 1\nb 1\nc 1\nd 1\n", "a 2\nb 1\nd 1\n"} {
			if kept := mustDeploy(t, n, "t", withoutNotes).Kept; len(kept) > 0 {
				t.Errorf("the notes count as changes of others: %+v", kept)
			}
		}
		wantText(t, n, "# one\na 2\n# two\nb 1\nd 1\n")

		for range 2 {
			mustDeploy(t, n, "t", "# first\na 2\nb 1\n# new\nd 1\n")
			wantText(t, n, "# first\na 2\n# two\nb 1\n# new\nd 1\n")
		}
	})
}

// TestApplyDirectory_NoteOfOthers ensures that the file may change the value under a colleague's note, but does not delete it unseen.
func TestApplyDirectory_NoteOfOthers(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		n := on(newCluster(t, 1).Leader())
		mustDeploy(t, n, "t", "a 1\nb 1\n")
		execute(t, n, writeOp("a", "1", tables.Details{Note: new("ask ann")}))
		mustDeploy(t, n, "t", "a 2\nb 1\n")
		wantText(t, n, "# ask ann\na 2\nb 1\n")
		if _, err := deploy(t, n, directoryOp(t, n, "t", "b 1\n")); !errors.Is(err, opresult.ErrChanged) {
			t.Errorf("the deletion gives %v", err)
		}
	})
}

// TestApplyDirectory_FirstAfterImport ensures that an export does not revert an import that has preceded its first apply.
func TestApplyDirectory_FirstAfterImport(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		n := on(newCluster(t, 1).Leader())
		execute(t, n, importOp(t, "", "a 1\n", tables.ImportOptions{}))
		execute(t, n, writeOp("b", "1", tables.Details{}))
		execute(t, n, importOp(t, "", "a 2\nb 1\nc 1\n", tables.ImportOptions{}))
		if applied := mustDeploy(t, n, "t", "a 1\nb 1\n"); applied.Index != 0 || len(applied.Kept) != 2 {
			t.Errorf("the first apply gives %+v", applied)
		}
		mustDeploy(t, n, "t", "a 1\n")
		wantText(t, n, "a 2\nc 1\n")
	})
}

// TestApplyDirectory_EmptyFile ensures that the entries of others do not get an emptied file past the removal limit.
func TestApplyDirectory_EmptyFile(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		n := on(newCluster(t, 1).Leader())
		mustDeploy(t, n, "t", "a 1\nb 1\n")
		execute(t, n, writeOp("theirs", "1", tables.Details{}))
		if _, err := deploy(t, n, directoryOp(t, n, "t", "")); !errors.Is(err, opresult.ErrRemovalLimit) {
			t.Errorf("the apply gives %v", err)
		}
	})
}

// TestApplyDirectory_UnknownBase ensures that an unchanged file is never refused, however much others have changed.
func TestApplyDirectory_UnknownBase(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		n := on(newCluster(t, 1).Leader())
		var large strings.Builder
		for i := range 300 {
			fmt.Fprintf(&large, "key%03d %030000d\n", i, i)
		}
		mustDeploy(t, n, "t", large.String())
		execute(t, n, importOp(t, "", "a 1\n", tables.ImportOptions{}))

		applied := mustDeploy(t, n, "t", large.String(), "u", "a 1\n")
		if applied.Tables[0].Modified || len(applied.Kept)+applied.MoreKept != 301 || currentTable(n).Base().IsKnown() {
			t.Errorf("the unchanged file gives %+v, and %d kept", applied.Tables, len(applied.Kept)+applied.MoreKept)
		}
		for _, edited := range []string{large.String() + "new 1\n", "# note\n" + large.String()} {
			if applied, err := deploy(t, n, directoryOp(t, n, "t", edited)); !errors.Is(err, opresult.ErrChanged) || len(applied.UnknownBase) != 1 {
				t.Errorf("an edited file gives %v", err)
			}
		}

		// This is what the refusal advises.
		mustDeploy(t, n, "t", "a 1\n")
		mustDeploy(t, n, "t", "a 1\nnew 1\n")
	})
}

// TestUndoApply_EarlierOne ensures that an undo restores its part of the base, also after later applies and in an unchanged table.
func TestUndoApply_EarlierOne(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		n := on(newCluster(t, 1).Leader())
		undo := func(applied tables.Applied) {
			execute(t, n, &tables.UndoChange{Index: applied.Index, Guard: allowAll()})
		}
		mustDeploy(t, n, "t", "a 1\n")
		execute(t, n, writeOp("theirs", "1", tables.Details{}))
		op := directoryOp(t, n, "t", "a 1\nb 1\n")
		op.Force = true
		forced := execute(t, n, op).Applied
		mustDeploy(t, n, "t", "a 1\nb 1\nc 1\n")
		undo(forced)
		wantText(t, n, "a 1\nc 1\ntheirs 1\n")
		mustDeploy(t, n, "t", "a 1\nb 1\nc 1\n")
		wantText(t, n, "a 1\nb 1\nc 1\ntheirs 1\n")

		// A commit adopts their entry, and has a mistake in another table. It is undone, and then reverted in git.
		undo(mustDeploy(t, n, "t", "a 1\nb 1\nc 1\ntheirs 1\n", "u", "mistake 1\n"))
		mustDeploy(t, n, "t", "a 1\nb 1\nc 1\n")
		wantText(t, n, "a 1\nb 1\nc 1\ntheirs 1\n")
	})
}

// TestApplyDirectory_MovedComment ensures that a heading which passes to another entry conflicts with no change of others, at once or later.
func TestApplyDirectory_MovedComment(t *testing.T) {
	const (
		bobFirst = "# Sales\nbob 1\n\nsue 1\n"
		annFirst = "# Sales\nann 1\nbob 1\n\nsue 1\n"
	)
	deleteBob := writeOp("bob", "", tables.Details{})
	noteOnBob := writeOp("bob", "1", tables.Details{Note: new("away")})
	testkit.Simulate(t, func(t *testing.T) {
		n := on(newCluster(t, 1).Leader())
		for _, test := range []struct {
			base, file string
			theirs     tables.Operation
			want       string // empty for a conflict
		}{
			{base: bobFirst, theirs: deleteBob, file: annFirst, want: "# Sales\nann 1\nsue 1\n"},
			{base: bobFirst + "# Support\ntom 1\n", theirs: deleteBob, file: annFirst + "# Support\ntom 1\n",
				want: "# Sales\nann 1\nsue 1\n# Support\ntom 1\n"},
			{base: annFirst, theirs: deleteBob, file: bobFirst, want: "sue 1\n"},
			{base: bobFirst, theirs: noteOnBob, file: annFirst, want: "# Sales\nann 1\n# away\nbob 1\nsue 1\n"},
			{base: annFirst, theirs: noteOnBob, file: bobFirst, want: "# away\nbob 1\nsue 1\n"},
			{base: "# Sales\n# boss\nbob 1\n", theirs: noteOnBob, file: "# Sales\nann 1\n# boss\nbob 1\n", want: "# Sales\nann 1\n# away\nbob 1\n"},
			{base: bobFirst, theirs: writeOp("sue", "2", tables.Details{}), file: "# Sales\n# new\nann 1\nbob 1\n\nsue 1\n",
				want: "# Sales new\nann 1\nbob 1\nsue 2\n"},
			{base: bobFirst, theirs: noteOnBob, file: "# Marketing\nbob 1\n\nsue 1\n"},
			{base: bobFirst, theirs: deleteBob, file: "# Sales\nann 1\nbob 2\n\nsue 1\n"},
		} {
			reset := directoryOp(t, n, "t", test.base)
			reset.Force = true
			execute(t, n, reset)
			execute(t, n, test.theirs)
			applied, err := deploy(t, n, directoryOp(t, n, "t", test.file))
			if (err != nil) != (test.want == "") || (err == nil && len(applied.Kept) != 1) {
				t.Errorf("%q after %q: %v, %+v", test.file, test.base, err, applied)
			} else if err == nil {
				wantText(t, n, test.want)
			}
		}
	})
}
