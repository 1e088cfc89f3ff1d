package exporter

import (
	"os"
	"testing"

	"postraft/dict"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/api"
)

// revertOfFileInUse plans the revert of a table that main.cf names again. A template can cause that, and so can a revert that was killed.
func revertOfFileInUse(t *testing.T, original string) *plan.Revert {
	t.Helper()
	host := adopttest.Host(t, "virtual_alias_maps "+original+"=t\nmigrated\n", "virtual_alias_maps = "+original, "smtputf8_enable = yes")
	adopttest.AddAgent(t, host, "t")
	p, err := plan.ForRevert(host, plan.Options{Apply: true})
	adopttest.Must(t, err)
	return p
}

// An inUseCase is a file whose text and database disagree, and what a revert must make of it.
type inUseCase struct {
	editedFile
	wantText  string
	wantValue string // that Postfix finds for the key k
}

func (c inUseCase) check(t *testing.T, p *plan.Revert, text string, postfix *adopttest.Postfix) {
	t.Helper()
	adopttest.WantEqual(t, "the text", text, c.wantText)
	value, _, err := postfix.Run.Lookup(t.Context(), p.Tables[0].Name.String(), "k")
	adopttest.Must(t, err)
	adopttest.WantEqual(t, "the value", value, c.wantValue)
}

// TestExport_DatabaseInUse ensures that a file which main.cf names again keeps exactly those edits in effect that Postfix obeys.
func TestExport_DatabaseInUse(t *testing.T) {
	t.Parallel()
	agent := adopttest.Agent(t)
	const fourKeys = "a 1\nb 1\nc 1\nk 1\n"
	for name, test := range map[string]inUseCase{
		"added": {
			editedFile: editedFile{base: "a 1\n", text: "a 1\nk 1\n", table: "a 2\n"},
			wantText:   "a 2\nk 1\n",
			wantValue:  "1",
		},
		"deleted": {
			editedFile: editedFile{base: "a 1\nk 1\n", text: "a 1\n", table: "a 2\nk 1\n"},
			wantText:   "a 2\n",
		},
		"changed in both": {
			editedFile: editedFile{base: "k 1\n", text: "k 2\n", table: "k 3\n"},
			wantText:   "k 2\n",
			wantValue:  "2",
		},
		"list changed in both": {
			editedFile: editedFile{base: "k ann\n", text: "k ann, bob\n", table: "k ann, eve\n"},
			wantText:   "# not merged: k ann, bob\nk\tann, eve, bob\n",
			wantValue:  "ann, eve, bob",
		},
		"has lost most keys": {
			editedFile: editedFile{base: "a 1\nb 1\nk 1\n", text: "a 2\nnew 1\n", table: "a 1\nb 1\nk 1\n"},
			wantText:   "# not merged: a 2\nnew 1\na\t1\nb\t1\nk\t1\n",
			wantValue:  "1",
		},
		"interrupted postmap": {
			editedFile: editedFile{base: fourKeys, built: "a 1\nb 1\n", text: fourKeys, table: fourKeys},
			wantText:   fourKeys,
			wantValue:  "1",
		},
		"text from before the migration": {
			editedFile: editedFile{base: "a 1\nk 1\n", oldText: "a 1\n", text: "a 1\n", table: "a 1\nk 1\n"},
			wantText:   "a 1\nk\t1\n",
			wantValue:  "1",
		},
		"added without postmap": {
			editedFile: editedFile{base: "a 1\n", built: "a 1\n", text: "a 1\nk 1\n", table: "a 2\n"},
			wantText:   "a 2\nk 1\n",
		},
		"changed without postmap": {
			editedFile: editedFile{base: "k 1\n", built: "k 1\n", text: "k 2\n", table: "k 1\n"},
			wantText:   "# not merged: k 2\nk\t1\n",
			wantValue:  "1",
		},
		"deleted without postmap": {
			editedFile: editedFile{base: "a 1\nk 1\n", built: "a 1\nk 1\n", text: "a 1\n", table: "a 1\nk 1\n"},
			wantText:   "a 1\nk\t1\n",
			wantValue:  "1",
		},
		"changed with postmap and again without": {
			editedFile: editedFile{base: "k 1\n", built: "k 2\n", text: "k 3\n", table: "k 1\n"},
			wantText:   "# not merged: k 3\nk\t2\n",
			wantValue:  "2",
		},
		"postmap -i and then an edit of the text": {
			editedFile: editedFile{base: "a 1\n", built: "a 1\nk 1\n", text: "a 1\nb 1\n", table: "a 1\n"},
			wantText:   "a 1\nb 1\nk\t1\n",
			wantValue:  "1",
		},
		"postmap -d": {
			editedFile: editedFile{base: "a 1\nk 1\n", built: "a 1\n", text: "a 1\nk 1\n", table: "a 1\nk 1\n"},
			wantText:   "a 1\n",
		},
		"unknown base": {
			editedFile: editedFile{built: "a 1\nk 1\n", text: "a 1\nb 1\n", table: "a 1\n"},
			wantText:   "a 1\n# not merged: b 1\nk\t1\n",
			wantValue:  "1",
		},
	} {
		t.Run(name, func(t *testing.T) {
			postfix := adopttest.NewPostfix(t)
			test.isInUse = true
			p := test.planRevert(t, agent, postfix)

			test.check(t, p, exportTwice(t, p, agent, postfix), postfix)
		})
	}
}

