package importer

// These tests plan the merges of edited files, may then change a table as a colleague would, and commit the plan.

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/opstest"
	"postraft/ops/service"
	"postraft/ops/tables"
)

// An editedRelay has a real agent, and files from which its raft tables were migrated.
type editedRelay struct {
	t         *testing.T
	agent     *client.Client
	plan      *plan.Plan
	originals []adoptedfile.Original

	merges  []Merge  // those of the last commit
	notices []string // likewise, including the problems
}

func newEditedRelay(t *testing.T, advisers ...service.NewAdviser) *editedRelay {
	r := &editedRelay{t: t, plan: mustPlan(t, plan.Options{})}
	r.agent = startAgent(t, r, advisers...)
	adopttest.AddAgent(t, r.plan.Observed)
	return r
}

// Record implements recorder.
func (r *editedRelay) Record(_ context.Context, files []api.AdoptedFile) (map[string]string, error) {
	for _, file := range files {
		i := slices.IndexFunc(r.originals, func(o adoptedfile.Original) bool { return o.Table == file.Table })
		r.originals[i].AdoptedFile = file
	}
	return map[string]string{}, nil
}

// addTable migrates a table with the first text, and then writes the second text into its file.
func (r *editedRelay) addTable(name, tableType, migrated, edited string) {
	file := api.AdoptedFile{Table: name, Path: filepath.Join(r.t.TempDir(), name), Type: tableType}
	opstest.WriteOldFile(r.t, file.Path, migrated, 0o644)
	entries, err := adoptedfile.ReadEntries(file)
	adopttest.Must(r.t, err)
	r.replaceTable(name, tableType, entries)
	saved := adoptedfile.MergeState{Base: entries, PreviousFile: entries}
	adopttest.Must(r.t, adoptedfile.Store(r.plan.Observed.Agent.DataDir).Save(name, saved))
	r.originals = append(r.originals, adoptedfile.Original{AdoptedFile: saved.Describe(file), IsEdited: true})
	opstest.WriteOldFile(r.t, file.Path, edited, 0o644)
}

func (r *editedRelay) replaceTable(name, tableType string, entries *packed.Table) {
	_, err := r.agent.Import(r.t.Context(), name, tables.ImportOptions{Type: tableType, Force: true}, entries.All())
	adopttest.Must(r.t, err)
}

// addUse tells the plan that Postfix uses a raft table, and returns that use.
func (r *editedRelay) addUse(name string) *plan.Use {
	use := &plan.Use{}
	r.plan.Tables = append(r.plan.Tables, &plan.Table{MigratedTo: name, Uses: []*plan.Use{use}})
	return use
}

func (r *editedRelay) put(table, key, value string) {
	adopttest.Must(r.t, r.agent.Put(r.t.Context(), table, []byte(key), []byte(value), true))
}

// find plans a run.
func (r *editedRelay) find(options plan.Options) *OriginalEdits {
	adopttest.TrackOriginals(r.t, r.plan.Observed, r.originals...)
	r.plan.Options = options
	record := "migrated\n"
	for _, original := range r.originals {
		record += fmt.Sprintf("virtual_alias_maps hash:/%s=%[1]s\n", original.Table)
	}
	edits, err := FindOriginalEdits(r.t.Context(), r.plan, migration.ParseRecord([]byte(record)), r.agent)
	adopttest.Must(r.t, err)
	return edits
}

func (r *editedRelay) commit(edits *OriginalEdits) error {
	r.merges = nil
	r.notices = nil
	return edits.Commit(r.t.Context(), Progress{
		OnStep:  func(string) {},
		OnMerge: func(merge Merge) { r.merges = append(r.merges, merge) },
		OnReview: func(review api.Review) {
			r.notices = append(r.notices, review.Notices...)
			for _, problem := range review.Problems {
				r.notices = append(r.notices, problem.Message)
			}
		},
	})
}

// run plans and commits a run, and checks the lines of its plan and its warnings.
func (r *editedRelay) run(options plan.Options, wantLines ...string) {
	r.t.Helper()
	edits := r.find(options)
	adopttest.WantLines(r.t, "the plan", slices.Concat(edits.Descriptions, edits.Warnings), wantLines...)
	adopttest.Must(r.t, r.commit(edits))
}

func (r *editedRelay) wantTable(name, want string) {
	r.t.Helper()
	adopttest.WantEqual(r.t, "table "+name, entriesOf(r.t, r.agent, name), want)
}

