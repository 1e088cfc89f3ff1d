package importer

// These tests script the agent's reports on the file from which the raft table "t" was migrated. They check what a run of adopt shows,
// and what it asks the agent to do.

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"postraft/dict"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/opstest/hosttest"
)

// usesTable is the record of a Postfix instance in which the raft table "t" has replaced hash:/v.
const usesTable = "virtual_alias_maps hash:/v=t\nmigrated\n"

// An editedRelay has a file that somebody has edited since its migration.
type editedRelay struct {
	t        *testing.T
	plan     *plan.Plan
	record   string
	original adoptedfile.Original
	agent    *client.Client

	report   api.FileMerge // what the agent says about the file
	refuses  bool          // the version stays held after any action
	fails    bool          // the agent cannot report
	requests []api.MergeRequest
	merges   []Merge
	notices  []string
}

func newEditedRelay(t *testing.T, options plan.Options) *editedRelay {
	r := &editedRelay{t: t, plan: mustPlan(t, plan.Options{}), record: usesTable}
	r.plan.Options = options
	adopttest.AddAgent(t, r.plan.Observed, "t")
	r.plan.Observed.Agent.RunDir = api.DefaultRunDir
	r.plan.Observed.Agent.Status.Name = "mx1"
	r.plan.Observed.Agent.Status.Leader = "mx1"

	r.original.AdoptedFile = api.AdoptedFile{Table: "t", Path: filepath.Join(t.TempDir(), "v"), Type: dict.TypeHash}
	hosttest.WriteOldFile(t, r.original.Path, "ann 1\n", 0o644)
	changes := api.KeyChanges{Deleted: []string{"bob", "eve"}, DeletedCount: 2}
	held := &api.HeldVersion{Reason: api.HeldLostMost, Cause: "it is small", Digest: "first", KeyChanges: changes}
	r.report = api.FileMerge{File: "/v", Table: "t", Held: held}
	r.agent = adopttest.ScriptedAgentWithBodies(t, r.reply)
	return r
}

func (r *editedRelay) reply(path string, body []byte) any {
	if path != "POST adopted/merge" {
		return map[string]string{}
	}
	if r.fails {
		return adopttest.Refusal{Kind: api.Retry}
	}
	var request api.MergeRequest
	if err := json.Unmarshal(body, &request); err != nil {
		r.t.Error(err)
	}
	r.requests = append(r.requests, request)
	report := r.report
	if request.Action != api.NoDecision && !r.refuses && request.IfVersions["t"] == report.Held.Digest {
		report.Last = &api.LastMerge{Index: 7, KeyChanges: report.Held.KeyChanges, Warnings: []string{"take care"}}
		report.Held = nil
		report.Outcome = request.Action
	}
	return []api.FileMerge{report}
}

func (r *editedRelay) find() (*OriginalEdits, error) {
	adopttest.TrackOriginals(r.t, r.plan.Observed, r.original)
	return FindOriginalEdits(r.t.Context(), r.plan, migration.ParseRecord([]byte(r.record)), r.agent)
}

func (r *editedRelay) mustFind() *OriginalEdits {
	edits, err := r.find()
	adopttest.Must(r.t, err)
	return edits
}

func (r *editedRelay) commit(edits *OriginalEdits) error {
	return edits.Commit(r.t.Context(), Progress{
		OnStep:   func(string) {},
		OnMerge:  func(merge Merge) { r.merges = append(r.merges, merge) },
		OnReview: func(review api.Review) { r.notices = append(r.notices, review.Notices...) },
	})
}

// actions returns the actions that the agent was asked for. It fails the test if a request has claimed that a person sees its reply.
func (r *editedRelay) actions() []api.MergeAction {
	var actions []api.MergeAction
	for _, request := range r.requests {
		adopttest.WantEqual(r.t, "IsShown", request.IsShown, false)
		if request.Action != api.NoDecision {
			actions = append(actions, request.Action)
		}
	}
	return actions
}

