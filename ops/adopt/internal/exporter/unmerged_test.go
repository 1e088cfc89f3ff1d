package exporter

import (
	"cmp"
	"os"
	"strings"
	"testing"
	"time"

	"postraft/dict"
	"postraft/fsm/packed"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/filemerge"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/tables"
)

// An editedFile is the history of an original table, as source texts.
type editedFile struct {
	tableType string // empty means hash
	base      string // empty if the agent does not know it
	oldText   string // the text at the migration, if that has differed from the base
	built     string // what postmap has last read, if that differs from text
	text      string
	table     string // the raft table

	isInUse bool // main.cf names the file again
}

// planRevert creates the file, the raft table and what the agent has saved, and plans their revert.
func (f editedFile) planRevert(t *testing.T, agent *client.Client, postfix *adopttest.Postfix) *plan.Revert {
	tableType := cmp.Or(f.tableType, dict.TypeHash)
	file := api.AdoptedFile{Table: "t", Type: dict.TypeHash}
	if dict.IsPattern(tableType) {
		file.Type = tableType
	}
	parse := func(text string) *packed.Table {
		entries, err := adoptedfile.ReadEntries(api.AdoptedFile{Path: postfix.Write("version", text), Type: file.Type})
		adopttest.Must(t, err)
		return entries
	}
	_, err := agent.Import(t.Context(), "t", tables.ImportOptions{Type: file.Type, Force: true}, parse(f.table).All())
	adopttest.Must(t, err)

	file.Path = postfix.Write("file", cmp.Or(f.built, f.text))
	if tableType == dict.TypeHash {
		file.IndexedAs = "hash:" + file.Path
		postfix.Postmap(file.IndexedAs)
	}
	postfix.Write("file", f.text)

	p := revert(t, tableType+":"+file.Path)
	if f.isInUse {
		p = revertOfFileInUse(t, tableType+":"+file.Path)
	}
	adopttest.AddAgent(t, p.Observed)
	if f.base != "" {
		save := func(text string) (digest string) {
			entries := parse(text)
			adopttest.Must(t, storeOf(p).SaveVersion("t", entries.All()))
			return entries.Digest().String()
		}
		file.Digest = save(f.base)
		file.TextDigest = save(cmp.Or(f.oldText, f.base))
		adopttest.TrackOriginals(t, p.Observed, adoptedfile.Original{AdoptedFile: file, HasBase: true})
	}
	return p
}

func storeOf(p *plan.Revert) adoptedfile.Store {
	return adoptedfile.Store(p.Observed.Agent.DataDir)
}

