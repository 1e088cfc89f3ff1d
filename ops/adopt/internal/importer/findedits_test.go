package importer

// These tests edit a file that the raft table "t" has replaced, and check what a later run of adopt merges into the table. They use a real
// agent for the table, but write the agent's knowledge of the file by hand, as an adoptedfile.Original:
//
//	IsEdited     the agent has noticed a change of the file
//	IndexedAs    postmap builds a database from the file, such as hash:/etc/postfix/virtual
//	Digest       identifies the entries that were migrated, which come from the database
//	TextDigest   identifies the entries that the text had at the migration

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/fsm/packed"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
	"postraft/ops/host/fsutil"
	"postraft/ops/opstest"
)

// usesTable is the migration record of a Postfix instance in which the raft table "t" has replaced hash:/v.
const usesTable = "virtual_alias_maps hash:/v=t\nmigrated\n"

// TestFindOriginalEdits ensures that an edit is carried over only for the tables of this run, and never with --keep or from an empty file.
func TestFindOriginalEdits(t *testing.T) {
	t.Parallel()
	agent := adopttest.Agent(t)
	fill(t, agent, "t", "ann", "1")
	for name, test := range map[string]struct {
		record  string
		text    string
		options plan.Options
		want    []string // a part of each line of the plan and its warnings
	}{
		"edited":              {record: usesTable, text: "bob 2\n", want: []string{"1 added, 0 changed, 0 deleted", `"bob"`, "is unknown"}},
		"emptied":             {record: usesTable, want: []string{"has no entries"}},
		"--keep":              {record: usesTable, text: "bob 2\n", options: plan.Options{Keep: true}, want: []string{"--keep does not carry"}},
		"of another instance": {text: "bob 2\n"},
		"--repair": {text: "ann 2\n", options: plan.Options{Repair: true}, want: []string{
			"0 added, 0 changed, 0 deleted", "is unknown", "are discarded", `"ann" is (hidden)`,
		}},
	} {
		file := api.AdoptedFile{Table: "t", Path: filepath.Join(t.TempDir(), "v"), Type: dict.TypeHash}
		opstest.WriteOldFile(t, file.Path, test.text, 0o644)
		p := mustPlan(t, test.options)
		adopttest.AddAgent(t, p.Observed)
		if name == "emptied" {
			saved := adoptedfile.MergeState{Base: parseEntries(t, "ann 1")}
			adopttest.Must(t, adoptedfile.Store(p.Observed.Agent.DataDir).Save("t", saved))
			file = saved.Describe(file)
		}
		adopttest.TrackOriginals(t, p.Observed, adoptedfile.Original{AdoptedFile: file, IsEdited: true}, adoptedfile.Original{AdoptedFile: file, Stat: fsutil.Stat{Size: 1}})
		edits, err := FindOriginalEdits(t.Context(), p, migration.ParseRecord([]byte(test.record)), agent)
		adopttest.Must(t, err)
		adopttest.WantLines(t, name, slices.Concat(edits.Descriptions, edits.Warnings), test.want...)
	}
}

// TestFindOriginalEdits_PrivateText ensures that a text which the agent cannot read, and which may only have been touched, is not merged.
func TestFindOriginalEdits_PrivateText(t *testing.T) {
	const text = "bob 2\n"
	path := filepath.Join(t.TempDir(), "v")
	opstest.WriteOldFile(t, path, text, 0o600)
	original := adoptedfile.Original{
		AdoptedFile: api.AdoptedFile{Table: "t", Path: path, Type: dict.TypeHash},
		IsEdited:    true,
		IndexedAs:   "hash:" + path,
	}
	original.Size = int64(len(text))
	p := mustPlan(t, plan.Options{Repair: true})
	adopttest.AddAgent(t, p.Observed)
	adopttest.TrackOriginals(t, p.Observed, original)

	agent := adopttest.ScriptedAgent(t, func(string) any { return map[string]string{} })
	edits, err := FindOriginalEdits(t.Context(), p, migration.ParseRecord(nil), agent)
	adopttest.Must(t, err)
	adopttest.WantLines(t, "the edits", edits.Descriptions) // No line is wanted.
	adopttest.WantLines(t, "the warnings", edits.Warnings, "rebuild the database from it")
}