// TestCommit_PutSincePlan ensures that a merge keeps what was written after the plan, and reports the keys that it has really changed.
func TestCommit_PutSincePlan(t *testing.T) {
	t.Parallel()
	r := newEditedRelay(t)
	r.addTable("t", dict.TypeHash, "ann 1\nbob 1\ndesk 1\n", "ann 2\ndesk 1\npress 1\nshop 1\n")
	edits := r.find(plan.Options{})
	r.put("t", "urgent", "1")
	r.put("t", "shop", "1")
	adopttest.Must(t, r.commit(edits))

	r.wantTable("t", "ann=2 desk=1 press=1 shop=1 urgent=1")
	adopttest.WantEqual(t, "the changes", fmt.Sprint(r.merges[0].Changes), "{[press] [ann] [bob]}")
	adopttest.WantLines(t, "the keys", r.merges[0].KeyLines, `added: "press"`, `changed: "ann"`, `deleted: "bob"`)
}

// TestCommit_ConflictSincePlan ensures that a repair discards no value whose conflict the confirmed plan has not shown.
func TestCommit_ConflictSincePlan(t *testing.T) {
	t.Parallel()
	for _, isPlannedAgain := range []bool{false, true} {
		r := newEditedRelay(t)
		r.addTable("t", dict.TypeHash, "ann 1\n", "ann 2\n")
		edits := r.find(plan.Options{Repair: true})
		r.put("t", "ann", "3")
		if isPlannedAgain {
			confirmed := edits
			edits = r.find(plan.Options{Repair: true})
			edits.LimitDiscardsTo(confirmed)
		}
		adopttest.Must(t, r.commit(edits))

		r.wantTable("t", "ann=3")
		adopttest.WantLines(t, "the notices", r.notices, "has just come into conflict")
		r.run(plan.Options{}, "are NOT carried over", `"ann" is`)
	}
}

// TestFindOriginalEdits_ConflictValues ensures that a conflict shows both values and the author, but no password.
func TestFindOriginalEdits_ConflictValues(t *testing.T) {
	t.Parallel()
	r := newEditedRelay(t)
	for _, name := range []string{"aliases", "logins", "unused"} {
		r.addTable(name, dict.TypeHash, "key old\n", "key of-file\n")
		r.put(name, "key", "of-table")
	}
	r.addUse("aliases")
	r.addUse("logins").HasPasswords = true

	edits := r.find(plan.Options{Repair: true, Verbose: true})
	adopttest.WantLines(t, "the warnings", edits.Warnings,
		"in conflict", `but "of-table" in the raft table aliases, changed on n1 at `,
		"in conflict", "but (hidden) in the raft table logins, changed on n1 at ",
		"in conflict", "but (hidden) in the raft table unused")
	printed := strings.Join(slices.Concat(edits.Descriptions, edits.Warnings), "\n")
	adopttest.WantEqual(t, "mentions of the file's value", strings.Count(printed, "of-file"), 1)
}

// TestFindOriginalEdits_ManyConflicts ensures that a plan names each key of a conflict once, also beyond those whose values it shows.
func TestFindOriginalEdits_ManyConflicts(t *testing.T) {
	t.Parallel()
	var keys []string
	for i := range maxDetailedConflicts + 2 {
		keys = append(keys, fmt.Sprint("key", i))
	}
	r := newEditedRelay(t)
	r.addTable("t", dict.TypeHash, strings.Join(keys, " old\n")+" old\n", strings.Join(keys, " of-file\n")+" of-file\n")
	for _, key := range keys {
		r.put("t", key, "of-table")
	}

	for _, options := range []plan.Options{{}, {Repair: true}} {
		edits := r.find(options)
		printed := strings.Join(slices.Concat(edits.Descriptions, edits.Warnings), "\n")
		for _, key := range keys {
			adopttest.WantEqual(t, "mentions of "+key, strings.Count(printed, `"`+key+`"`), 1)
		}
	}
}

// TestDescribeChange ensures that a change names its token or its user.
func TestDescribeChange(t *testing.T) {
	change := fsm.TableRecord{Record: &fsm.Record{Index: 57, Origin: fsm.Origin{Node: "mx1", Token: "desk"}}}
	adopttest.WantLines(t, "the phrase", []string{describeChange(change)}, "by desk on mx1 at ")
}