// TestCommit_HeldVersion ensures that only a repair without --keep merges a held version, and that every other run warns of it.
func TestCommit_HeldVersion(t *testing.T) {
	t.Parallel()
	planned := []string{"/v to the raft table t: 0 added, 0 changed, 2 deleted", "because it is small", `deleted: "bob", "eve"`}
	warned := []string{`held, because it is small (deleted: "bob", "eve"); if the file is right, run: postraft merge --force /v; ` +
		"if the table is right, run: postraft merge --discard /v"}
	repair := plan.Options{Repair: true}
	for name, test := range map[string]struct {
		options     plan.Options
		prepare     func(r *editedRelay)
		wantLines   []string
		wantActions []api.MergeAction
	}{
		"repeated":        {wantLines: warned},
		"--only":          {options: plan.Options{Only: []string{"t"}}, wantLines: warned},
		"--repair --keep": {options: plan.Options{Repair: true, Keep: true}, wantLines: warned},
		"--repair":        {options: repair, wantLines: planned, wantActions: []api.MergeAction{api.MergeRepair}},
		"--repair --only": {
			options:     plan.Options{Repair: true, Only: []string{"t"}},
			wantLines:   planned,
			wantActions: []api.MergeAction{api.MergeForce},
		},
		"another owner": {
			options:   plan.Options{Repair: true, Only: []string{"t"}},
			prepare:   func(r *editedRelay) { r.report.Held.Reason = api.HeldOtherOwner },
			wantLines: warned,
		},
		"watched elsewhere": {
			options:   repair,
			prepare:   func(r *editedRelay) { r.plan.Observed.Agent.Watchers = map[string][]string{"t": {"mx2"}} },
			wantLines: warned,
		},
		"unknown entries": {
			options:   repair,
			prepare:   func(r *editedRelay) { r.report.Held = &api.HeldVersion{Cause: "line 3 is bad", Remedy: "correct it"} },
			wantLines: []string{"because line 3 is bad; correct it; to check it again, run: postraft merge /v"},
		},
	} {
		r := newEditedRelay(t, test.options)
		if test.prepare != nil {
			test.prepare(r)
		}
		edits := r.mustFind()
		adopttest.WantLines(t, name, slices.Concat(edits.Descriptions, edits.Warnings), test.wantLines...)
		adopttest.WantList(t, name+": the actions of the plan", r.actions(), nil)
		adopttest.Must(t, r.commit(edits))
		adopttest.WantList(t, name, r.actions(), test.wantActions)
		adopttest.WantEqual(t, name+": merges", len(r.merges), len(test.wantActions))
	}
}

// TestCommit_ReportsMerge ensures that the caller gets the keys, the index and the warnings of a merge.
func TestCommit_ReportsMerge(t *testing.T) {
	t.Parallel()
	r := newEditedRelay(t, plan.Options{Repair: true})
	adopttest.Must(t, r.commit(r.mustFind()))
	adopttest.WantEqual(t, "the index", r.merges[0].Index, 7)
	adopttest.WantList(t, "the keys", r.merges[0].Deleted, []string{"bob", "eve"})
	adopttest.WantList(t, "the warnings", r.notices, []string{"take care"})
}

// TestCommit_VersionSincePlan ensures that a repair merges no version that the confirmed plan has not shown.
func TestCommit_VersionSincePlan(t *testing.T) {
	t.Parallel()
	r := newEditedRelay(t, plan.Options{Repair: true})
	confirmed := r.mustFind()
	r.report.Held.Digest = "second"
	edits := r.mustFind()
	edits.LimitMergesTo(confirmed)
	adopttest.WantError(t, "the repair", r.commit(edits), "/v has changed since the plan was made")
	adopttest.WantEqual(t, "merges", len(r.merges), 0)
}

// TestCommit_StillHeld ensures that a repair fails if the agent refuses a version, and reports no earlier merge as its own.
func TestCommit_StillHeld(t *testing.T) {
	t.Parallel()
	r := newEditedRelay(t, plan.Options{Repair: true})
	r.refuses = true
	r.report.Last = &api.LastMerge{Index: 3}
	adopttest.WantError(t, "the repair", r.commit(r.mustFind()), "postraft merge --force /v")
	adopttest.WantEqual(t, "merges", len(r.merges), 0)
}

