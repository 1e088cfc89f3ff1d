package exporter

import (
	"cmp"
	"os"
	"strings"
	"testing"
	"time"

	"postraft/dict"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/tables"
)

// An editedFile is the history of an original table, as source texts.
type editedFile struct {
	tableType string // empty means hash
	received  string // the merge base; empty if the agent does not know it
	previous  string // the text at the last merge, if that differs from received
	built     string // what postmap has last read, if that differs from text
	lastBuilt string // the database at the agent's last merge; empty if the agent does not know it
	text      string
	table     string // the raft table

	isBuiltLast bool // the database is newer than the text
	isInUse     bool // main.cf names the file again
	wasRemoved  bool // the file has been missing since the last merge

	hasUnmergedKeys bool // the agent's last merge has left out a change that only the database has
}

// planRevert creates the file, the raft table and what the agent has saved, and plans their revert.
func (f editedFile) planRevert(t *testing.T, agent *client.Client, postfix *adopttest.Postfix) *plan.Revert {
	tableType := cmp.Or(f.tableType, dict.TypeHash)
	file := api.AdoptedFile{Table: "t", Type: dict.TypeHash}
	if dict.IsPattern(tableType) {
		file.Type = tableType
	}
	parse := func(text string) adoptedfile.MergeState {
		entries, err := adoptedfile.ReadEntries(api.AdoptedFile{Path: postfix.Write("version", text), Type: file.Type})
		adopttest.Must(t, err)
		return adoptedfile.MergeState{Base: entries, PreviousFile: entries}
	}
	_, err := agent.Import(t.Context(), "t", tables.ImportOptions{Type: file.Type, Force: true}, parse(f.table).Base.All())
	adopttest.Must(t, err)

	file.Path = postfix.Write("file", cmp.Or(f.built, f.text))
	if tableType == dict.TypeHash {
		postfix.Postmap("hash:" + file.Path)
	}
	postfix.Write("file", f.text)
	if tableType == dict.TypeHash && !f.isBuiltLast {
		adopttest.Must(t, os.Chtimes(file.Path+".db", time.Time{}, time.Now().Add(-24*time.Hour)))
	}

	p := revert(t, tableType+":"+file.Path)
	if f.isInUse {
		p = revertOfFileInUse(t, tableType+":"+file.Path)
	}
	adopttest.AddAgent(t, p.Observed)
	if f.received != "" {
		saved := parse(f.received)
		saved.PreviousFile = parse(cmp.Or(f.previous, f.received)).PreviousFile
		store := adoptedfile.Store(p.Observed.Agent.DataDir)
		adopttest.Must(t, store.Save("t", saved))
		original := adoptedfile.Original{AdoptedFile: saved.Describe(file), WasRemoved: f.wasRemoved}
		if f.lastBuilt != "" {
			database := parse(f.lastBuilt).Base
			adopttest.Must(t, store.SaveVersion("t", database.All()))
			original.LastMerge.Digest = database.Digest().String()
			original.LastMerge.HasUnmergedKeys = f.hasUnmergedKeys
		}
		adopttest.TrackOriginals(t, p.Observed, original)
	}
	return p
}

// exportTwice exports a table, checks that a second run has nothing left to write, and returns the text of the file.
func exportTwice(t *testing.T, p *plan.Revert, agent *client.Client, postfix *adopttest.Postfix) string {
	export, err := Prepare(t.Context(), p, postfix.Run, agent)
	adopttest.Must(t, err)
	adopttest.Must(t, export.Write(t.Context(), postfix.Dir))
	adopttest.Must(t, export.Verify(t.Context()))
	adopttest.Must(t, p.CheckOriginals())

	_, err = Prepare(t.Context(), p, postfix.Run, agent)
	adopttest.Must(t, err)
	adopttest.WantEqual(t, "the second run finds the file up to date", isUpToDate(p.Tables[0]), true)

	text, err := os.ReadFile(p.Tables[0].Name.Map)
	adopttest.Must(t, err)
	return string(text)
}