// TestFindUnmergedLines_AliasSpelling ensures that the blank which postalias(1) adds after a comma is no edit.
func TestFindUnmergedLines_AliasSpelling(t *testing.T) {
	t.Parallel()
	stored := tableOf(map[string]string{"k": "ann, bob"})
	file := fileVersions{isAliases: true, text: stored, version: stored, base: tableOf(nil)}
	lines := findUnmergedLines(file, tableOf(map[string]string{"k": "ann,bob"}))
	adopttest.WantEqual(t, "the number of comments", len(lines.commentedOut), 0)
}

// TestExport_TemporaryEntryOverEdit ensures that a temporary entry does not replace an address which only the file in use has.
func TestExport_TemporaryEntryOverEdit(t *testing.T) {
	t.Parallel()
	agent := adopttest.Agent(t)
	postfix := adopttest.NewPostfix(t)
	file := editedFile{base: "a 1\n", text: "a 1\nk@x.test own@y.test\n", table: "a 1\n", isInUse: true}
	p := file.planRevert(t, agent, postfix)
	adopttest.Must(t, agent.PutWithDetails(t.Context(), "t", []byte("k@x.test"), []byte("eve@y.test"), api.EntryDetails{Expires: "1d"}, true))

	adopttest.WantEqual(t, "the text", exportTwice(t, p, agent, postfix), file.text)
}

// TestExport_WatchedDatabase ensures that the text of a watched database keeps the lines which await postmap, and that they still do.
func TestExport_WatchedDatabase(t *testing.T) {
	t.Parallel()
	agent := adopttest.Agent(t)
	for name, test := range map[string]inUseCase{
		"added without postmap": {
			editedFile: editedFile{base: "a 1\n", built: "a 1\n", text: "a 1\nk 1\n", table: "a 1\n"},
			wantText:   "a 1\nk 1\n",
		},
		"imported and then changed without postmap": {
			editedFile: editedFile{base: "k 1\n", built: "k 2\n", text: "k 3\n", table: "k 2\n"},
			wantText:   "# not merged: k 3\nk\t2\n",
			wantValue:  "2",
		},
		"imported and then changed in the cluster": {
			editedFile: editedFile{base: "k 1\n", built: "k 2\n", text: "k 2\n", table: "k 3\n"},
			wantText:   "k 3\n",
			wantValue:  "3",
		},
	} {
		t.Run(name, func(t *testing.T) {
			postfix := adopttest.NewPostfix(t)
			p := test.planRevert(t, agent, postfix)
			database := p.Tables[0].Name.String()
			p.Observed.Files[p.Observed.Agent.AdoptFile] = []byte("watch_file = t=" + database + "\n")
			imported, err := adoptedfile.ReadEntries(api.AdoptedFile{Path: postfix.Write("imported", test.built), Type: dict.TypeHash})
			adopttest.Must(t, err)
			digestPath := storeOf(p).ImportedDigestPath("t")
			adopttest.Must(t, os.WriteFile(digestPath, []byte(imported.Digest().String()), 0o600))

			test.check(t, p, exportTwice(t, p, agent, postfix), postfix)
		})
	}
}
