package importer

import (
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/tables"
)

// TestCompare_KeepAndWatch ensures that a replaced host publishes a file that only adds entries, and never one that would lose some.
func TestCompare_KeepAndWatch(t *testing.T) {
	t.Parallel()
	agent := adopttest.Agent(t)
	for name, test := range map[string]struct {
		tableType string
		inFile    string
		wantAdded bool
	}{
		"added":      {tableType: dict.TypeHash, inFile: "/a/ 1\n/b/ 1\n/new/ 1\n", wantAdded: true},
		"lacking":    {tableType: dict.TypeHash, inFile: "/a/ 1\n/new/ 1\n"},
		"changed":    {tableType: dict.TypeHash, inFile: "/a/ 1\n/b/ 2\n/new/ 1\n"},
		"added-rule": {tableType: "regexp", inFile: "# today\n/a/ 1\n/new/ 1\n/b/ 1\n", wantAdded: true},
		"reordered":  {tableType: "regexp", inFile: "/b/ 1\n/a/ 1\n/new/ 1\n"},
	} {
		sourceOf := func(text string) *load.Source {
			if dict.IsPattern(test.tableType) {
				return &load.Source{Type: test.tableType, All: pattern.Entries([]byte(text))}
			}
			return &load.Source{Type: test.tableType, All: opstest.Pairs(strings.Fields(text)...)}
		}
		_, err := agent.Import(t.Context(), name, tables.ImportOptions{Type: test.tableType, Force: true}, sourceOf("/a/ 1\n/b/ 1\n").All)
		adopttest.Must(t, err)

		p := mustPlan(t, plan.Options{Keep: true, Watch: []string{name}}, "virtual_alias_maps = "+test.tableType+":/"+name)
		p.Options.Apply = true
		p.Tables[0].Source = sourceOf(test.inFile)
		adopttest.Must(t, Compare(t.Context(), p, agent))
		if !test.wantAdded {
			adopttest.WantError(t, name, p.KeepWatchedInUse(), "--only "+name+" --replace")
			continue
		}
		adopttest.Must(t, p.KeepWatchedInUse())
		adopttest.WantLines(t, name, p.Tables[0].Advice, "/new/")
		adopttest.Must(t, Import(t.Context(), p, agent))
		if entries := entriesOf(t, agent, name); !strings.Contains(entries, "/new/") {
			t.Errorf("%s: the raft table has %s", name, entries)
		}
	}
}

// TestAddWatchedFiles_AfterReset ensures the same for a host that has kept its configuration, and lost only the agent's data.
func TestAddWatchedFiles_AfterReset(t *testing.T) {
	t.Parallel()
	agent := adopttest.Agent(t)
	for name, test := range map[string]struct {
		options   plan.Options
		isLost    bool
		inFile    string
		want      string
		wantError string
	}{
		"added":     {options: plan.Options{Keep: true, Watch: []string{"added"}}, inFile: "a 1\nb 1\nc 1\n", want: "a=1 b=1 c=1"},
		"lacking":   {options: plan.Options{Keep: true, Watch: []string{"lacking"}}, inFile: "a 1\n", want: "a=1 b=1", wantError: "--only lacking"},
		"replaced":  {options: plan.Options{Replace: true, Watch: []string{"replaced"}}, inFile: "c 1\n", want: "c=1"},
		"lost":      {options: plan.Options{Keep: true, Watch: []string{"lost"}}, isLost: true, inFile: "c 1\n", want: "c=1"},
		"not-named": {options: plan.Options{Keep: true}, inFile: "a 1\nb 1\nc 1\n", want: "a=1 b=1"},
	} {
		if !test.isLost {
			fill(t, agent, name, "a", "1", "b", "1")
		}
		file := api.AdoptedFile{Table: name, Path: filepath.Join(t.TempDir(), name), Type: dict.TypeHash}
		hosttest.WriteOldFile(t, file.Path, test.inFile, 0o644)
		p := mustPlan(t, test.options)
		p.Options.Apply = true
		p.Tables = []*plan.Table{{WatchedFor: name}}

		edits := newOriginalEdits(p, agent)
		adopttest.WantError(t, name, edits.AddWatchedFiles(t.Context(), p, []api.AdoptedFile{file}), test.wantError)
		adopttest.Must(t, edits.Commit(t.Context(), Progress{OnStep: func(string) {}}))
		adopttest.WantEqual(t, name, entriesOf(t, agent, name), test.want)
	}
}