// TestExport_UnmergedLines ensures that a revert keeps each line that the raft table has never received, and gives it the right effect.
func TestExport_UnmergedLines(t *testing.T) {
	t.Parallel()
	agent := adopttest.Agent(t)
	for name, test := range map[string]struct {
		editedFile
		wantText  string
		wantValue string // that Postfix finds for the key k
		wantNote  string
	}{
		"deleted from the table": {
			editedFile: editedFile{received: "a 1\nk 1\n", text: "a 1\nk 1\n", table: "a 1\n"},
			wantText:   "a 1\n",
		},
		"added to both": {
			editedFile: editedFile{received: "a 1\n", text: "a 1\nk 1\n", table: "a 2\nk 1\n"},
			wantText:   "a 2\nk 1\n",
			wantValue:  "1",
		},
		"added": {
			editedFile: editedFile{received: "a 1\n", text: "k 1\na 1\n", table: "a 2\n"},
			wantText:   "k 1\na 2\n",
			wantValue:  "1",
			wantNote:   `on this relay only: "k"`,
		},
		"changed": {
			editedFile: editedFile{received: "a 1\nk 1\n", text: "a 1\nk 2\n", table: "a 2\nk 1\n"},
			wantText:   "a 2\nk 2\n",
			wantValue:  "2",
		},
		"added without postmap": {
			editedFile: editedFile{received: "a 1\n", built: "a 1\n", text: "k 1\na 1\n", table: "a 2\n"},
			wantText:   "k 1\na 2\n",
			wantNote:   `after postmap or postalias: "k"`,
		},
		"changed without postmap": {
			editedFile: editedFile{received: "k 1\n", built: "k 1\n", text: "k  2\n", table: "k 1\n"},
			wantText:   "k  2\n",
			wantValue:  "1",
		},
		"deleted without postmap": {
			editedFile: editedFile{received: "a 1\nk 1\n", built: "a 1\nk 1\n", text: "a 1\n", table: "a 1\nk 1\n"},
			wantText:   "a 1\nk\t1\n",
			wantValue:  "1",
			wantNote:   `gets them again: "k"`,
		},
		"dormant change": {
			editedFile: editedFile{received: "k 1\n", previous: "k 2\n", text: "k 2\n", table: "k 1\n"},
			wantText:   "k 2\n",
			wantValue:  "1",
		},
		"dormant addition": {
			editedFile: editedFile{received: "a 1\n", previous: "a 1\nk 1\n", text: "a 1\nk 1\n", table: "a 1\n"},
			wantText:   "a 1\nk 1\n",
			wantValue:  "1",
		},
		"dormant change without a database": {
			editedFile: editedFile{tableType: "texthash", received: "k 1\n", previous: "k 2\n", text: "k 2\n", table: "k 1\n"},
			wantText:   "# not merged: k 2\nk\t1\n",
			wantValue:  "1",
		},
		"conflict": {
			editedFile: editedFile{received: "a 1\nk 1\n", text: "k 2,\n  4\na 1\n", table: "a 1\nk 3\n"},
			wantText:   "# not merged: k 2,\n# not merged:   4\na 1\nk\t3\n",
			wantValue:  "3",
			wantNote:   `become comments: "k"`,
		},
		"conflict with a deletion": {
			editedFile: editedFile{received: "a 1\nk 1\n", text: "a 1\nk 2\n", table: "a 1\n"},
			wantText:   "a 1\n# not merged: k 2\n",
		},
		"default of a package": {
			editedFile: editedFile{received: "a 1\nb 1\nk 1\n", text: "k 2\n", table: "a 1\nb 1\nk 1\n"},
			wantText:   "# not merged: k 2\na\t1\nb\t1\nk\t1\n",
			wantValue:  "1",
			wantNote:   `gets them again: "a", "b"`,
		},
		"unknown merge base": {
			editedFile: editedFile{text: "a 1\nk 1\n", table: "a 1\n"},
			wantText:   "a 1\n# not merged: k 1\n",
		},
		"postmap -i": {
			editedFile: editedFile{received: "a 1\n", built: "a 1\nk 1\n", isBuiltLast: true, text: "a 1\n", table: "a 1\n"},
			wantText:   "a 1\nk\t1\n",
			wantValue:  "1",
		},
		"postmap -i of an existing key": {
			editedFile: editedFile{received: "k 1\n", lastBuilt: "k 1\n", built: "k 2\n", isBuiltLast: true, text: "k 1\n", table: "k 1\n"},
			wantText:   "k 2\n",
			wantValue:  "2",
		},
		"postmap -i after adopt has merged the text": {
			editedFile: editedFile{
				received:    "k 2\n",
				lastBuilt:   "gone 1\nk 1\n",
				built:       "gone 1\nk 1\nnew 1\n",
				isBuiltLast: true,
				text:        "k 2\n",
				table:       "k 2\n",
			},
			wantText:  "k 2\nnew\t1\n",
			wantValue: "2",
			wantNote:  `only in its saved copy: "gone", "k"`,
		},
		"postmap -i after postmap -d": {
			editedFile: editedFile{
				received:    "a 1\nb 1\n",
				lastBuilt:   "a 1\nb 1\n",
				built:       "a 1\nk 1\n",
				isBuiltLast: true,
				text:        "a 1\nb 1\n",
				table:       "a 1\nb 1\n",
			},
			wantText:  "a 1\nb 1\nk\t1\n",
			wantValue: "1",
		},
		"database from between two merges": {
			editedFile: editedFile{received: "k 3\n", lastBuilt: "k 1\n", built: "k 2\n", isBuiltLast: true, text: "k 3\n", table: "k 3\n"},
			wantText:   "k 3\n",
			wantValue:  "3",
		},
		"changed database without a previous version": {
			editedFile: editedFile{received: "k 2\n", built: "k 1\n", isBuiltLast: true, text: "k 2\n", table: "k 2\n"},
			wantText:   "k 2\n",
			wantValue:  "2",
		},
		"outdated database": {
			editedFile: editedFile{received: "a 1\n", built: "a 1\nk 1\n", text: "a 1\n", table: "a 1\n"},
			wantText:   "a 1\n",
		},
	} {
		t.Run(name, func(t *testing.T) {
			postfix := adopttest.NewPostfix(t)
			p := test.planRevert(t, agent, postfix)

			adopttest.WantEqual(t, "the text", exportTwice(t, p, agent, postfix), test.wantText)

			value, _, err := postfix.Run.Lookup(t.Context(), p.Tables[0].Name.String(), "k")
			adopttest.Must(t, err)
			adopttest.WantEqual(t, "the value", value, test.wantValue)
			if notes := strings.Join(p.Tables[0].Notes, "\n"); !strings.Contains(notes, test.wantNote) {
				t.Errorf("the notes lack %q:\n%s", test.wantNote, notes)
			}
		})
	}
}