// TestFindOriginalEdits_OtherWarnings ensures that a run names left-out keys and a forgotten postmap, and all keys only with --verbose.
func TestFindOriginalEdits_OtherWarnings(t *testing.T) {
	t.Parallel()
	for isVerbose, wantKeys := range map[bool]string{false: `"k9", and 3 more; for`, true: `"k11", and 1 more; for`} {
		r := newEditedRelay(t, plan.Options{Repair: true, Keep: true, Verbose: isVerbose})
		r.report.Held = nil
		r.report.LeftOut.Unlisted = 1
		for i := range 12 {
			r.report.LeftOut.Keys = append(r.report.LeftOut.Keys, api.LeftOutKey{Key: fmt.Sprint("k", i)})
		}
		r.report.Unbuilt = &api.UnbuiltText{KeyChanges: api.KeyChanges{Added: []string{"joe"}, AddedCount: 1}, Command: "postmap hash:/v"}
		edits := r.mustFind()
		adopttest.WantLines(t, "the warnings", edits.Warnings, wantKeys,
			`(added: "joe"); to merge them, run "postmap hash:/v", and then: postraft merge /v`)
		adopttest.WantLines(t, "the plan", edits.Descriptions)
	}
}

// TestFindOriginalEdits_Scope ensures that a run asks only for its own files that may have edits, and works if the agent cannot report.
func TestFindOriginalEdits_Scope(t *testing.T) {
	t.Parallel()
	untouch := func(r *editedRelay) {
		files, err := r.original.Locate()
		adopttest.Must(t, err)
		r.original.BaseStamp = files.VersionStamp
	}
	for name, test := range map[string]struct {
		prepare      func(r *editedRelay)
		wantWarnings []string
	}{
		"untouched":        {prepare: untouch},
		"missing":          {prepare: func(r *editedRelay) { r.original.Path += ".gone" }},
		"retired":          {prepare: func(r *editedRelay) { r.original.IsRetired = true }},
		"another instance": {prepare: func(r *editedRelay) { r.record = "migrated\n" }},
		"dropped":          {prepare: func(r *editedRelay) { r.plan.Observed.Agent.Status.Tables = nil }},
		"watched here":     {prepare: func(r *editedRelay) { r.plan.Observed.Agent.Watchers = map[string][]string{"t": {"mx1"}} }},
		"no leader":        {prepare: func(r *editedRelay) { r.plan.Observed.Agent.Status.Leader = "" }, wantWarnings: []string{"no leader"}},
		"failure":          {prepare: func(r *editedRelay) { r.fails = true }, wantWarnings: []string{"were not checked"}},
		"untouched, with left-out keys": {
			prepare: func(r *editedRelay) {
				untouch(r)
				r.original.Report.LeftOut.Keys = []api.LeftOutKey{{Key: "ann"}}
				r.report = api.FileMerge{File: "/v", Table: "t", LeftOut: r.original.Report.LeftOut}
			},
			wantWarnings: []string{`has left out 1 key: "ann"`},
		},
	} {
		r := newEditedRelay(t, plan.Options{})
		test.prepare(r)
		adopttest.WantLines(t, name, r.mustFind().Warnings, test.wantWarnings...)
	}
}

// TestIsUntouched_EditedText ensures that the agent is asked about a text that has changed without its indexed file.
func TestIsUntouched_EditedText(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "v")
	hosttest.WriteOldFile(t, path, "ann 1\n", 0o644)
	hosttest.WriteOldFile(t, path+".db", "", 0o644)
	original := adoptedfile.Original{AdoptedFile: api.AdoptedFile{Table: "t", Path: path, IndexedAs: "hash:" + path}}
	files, err := original.Locate()
	adopttest.Must(t, err)
	original.Stat = files.TextStamp.Stat
	original.BaseStamp = files.VersionStamp
	adopttest.WantEqual(t, "before the edit", isUntouched(original), true)
	hosttest.WriteOldFile(t, path, "ann 1\nbob 2\n", 0o644)
	adopttest.WantEqual(t, "after the edit", isUntouched(original), false)
}

// TestFindOriginalEdits_WatchHeldVersion ensures that --watch does not hand a table back to a file whose version is held, unless the
// operator has chosen the file.
func TestFindOriginalEdits_WatchHeldVersion(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		options   plan.Options
		wantError string
	}{
		"alone":     {wantError: "postraft merge --discard /v"},
		"--repair":  {options: plan.Options{Repair: true}, wantError: "postraft merge --discard /v"},
		"--keep":    {options: plan.Options{Keep: true}},
		"--replace": {options: plan.Options{Replace: true}},
	} {
		r := newEditedRelay(t, test.options)
		r.plan.NewlyWatchedTables = []string{"t"}
		_, err := r.find()
		adopttest.WantError(t, name, err, test.wantError)
	}
}