// parseEntries returns the entries of a text such as "ann 1\n".
func parseEntries(t *testing.T, text string) *packed.Table {
	entries, err := packed.Build(opstest.Pairs(strings.Fields(text)...))
	adopttest.Must(t, err)
	return entries
}

// TestCommit_OldDifference covers a text that disagreed with its database at the migration, on "desk" and "shop". Only --repair may apply
// the disagreement, but any run must merge a line that was added later. Each change of the table must be reported, for its undo.
func TestCommit_OldDifference(t *testing.T) {
	t.Parallel()
	const (
		database = "ann 1\nbob 1\ndesk new\nshop 1\n"
		oldText  = "ann 1\nbob 1\ndesk old\n"
		newLine  = "press 1\n"
		migrated = "ann=1 bob=1 desk=new shop=1"
	)
	for name, test := range map[string]struct {
		text             string
		options          plan.Options
		isOldTextUnsaved bool
		wantTable        string
		wantWarnings     []string
	}{
		"unchanged": {
			text:         oldText,
			wantTable:    migrated,
			wantWarnings: []string{`not carried over: "desk", "shop"`},
		},
		"edited": {
			text:         oldText + newLine,
			wantTable:    "ann=1 bob=1 desk=new press=1 shop=1",
			wantWarnings: []string{`not carried over: "desk", "shop"`},
		},
		"edited, without a seen version": {
			text:             oldText + newLine,
			isOldTextUnsaved: true,
			wantTable:        migrated,
			wantWarnings:     []string{`not carried over: "desk", "press", "shop"`},
		},
		"an alias deleted, without a seen version": {
			text:             "ann 1\ndesk old\n" + newLine,
			isOldTextUnsaved: true,
			wantTable:        migrated,
			wantWarnings:     []string{`not carried over: "bob", "desk", "press", "shop"`},
		},
		"the old difference edited again, without a seen version": {
			text:             "ann 2\nbob 1\ndesk other\n",
			isOldTextUnsaved: true,
			wantTable:        migrated,
			wantWarnings:     []string{`not carried over: "ann", "desk", "shop"`},
		},
		"unchanged, without a seen version": {
			text:             oldText,
			isOldTextUnsaved: true,
			wantTable:        migrated,
			wantWarnings:     []string{`not carried over: "desk", "shop"`},
		},
		"edited, without a seen version, with --repair": {
			text:             oldText + newLine,
			isOldTextUnsaved: true,
			options:          plan.Options{Repair: true},
			wantTable:        "ann=1 bob=1 desk=old press=1",
		},
		"unchanged, with --repair": {
			text:      oldText,
			options:   plan.Options{Repair: true},
			wantTable: "ann=1 bob=1 desk=old",
		},
		"edited, with --repair": {
			text:      oldText + newLine,
			options:   plan.Options{Repair: true},
			wantTable: "ann=1 bob=1 desk=old press=1",
		},
		"emptied, with --repair": {
			options:      plan.Options{Repair: true},
			wantTable:    migrated,
			wantWarnings: []string{`"shop"; to remove an entry`},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			agent := adopttest.Agent(t)
			fill(t, agent, "t", strings.Fields(database)...)
			p := mustPlan(t, test.options)
			adopttest.AddAgent(t, p.Observed)
			store := adoptedfile.Store(p.Observed.Agent.DataDir)
			adopttest.Must(t, store.SaveVersion("t", parseEntries(t, database).All()))
			if !test.isOldTextUnsaved {
				adopttest.Must(t, store.SaveVersion("t", parseEntries(t, oldText).All()))
			}
			file := api.AdoptedFile{
				Table:          "t",
				Path:           filepath.Join(t.TempDir(), "v"),
				Type:           dict.TypeHash,
				Digest:         parseEntries(t, database).Digest().String(),
				TextDigest:     parseEntries(t, oldText).Digest().String(),
				IsPartlyMerged: true, // adopt warns only if this is set, or if postmap has rebuilt the database.
			}
			opstest.WriteOldFile(t, file.Path, test.text, 0o644)
			adopttest.TrackOriginals(t, p.Observed, adoptedfile.Original{AdoptedFile: file, IsEdited: true})

			edits, err := FindOriginalEdits(t.Context(), p, migration.ParseRecord([]byte(usesTable)), agent)
			adopttest.Must(t, err)
			wasReported := false
			adopttest.Must(t, edits.Commit(t.Context(), Progress{
				OnStep:  func(string) {},
				OnMerge: func(Merge) { wasReported = true },
			}))

			adopttest.WantEqual(t, "the table", entriesOf(t, agent, "t"), test.wantTable)
			adopttest.WantEqual(t, "a merge was reported", wasReported, test.wantTable != migrated)
			adopttest.WantLines(t, "the warnings", edits.Warnings, test.wantWarnings...)
		})
	}
}