// TestCompare_WatchKeptForward ensures that a file with a forward that a revert has kept can be published, and no other differing file.
func TestCompare_WatchKeptForward(t *testing.T) {
	t.Parallel()
	byRevert := load.TemporaryComment("", "2027-04-05 14:32 UTC")
	agent := adopttest.Agent(t)
	for name, test := range map[string]struct {
		inFile, comment string
		wantAccepted    bool
	}{
		"kept":     {inFile: "ann a bob eve", comment: byRevert, wantAccepted: true},
		"unmarked": {inFile: "ann a bob eve"},
		"changed":  {inFile: "ann b bob eve", comment: byRevert},
		"lacking":  {inFile: "bob eve", comment: byRevert},
	} {
		fill(t, agent, name, "ann", "a")
		adopttest.Must(t, agent.PutWithDetails(t.Context(), name, []byte("bob"), []byte("eve"), api.EntryDetails{Expires: "90d"}, false))
		p := mustPlan(t, plan.Options{Watch: []string{name}}, "virtual_alias_maps = hash:/"+name)
		p.Options.Apply = true
		p.Tables[0].Source = &load.Source{
			Type:     dict.TypeHash,
			All:      opstest.Pairs(strings.Fields(test.inFile)...),
			Comments: []dict.Annotation{{Key: []byte("bob"), Note: test.comment}},
		}
		adopttest.Must(t, Compare(t.Context(), p, agent))
		isAccepted := p.KeepWatchedInUse() == nil && Import(t.Context(), p, agent) == nil
		adopttest.WantEqual(t, name, isAccepted, test.wantAccepted)
	}
}

// TestAddWatchedFiles_Deployed ensures that the refusal for a deployed table does not suggest --keep, which would revive deleted entries.
func TestAddWatchedFiles_Deployed(t *testing.T) {
	t.Parallel()
	agent := adopttest.Agent(t)
	_, err := agent.Apply(t.Context(), fstest.MapFS{"t": {Data: []byte("ann 1\n")}}, []string{"t"}, false)
	adopttest.Must(t, err)
	p := mustPlan(t, plan.Options{})
	p.NewlyWatchedTables = []string{"t"}
	file := api.AdoptedFile{Table: "t", Path: filepath.Join(t.TempDir(), "virtual"), Type: dict.TypeHash}
	hosttest.WriteOldFile(t, file.Path, "ann 1\nbob 2\n", 0o644)
	err = newOriginalEdits(p, agent).AddWatchedFiles(t.Context(), p, []api.AdoptedFile{file})
	adopttest.WantError(t, "the refusal", err, "postraft table diff t "+file.Path)
	adopttest.WantEqual(t, "suggests --keep", strings.Contains(err.Error(), "--keep"), false)
}

// TestCommit_OverwriteWithCommand ensures that --keep does not publish the first alias to a command, unless --only names the table.
func TestCommit_OverwriteWithCommand(t *testing.T) {
	t.Parallel()
	agent := adopttest.Agent(t)
	fill(t, agent, "t", "ann", "bob")
	file := api.AdoptedFile{Table: "t", Path: filepath.Join(t.TempDir(), "aliases"), Type: dict.TypeAliases}
	hosttest.WriteOldFile(t, file.Path, "ann: bob\nlist: |/bin/list\n", 0o644)
	var merges []Merge
	run := func(options plan.Options, wantLines ...string) error {
		p := mustPlan(t, plan.Options{})
		p.Options = options
		p.NewlyWatchedTables = []string{"t"}
		edits := newOriginalEdits(p, agent)
		adopttest.Must(t, edits.AddWatchedFiles(t.Context(), p, []api.AdoptedFile{file}))
		adopttest.WantLines(t, "the plan", edits.Descriptions, wantLines...)
		return edits.Commit(t.Context(), Progress{OnStep: func(string) {}, OnMerge: func(merge Merge) { merges = append(merges, merge) }})
	}

	adopttest.WantError(t, "without --only", run(plan.Options{Keep: true}, "is NOT carried over"), "--only t")
	adopttest.WantEqual(t, "the table", entriesOf(t, agent, "t"), "ann=bob")

	adopttest.Must(t, run(plan.Options{Keep: true, Only: []string{"t"}}, "1 added", `added: "list"`, "each of these"))
	adopttest.WantList(t, "the reported keys", merges[0].Added, []string{"list"})
}