// examineAsAgent lets the agent's code see the present version of the file, and requires that it would write nothing to the table.
func examineAsAgent(t *testing.T, p *plan.Revert, agent *client.Client, postfix *adopttest.Postfix) {
	t.Helper()
	state, err := load.FetchState(t.Context(), agent)
	adopttest.Must(t, err)
	table, _ := state.Table("t")
	tracker, err := adoptedfile.OpenTracker(storeOf(p), nil)
	adopttest.Must(t, err)
	request := adoptedfile.Request{
		Reader:       adoptedfile.Reader{ConfigDir: postfix.Dir},
		Table:        table,
		Completeness: adoptedfile.Overdue,
		Log:          filemerge.TableLog{State: state},
	}
	merge, err := tracker.Examine(t.Context(), tracker.Files["t"], request)
	adopttest.Must(t, err)
	if held := tracker.Files["t"].Held; merge != nil || held != nil {
		t.Fatalf("the agent takes the file for an edit: %+v", held)
	}
	adopttest.Must(t, tracker.SaveAndTidy("t"))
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
			editedFile: editedFile{base: "a 1\nk 1\n", text: "a 1\nk 1\n", table: "a 1\n"},
			wantText:   "a 1\n",
		},
		"added to both": {
			editedFile: editedFile{base: "a 1\n", text: "a 1\nk 1\n", table: "a 2\nk 1\n"},
			wantText:   "a 2\nk 1\n",
			wantValue:  "1",
		},
		"added": {
			editedFile: editedFile{base: "a 1\n", text: "k 1\na 1\n", table: "a 2\n"},
			wantText:   "k 1\na 2\n",
			wantValue:  "1",
			wantNote:   `on this relay only: "k"`,
		},
		"changed": {
			editedFile: editedFile{base: "a 1\nk 1\n", text: "a 1\nk 2\n", table: "a 2\nk 1\n"},
			wantText:   "a 2\n# not merged: k 2\nk\t1\n",
			wantValue:  "1",
			wantNote:   `become comments: "k"`,
		},
		"added without postmap": {
			editedFile: editedFile{base: "a 1\n", built: "a 1\n", text: "k 1\na 1\n", table: "a 2\n"},
			wantText:   "k 1\na 2\n",
			wantNote:   `after postmap or postalias: "k"`,
		},
		"changed without postmap": {
			editedFile: editedFile{base: "k 1\n", built: "k 1\n", text: "k  2\n", table: "k 1\n"},
			wantText:   "# not merged: k  2\nk\t1\n",
			wantValue:  "1",
			wantNote:   `become comments: "k"`,
		},
		"deleted without postmap": {
			editedFile: editedFile{base: "a 1\nk 1\n", built: "a 1\nk 1\n", text: "a 1\n", table: "a 1\nk 1\n"},
			wantText:   "a 1\nk\t1\n",
			wantValue:  "1",
			wantNote:   `gets them again: "k"`,
		},
		"added without an indexed file": {
			editedFile: editedFile{tableType: "texthash", base: "a 1\n", text: "a 1\nk 1\n", table: "a 2\n"},
			wantText:   "a 2\nk 1\n",
			wantValue:  "1",
			wantNote:   `on this relay only: "k"`,
		},
		"only in the indexed file since the migration": {
			editedFile: editedFile{base: "a 1\nk 1\n", oldText: "a 1\n", built: "a 1\nk 1\n", text: "a 1\n", table: "a 1\nk 1\n"},
			wantText:   "a 1\nk\t1\n",
			wantValue:  "1",
		},
		"conflict": {
			editedFile: editedFile{base: "a 1\nk 1\n", text: "k 2,\n  4\na 1\n", table: "a 1\nk 3\n"},
			wantText:   "# not merged: k 2,\n# not merged:   4\na 1\nk\t3\n",
			wantValue:  "3",
			wantNote:   `become comments: "k"`,
		},
		"conflict with a deletion": {
			editedFile: editedFile{base: "a 1\nk 1\n", text: "a 1\nk 2\n", table: "a 1\n"},
			wantText:   "a 1\nk 2\n",
			wantValue:  "2",
			wantNote:   `on this relay only: "k"`,
		},
		"default of a package": {
			editedFile: editedFile{base: "a 1\nb 1\nk 1\n", text: "k 2\n", table: "a 1\nb 1\nk 1\n"},
			wantText:   "# not merged: k 2\na\t1\nb\t1\nk\t1\n",
			wantValue:  "1",
			wantNote:   `gets them again: "a", "b"`,
		},
		"unknown base": {
			editedFile: editedFile{built: "a 1\nb 1\nk 1\n", text: "a 1\nk 1\n", table: "a 1\n"},
			wantText:   "a 1\n# not merged: k 1\n",
			wantNote:   `only in its saved copy: "b"`,
		},
		"postmap -i": {
			editedFile: editedFile{base: "a 1\n", built: "a 1\nk 1\n", text: "a 1\n", table: "a 1\n"},
			wantText:   "a 1\nk\t1\n",
			wantValue:  "1",
			wantNote:   `on this relay only: "k"`,
		},
		"postmap -i of an existing key": {
			editedFile: editedFile{base: "k 1\n", built: "k 2\n", text: "k 1\n", table: "k 1\n"},
			wantText:   "k 1\n",
			wantValue:  "1",
			wantNote:   `only in its saved copy: "k"`,
		},
		"added with postmap and changed without": {
			editedFile: editedFile{base: "a 1\n", built: "a 1\nk 1\n", text: "a 1\nk 2\n", table: "a 1\n"},
			wantText:   "a 1\nk 2\n",
			wantValue:  "1",
			wantNote:   `after postmap or postalias: "k"`,
		},
		"postmap -d": {
			editedFile: editedFile{base: "a 1\nk 1\n", built: "a 1\n", text: "a 1\nk 1\n", table: "a 1\nk 1\n"},
			wantText:   "a 1\nk 1\n",
			wantValue:  "1",
			wantNote:   `gets them again: "k"`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			postfix := adopttest.NewPostfix(t)
			p := test.planRevert(t, agent, postfix)

			adopttest.WantEqual(t, "the text", exportTwice(t, p, agent, postfix), test.wantText)

			value, _, err := postfix.Run.Lookup(t.Context(), p.Tables[0].Name.String(), "k")
			adopttest.Must(t, err)
			adopttest.WantEqual(t, "the value", value, test.wantValue)
			wantAdvice(t, p, test.wantNote)
		})
	}
}