// TestFindOriginalEdits_Watch ensures that --watch merges a dormant edit that only adds entries, and no other.
func TestFindOriginalEdits_Watch(t *testing.T) {
	t.Parallel()
	const database = "ann 1\nbob 1\nshop 1\n"
	agent := adopttest.Agent(t)
	fill(t, agent, "t", strings.Fields(database)...)
	const (
		textWithAddition = "ann 1\nbob 1\nforgotten 1\nshop 1\n"
		textWithDeletion = "ann 1\nbob 1\nforgotten 1\n"
	)
	for _, test := range []struct {
		text    string
		watched []string
		want    []string // a part of each line of the plan and its warnings
	}{
		{text: textWithAddition, watched: []string{"t"}, want: []string{"1 added, 0 changed, 0 deleted", `"forgotten"`, "held back"}},
		{text: textWithAddition, want: []string{`not carried over: "forgotten"`}},
		{text: textWithDeletion, watched: []string{"t"}, want: []string{`not carried over: "forgotten", "shop"`}},
	} {
		p := mustPlan(t, plan.Options{})
		p.NewlyWatchedTables = test.watched
		adopttest.AddAgent(t, p.Observed)
		adopttest.Must(t, adoptedfile.Store(p.Observed.Agent.DataDir).SaveVersion("t", parseEntries(t, database).All()))
		file := api.AdoptedFile{
			Table:          "t",
			Path:           filepath.Join(t.TempDir(), "v"),
			Type:           dict.TypeHash,
			Digest:         parseEntries(t, database).Digest().String(),
			TextDigest:     parseEntries(t, test.text).Digest().String(),
			IsPartlyMerged: true,
		}
		opstest.WriteOldFile(t, file.Path, test.text, 0o644)
		adopttest.TrackOriginals(t, p.Observed, adoptedfile.Original{AdoptedFile: file, IsEdited: true})

		edits, err := FindOriginalEdits(t.Context(), p, migration.ParseRecord([]byte(usesTable)), agent)
		adopttest.Must(t, err)
		adopttest.WantLines(t, test.text, slices.Concat(edits.Descriptions, edits.Warnings), test.want...)
	}
}

// TestCommit_UnreadableText covers an agent that may not read the text. The run must save the entries of the text for it.
func TestCommit_UnreadableText(t *testing.T) {
	const text = "relay secret\n"
	path := filepath.Join(t.TempDir(), "passwords")
	opstest.WriteOldFile(t, path, text, 0o600)
	info, err := os.Stat(path)
	adopttest.Must(t, err)
	original := adoptedfile.Original{
		AdoptedFile: api.AdoptedFile{Table: "t", Path: path, Type: dict.TypeHash, Digest: "of the database"},
		IndexedAs:   "hash:" + path,
	}
	original.Size = info.Size()
	original.Modified = info.ModTime().UnixNano()
	p := mustPlan(t, plan.Options{Repair: true})
	adopttest.AddAgent(t, p.Observed)
	adopttest.TrackOriginals(t, p.Observed, original)

	var recorded []api.AdoptedFile
	agent := adopttest.ScriptedAgentWithBodies(t, func(_ string, body []byte) any {
		adopttest.Must(t, json.Unmarshal(body, &recorded))
		return map[string]string{}
	})
	edits, err := FindOriginalEdits(t.Context(), p, migration.ParseRecord(nil), agent)
	adopttest.Must(t, err)
	adopttest.Must(t, edits.Commit(t.Context(), Progress{}))

	original.TextDigest = parseEntries(t, text).Digest().String()
	if !slices.Equal(recorded, []api.AdoptedFile{original.AdoptedFile}) {
		t.Errorf("the agent has recorded %+v", recorded)
	}
	if adoptedfile.Store(p.Observed.Agent.DataDir).MergeState(original).PreviousFile == nil {
		t.Error("the seen version was not saved")
	}
}