// TestCommit_RulesInConflict ensures that the conflict of a pattern table lasts until a repair, and that its other edits are merged once.
func TestCommit_RulesInConflict(t *testing.T) {
	t.Parallel()
	r := newEditedRelay(t)
	r.addTable("t", dict.TypeRegexp, "/a/ OLD\n/z/ OK\n", "/new/ OK\n/a/ FILE\n/z/ OK\n")
	r.addUse("t")
	deploy := func() {
		entries, err := packed.Build(pattern.Entries([]byte("/a/ TABLE\n/z/ OK\n")))
		adopttest.Must(t, err)
		r.replaceTable("t", dict.TypeRegexp, entries)
	}
	deploy()

	const open, values = "are NOT carried over", `but "TABLE" in the raft table t, whose last changes were made on n1 at `
	r.run(plan.Options{}, "1 added, 0 changed, 0 deleted", `added: "/new/"`, open, values)
	deploy() // This deletes the merged rule again.
	r.run(plan.Options{}, open, `"/a/" is "FILE" in `)
	r.run(plan.Options{Repair: true}, "0 added, 0 changed, 0 deleted", "are discarded", values)
	r.run(plan.Options{Repair: true})
}

// TestFindOriginalEdits_EditedNetworks ensures that the plan of a cidr table names neither comments, nor rules that were only realigned, nor
// those of a put.
func TestFindOriginalEdits_EditedNetworks(t *testing.T) {
	t.Parallel()
	r := newEditedRelay(t)
	r.addTable("t", dict.TypeCIDR,
		"10.1.0.0/16 OK\n10.2.0.0/16\tOK\n10.3.0.1   OK\n10.4.0.0/16 OK\n10.6.0.0/16   OK\n",
		"# partners\n10.1.0.0/16    OK\n10.2.0.0/16 HOLD\n10.3.0.1   OK\n10.5.0.0/16 OK\n10.6.0.0/16   OK\n")
	r.put("t", "192.0.2.1", "REJECT")
	r.put("t", "10.3.0.1", "REJECT")
	r.put("t", "10.6.0.0/16", "REJECT")
	r.run(plan.Options{}, "1 added, 1 changed, 1 deleted", `added: "10.5.0.0/16"`, `changed: "10.2.0.0/16"`, `deleted: "10.4.0.0/16"`)
}

// TestFindOriginalEdits_Verbose ensures that only --verbose lists all keys of a large edit.
func TestFindOriginalEdits_Verbose(t *testing.T) {
	t.Parallel()
	text := "ann 1\n"
	for i := range 25 {
		text += fmt.Sprintf("new%02d 1\n", i)
	}
	r := newEditedRelay(t)
	r.addTable("t", dict.TypeHash, "ann 1\n", text)
	adopttest.WantLines(t, "the short plan", r.find(plan.Options{}).Descriptions, "25 added", `"new09", and 15 more`)
	r.run(plan.Options{Verbose: true}, "25 added", `"new23", "new24"`)
	adopttest.WantLines(t, "the merge", r.merges[0].KeyLines, `"new23", "new24"`)
}

// TestCommit_DeployedTable ensures that a table which apply deploys gets an edit like any other.
func TestCommit_DeployedTable(t *testing.T) {
	t.Parallel()
	r := newEditedRelay(t)
	r.addTable("t", dict.TypeHash, "ann 1\n", "ann 1\nkim 1\n")
	r.addTable("nets", dict.TypeCIDR, "10.1.0.0/16 OK\n", "10.1.0.0/16 OK\n# Kim's office\n10.2.0.0/16 OK\n")
	deploy := func(aliases, networks string) {
		dir := fstest.MapFS{"t": {Data: []byte(aliases)}, "nets.cidr": {Data: []byte(networks)}}
		_, err := r.agent.Apply(t.Context(), dir, []string{"t", "nets.cidr"}, false)
		adopttest.Must(t, err)
	}
	deploy("ann 1\n", "10.1.0.0/16 OK\n")
	r.run(plan.Options{}, "1 added", `"kim"`, "1 added", `"10.2.0.0/16"`)
	r.wantTable("t", "ann=1 kim=1")
}