// wantAdvice requires that the advice on the table contains a text, or that there is none if the text is empty.
func wantAdvice(t *testing.T, p *plan.Revert, want string) {
	t.Helper()
	advice := strings.Join(p.Tables[0].Advice, "\n")
	if !strings.Contains(advice, want) || want == "" && advice != "" {
		t.Errorf("want the advice %q, got:\n%s", want, advice)
	}
}

// TestExport_UnmergedRules ensures that the unmerged rules of a pattern table keep their places, or else become comments.
func TestExport_UnmergedRules(t *testing.T) {
	t.Parallel()
	const first, second, added = "10.1.0.0/16 OK\n", "10.2.0.0/16 OK\n", "10.1.1.0/24 REJECT\n"
	const changed, third = "10.1.0.0/16 HOLD\n", "10.3.0.0/16 OK\n"
	const conditional = "if 10.1.2.0/24\n" + first + "endif\n"
	agent := adopttest.Agent(t)
	for name, test := range map[string]struct {
		editedFile
		wantText string
		wantNote string
	}{
		"deleted from the table": {
			editedFile: editedFile{base: first + second, text: first + second, table: first},
			wantText:   first,
		},
		"added": {
			editedFile: editedFile{base: first, text: "# spam\n" + added + first, table: first + second},
			wantText:   "# spam\n" + added + first + second,
			wantNote:   `on this relay only: "10.1.1.0/24"`,
		},
		"changed": {
			editedFile: editedFile{base: first, text: added + changed, table: first},
			wantText:   added + first + "# not merged: " + changed,
			wantNote:   "become comments",
		},
		"conflict": {
			editedFile: editedFile{base: first, text: changed, table: "10.1.0.0/16 REJECT\n"},
			wantText:   "10.1.0.0/16 REJECT\n# not merged: " + changed,
			wantNote:   "become comments",
		},
		"stub": {
			editedFile: editedFile{base: "# ours\n" + first + second, text: "# stub\n", table: "# ours\n" + first + second},
			wantText:   "# ours\n" + first + second + "# stub\n",
			wantNote:   `gets them again: "10.1.0.0/16", "10.2.0.0/16"`,
		},
		"without its IF": {
			editedFile: editedFile{base: conditional, text: first, table: conditional},
			wantText:   conditional,
			wantNote:   `gets them again: "10.1.0.0/16"`,
		},
		"unknown base": {
			editedFile: editedFile{text: added + first, table: first},
			wantText:   first + "# not merged: " + added,
			wantNote:   "become comments",
		},
		"in use": {
			editedFile: editedFile{base: first + second, text: changed, table: first + second + third, isInUse: true},
			wantText:   changed + third,
			wantNote:   `on this relay only: "10.1.0.0/16"`,
		},
		"in use after losing most rules": {
			editedFile: editedFile{base: first + second + third, text: third, table: first + second + third, isInUse: true},
			wantText:   first + second + third,
			wantNote:   "gets them again",
		},
	} {
		t.Run(name, func(t *testing.T) {
			postfix := adopttest.NewPostfix(t)
			test.tableType = dict.TypeCIDR
			p := test.planRevert(t, agent, postfix)
			adopttest.WantEqual(t, "the text", exportTwice(t, p, agent, postfix), test.wantText)
			wantAdvice(t, p, test.wantNote)
		})
	}
}