// TestExport_UnmergedRules ensures that the unmerged rules of a pattern table keep their places, or else become comments.
func TestExport_UnmergedRules(t *testing.T) {
	t.Parallel()
	const first, second, added = "10.1.0.0/16 OK\n", "10.2.0.0/16 OK\n", "10.1.1.0/24 REJECT\n"
	for name, test := range map[string]struct {
		editedFile
		wantText string
	}{
		"deleted from the table": {
			editedFile: editedFile{received: first + second, text: first + second, table: first},
			wantText:   first,
		},
		"added": {
			editedFile: editedFile{received: first, text: "# spam\n" + added + first, table: first + second},
			wantText:   "# spam\n" + added + first + second,
		},
		"conflict": {
			editedFile: editedFile{received: first, text: "10.1.0.0/16 HOLD\n", table: "10.1.0.0/16 REJECT\n"},
			wantText:   "10.1.0.0/16 REJECT\n# not merged: 10.1.0.0/16 HOLD\n",
		},
		"unknown merge base": {
			editedFile: editedFile{text: added + first, table: first},
			wantText:   first + "# not merged: " + added,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			agent := adopttest.Agent(t)
			postfix := adopttest.NewPostfix(t)
			test.tableType = dict.TypeCIDR
			p := test.planRevert(t, agent, postfix)
			adopttest.WantEqual(t, "the text", exportTwice(t, p, agent, postfix), test.wantText)
		})
	}
}

// TestExport_UnmergedRuleBesideNote ensures that a note which one revert has written is no unmerged line for the next.
func TestExport_UnmergedRuleBesideNote(t *testing.T) {
	t.Parallel()
	agent := adopttest.Agent(t)
	postfix := adopttest.NewPostfix(t)
	file := editedFile{tableType: dict.TypeCIDR, received: "10.1.0.0/16 OK\n", text: "10.1.0.0/16 OK\n10.3.0.0/16 OK\n", table: "10.1.0.0/16 OK\n"}
	p := file.planRevert(t, agent, postfix)
	adopttest.Must(t, agent.PutWithDetails(t.Context(), "t", []byte("10.2.0.0/16"), []byte("OK"), api.EntryDetails{Note: new("ticket 1")}, false))

	text := exportTwice(t, p, agent, postfix)

	if strings.Count(text, "ticket 1") != 1 || !strings.Contains(text, "\n10.3.0.0/16 OK\n") {
		t.Errorf("the text is:\n%s", text)
	}
}

// TestExport_AnnouncesWrite ensures that the agent would not merge a file that a revert has written.
func TestExport_AnnouncesWrite(t *testing.T) {
	t.Parallel()
	agent := adopttest.Agent(t)
	postfix := adopttest.NewPostfix(t)
	p := editedFile{received: "a 1\n", text: "a 1\n", table: "a 2\n"}.planRevert(t, agent, postfix)
	tracker, err := adoptedfile.OpenTracker(adoptedfile.Store(p.Observed.Agent.DataDir), nil)
	adopttest.Must(t, err)
	tracker.CheckWriters = func(...string) error { return nil }
	original := tracker.Files["t"].Original

	adopttest.WantEqual(t, "whether an edit before the revert is merged", tracker.MayMerge(original), true)
	exportTwice(t, p, agent, postfix)
	adopttest.WantEqual(t, "whether the written file is merged", tracker.MayMerge(original), false)
}