// TestCommit_DeployedTableWithoutPostmap ensures that a playbook does not publish an edit on which nobody has run postmap.
func TestCommit_DeployedTableWithoutPostmap(t *testing.T) {
	t.Parallel()
	r := newEditedRelay(t)
	r.addTable("t", dict.TypeHash, "ann 1\nbob 1\nkim 1\n", "ann 1\nkim 1\n")
	r.originals[0].IndexedAs = "hash:" + r.originals[0].Path
	_, err := r.agent.Apply(t.Context(), fstest.MapFS{"t": {Data: []byte("ann 1\nbob 1\nkim 1\n")}}, []string{"t"}, false)
	adopttest.Must(t, err)

	r.run(plan.Options{}, `nobody has run postmap on it (deleted: "bob")`)
	r.wantTable("t", "ann=1 bob=1 kim=1")
	r.run(plan.Options{Repair: true}, "1 deleted", `"bob"`)
	r.wantTable("t", "ann=1 kim=1")
}

// TestCommit_TableWatchedElsewhere ensures that no run merges an edit which the file of another relay would revert, or forgets that edit.
func TestCommit_TableWatchedElsewhere(t *testing.T) {
	t.Parallel()
	r := newEditedRelay(t)
	r.addTable("t", dict.TypeHash, "ann 1\n", "ann 1\nkim 1\n")
	r.plan.Observed.Agent.Watchers = map[string][]string{"t": {"mx7"}}
	for _, options := range []plan.Options{{}, {Repair: true}} {
		r.run(options, `mx7 watches the file of the raft table t (added: "kim")`)
		r.wantTable("t", "ann=1")
	}

	r.plan.Observed.Agent.Watchers = nil
	r.run(plan.Options{}, "1 added", `"kim"`)
	r.wantTable("t", "ann=1 kim=1")
}

// recipientCheck is an adviser that stands in for the agent's checks. It refuses an alias whose value is no key of the table "users".
type recipientCheck struct {
	problems api.Problems
}

func (c *recipientCheck) Inspect(_ context.Context, p *tables.Plan) error {
	after := map[string]*packed.Table{}
	for _, name := range []string{"aliases", "users"} {
		if table := p.Peek(name); table != nil {
			after[name] = table.Permanent()
		}
	}
	if len(after) < 2 {
		return nil
	}
	isChecked := false
	for _, table := range p.Tables {
		isChecked = isChecked || after[table.Name] != nil
		after[table.Name] = table.After().Permanent()
	}
	if !isChecked {
		return nil
	}
	for _, recipient := range after["aliases"].All() {
		if _, exists := after["users"].Get(recipient); !exists {
			c.problems = append(c.problems, api.Problem{Message: string(recipient) + " does not exist"})
		}
	}
	if len(c.problems) > 0 {
		return api.Errorf(api.BadData, "it would break mail")
	}
	return nil
}

func (c *recipientCheck) Report(_ context.Context, result *service.Result) {
	result.Review.Problems = c.problems
}

// TestCommit_Together ensures that only the combined result of several edits is checked, and that edits share a change only if they must.
func TestCommit_Together(t *testing.T) {
	t.Parallel()
	const users = "ann 1\nbob 1\neve 1\n"
	for name, test := range map[string]struct {
		aliases, users string
		wantChanges    int
		isAtFault      bool // the edit of the aliases is wrong in any order
	}{
		"a new user":     {aliases: "desk bob\nsales kim\n", users: users + "kim 1\n", wantChanges: 2},
		"a renamed user": {aliases: "desk rob\n", users: "ann 1\neve 1\nrob 1\n", wantChanges: 1},
		"a mistake":      {aliases: "desk bob\nsales tim\n", users: users + "kim 1\n", wantChanges: 1, isAtFault: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newEditedRelay(t, func(*service.Session, service.WriteOptions) service.Adviser {
				return &recipientCheck{}
			})
			r.addTable("aliases", dict.TypeHash, "desk bob\n", test.aliases)
			r.addTable("users", dict.TypeHash, users, test.users)
			err := r.commit(r.find(plan.Options{}))
			if (err != nil) != test.isAtFault {
				t.Fatalf("the commit returned %v", err)
			}

			indexes := map[uint64]bool{}
			for _, merge := range r.merges {
				indexes[merge.Index] = true
				info, err := r.agent.Table(t.Context(), merge.Table)
				adopttest.Must(t, err)
				adopttest.WantEqual(t, "the index of "+merge.Table, merge.Index, info.Version)
			}
			adopttest.WantEqual(t, "the number of changes", len(indexes), test.wantChanges)
			adopttest.WantLines(t, "the problems", r.notices)
			adopttest.WantEqual(t, "an edit is left", len(r.find(plan.Options{}).Descriptions) > 0, test.isAtFault)
		})
	}
}