// TestExport_UnmergedRuleBesideNote ensures that a note which one revert has written is no unmerged line for the next.
func TestExport_UnmergedRuleBesideNote(t *testing.T) {
	t.Parallel()
	agent := adopttest.Agent(t)
	postfix := adopttest.NewPostfix(t)
	file := editedFile{tableType: dict.TypeCIDR, base: "10.1.0.0/16 OK\n", text: "10.1.0.0/16 OK\n10.3.0.0/16 OK\n", table: "10.1.0.0/16 OK\n"}
	p := file.planRevert(t, agent, postfix)
	adopttest.Must(t, agent.PutWithDetails(t.Context(), "t", []byte("10.2.0.0/16"), []byte("OK"), api.EntryDetails{Note: new("ticket 1")}, false))

	text := exportTwice(t, p, agent, postfix)

	if strings.Count(text, "ticket 1") != 1 || !strings.Contains(text, "\n10.3.0.0/16 OK\n") {
		t.Errorf("the text is:\n%s", text)
	}
}

// TestExport_AfterAgentHasSeenIt ensures that the agent does not merge a file that a revert has written, and that the next run of the
// revert still keeps the unmerged lines.
func TestExport_AfterAgentHasSeenIt(t *testing.T) {
	t.Parallel()
	for name, file := range map[string]editedFile{
		"keys": {base: "a 1\n", text: "a 3\nk 1\n", table: "a 2\n"},
		"rules": {
			tableType: dict.TypeCIDR,
			base:      "10.1.0.0/16 OK\n",
			text:      "# spam\n10.1.1.0/24 REJECT\n\n10.1.0.0/16 HOLD\n",
			table:     "10.1.0.0/16 OK\n10.2.0.0/16 OK\n",
		},
	} {
		t.Run(name, func(t *testing.T) {
			agent := adopttest.Agent(t)
			postfix := adopttest.NewPostfix(t)
			p := file.planRevert(t, agent, postfix)
			first := exportTwice(t, p, agent, postfix)

			examineAsAgent(t, p, agent, postfix)

			adopttest.WantEqual(t, "the text", exportTwice(t, p, agent, postfix), first)
		})
	}
}

// TestExport_IncompleteLeftOutKeys ensures that an unmerged line stays even if the agent has had too many to list them all.
func TestExport_IncompleteLeftOutKeys(t *testing.T) {
	t.Parallel()
	agent := adopttest.Agent(t)
	postfix := adopttest.NewPostfix(t)
	const text = "a 1\nlisted 1\nunlisted 1\n"
	p := editedFile{base: text, text: text, table: "a 1\n"}.planRevert(t, agent, postfix)
	originals, err := storeOf(p).Originals()
	adopttest.Must(t, err)
	originals[0].Report.LeftOut = api.LeftOutKeys{Keys: []api.LeftOutKey{{Key: "listed", Reason: api.LeftOutUpgrade}}, Unlisted: 1}
	adopttest.TrackOriginals(t, p.Observed, originals...)

	adopttest.WantEqual(t, "the text", exportTwice(t, p, agent, postfix), text)
}

// TestExport_AbandonedIndexedFile ensures that a deleted entry does not return from the indexed file of a type that the site has left.
func TestExport_AbandonedIndexedFile(t *testing.T) {
	t.Parallel()
	agent := adopttest.Agent(t)
	postfix := adopttest.NewPostfix(t)
	p := editedFile{base: "a 1\n", built: "a 1\ngone 1\n", text: "a 1\n", table: "a 1\n"}.planRevert(t, agent, postfix)
	path := p.Tables[0].Name.Map
	adopttest.Must(t, os.Chtimes(path+".db", time.Time{}, time.Now().Add(-24*time.Hour)))
	postfix.Postmap("lmdb:" + path)

	adopttest.WantEqual(t, "the text", exportTwice(t, p, agent, postfix), "a 1\n")
}
