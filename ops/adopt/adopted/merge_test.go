package adopted

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/board"
	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
	"postraft/ops/check/review"
	"postraft/ops/opstest"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/relays/site"
	"postraft/ops/service"
	"postraft/ops/service/auth"
	"postraft/ops/source/sourcesync"
	"postraft/ops/tables"
)

// A mergingRelay is a monitoredRelay whose table "virtual" is in a real cluster. Its file is a text table.
type mergingRelay struct {
	*monitoredRelay
	node     tables.Node
	cluster  Cluster
	log      *opstest.Log
	watchers []cluster.WatchedFile // of other relays
	fileTime time.Time             // of the last edit
}

// newMergingRelay returns a relay that has just migrated a file of the type texthash or cidr.
func newMergingRelay(t *testing.T, fileType, text string) *mergingRelay {
	node := opstest.NewNode(t, nil)
	r := &mergingRelay{
		monitoredRelay: newMonitoredRelay(t, board.Open(node.Node, "", slog.New(slog.DiscardHandler))),
		node:           node,
		log:            &opstest.Log{},
		fileTime:       time.Now().Add(-time.Hour),
	}
	r.config.Logger = slog.New(slog.NewTextHandler(r.log, nil))
	relays := site.New(site.Config{Node: node.Node, Postfix: r.config.Postfix})
	r.cluster.Reviewer = review.New(review.Config{Node: node, Site: relays, Postfix: r.config.Postfix, Logger: r.config.Logger})
	r.cluster.Service = service.New(service.Config{
		Node:         node.Node,
		Sources:      sourcesync.New(sourcesync.Config{}),
		Relays:       relays,
		Advisers:     []service.NewAdviser{r.cluster.Reviewer.Advise},
		WatchedFiles: func() []cluster.WatchedFile { return r.watchers },
	})
	replacement := replacedVirtual
	replacement.Original = fileType + ":$config_directory/virtual"
	r.writeRecord(migration.Record{State: migration.Migrated, Replacements: []migration.Replacement{replacement}})
	r.edit(text)

	file := api.AdoptedFile{Table: "virtual", Path: filepath.Join(r.dir, "virtual"), Type: strings.TrimPrefix(fileType, "text")}
	entries, err := adoptedfile.ReadEntries(file)
	if err != nil {
		t.Fatal(err)
	}
	opstest.Execute(t, node, &tables.ImportTable{Table: "virtual", Options: tables.ImportOptions{Type: file.Type}, Entries: entries.All()})
	r.config.Store = adoptedfile.Store(t.TempDir())
	r.config.Table = func(name string) *fsm.Table {
		table, _ := node.FSM().State().Table(name)
		return table
	}
	r.restart()
	file.Digest = entries.Digest().String()
	file.TextDigest = file.Digest
	if _, err := r.Record(t.Context(), []api.AdoptedFile{file}); err != nil {
		t.Fatal(err)
	}
	return r
}

func (r *mergingRelay) restart() {
	r.Monitor = Open(r.config)
	r.originals.CheckWriters = func(...string) error { return nil } // The test need not run as root.
	r.Attach(r.cluster)
}

// edit writes the file with a later time than before, and lets the monitor notice that.
func (r *mergingRelay) edit(text string) {
	r.write("virtual", text)
	r.fileTime = r.fileTime.Add(time.Second)
	if err := os.Chtimes(filepath.Join(r.dir, "virtual"), r.fileTime, r.fileTime); err != nil {
		r.t.Fatal(err)
	}
	r.edits.poll(time.Now())
}

// mergeAfter runs the round of merges that would be due after some time.
func (r *mergingRelay) mergeAfter(wait time.Duration) {
	r.mergeDue(r.t.Context(), func() time.Time { return time.Now().Add(wait) })
}

// merge lets the file settle, and then sends a request of "postraft merge".
func (r *mergingRelay) merge(request api.MergeRequest) api.FileMerge {
	r.t.Helper()
	r.edits.poll(time.Now())
	r.edits.files["virtual"].settlesAt = time.Now()
	r.mergeAfter(0)
	reports, err := r.Merge(r.t.Context(), request)
	if err != nil {
		r.t.Fatal(err)
	}
	return reports[0]
}

// wantWarning ensures that the status has one warning, with all these parts. Without parts, it must have none.
func (r *mergingRelay) wantWarning(when string, parts ...string) {
	r.t.Helper()
	warnings := r.Warnings()
	if len(warnings) != min(len(parts), 1) {
		r.t.Fatalf("%s: the warnings are %v", when, warnings)
	}
	for _, part := range parts {
		if !strings.Contains(warnings[0].String(), part) {
			r.t.Errorf("%s: the warning lacks %q: %s", when, part, warnings[0])
		}
	}
}

// replaceTable gives the table the entries of a text, as another relay or an operator would.
func (r *mergingRelay) replaceTable(text string, way fsm.Way) {
	r.write("other", text)
	file := api.AdoptedFile{Path: filepath.Join(r.dir, "other"), Type: r.config.Table("virtual").Type}
	entries, err := adoptedfile.ReadEntries(file)
	if err != nil {
		r.t.Fatal(err)
	}
	options := tables.ImportOptions{Type: file.Type, Way: way}
	opstest.Execute(r.t, r.node, &tables.ImportTable{Table: "virtual", Options: options, Entries: entries.All()})
}

func (r *mergingRelay) undoLastChange() {
	undo := tables.UndoChange{Index: r.config.Table("virtual").Version}
	if _, err := r.cluster.Service.Session(auth.Operator()).Undo(r.t.Context(), undo, service.WriteOptions{}); err != nil {
		r.t.Fatal(err)
	}
}

// wantTable ensures that the table has the entries of a text.
func (r *mergingRelay) wantTable(when, want string) {
	r.t.Helper()
	table := r.config.Table("virtual")
	var got string
	for key, value := range table.Permanent().All() {
		if !dict.IsPattern(table.Type) {
			got += string(key) + " "
		}
		got += string(value) + "\n"
	}
	if got != want {
		r.t.Errorf("%s: the table is %q, want %q", when, got, want)
	}
}

func (r *mergingRelay) wantStale(when string, want bool) {
	r.t.Helper()
	if got := len(r.EditedTables()) > 0; got != want {
		r.t.Errorf("%s: the table is stale: %t, want %t", when, got, want)
	}
}

// TestMonitor_MergesEdit ensures that the table is stale from an edit until its merge, without a gap at a restart, and that the history
// names the file.
func TestMonitor_MergesEdit(t *testing.T) {
	r := newMergingRelay(t, "texthash", "a 1\n")
	r.wantStale("after the migration", false)
	r.restart()
	r.wantStale("after a start without edits", false)

	r.edit("a 1\nb 2\n")
	r.wantStale("after the edit", true)
	r.restart()
	r.wantStale("after a restart", true)
	r.wantNextCheck(reported{})
	r.mergeAfter(-time.Hour)
	r.wantTable("before the file has settled", "a 1\n")

	r.mergeAfter(textSettleTime)
	r.wantTable("after the merge", "a 1\nb 2\n")
	r.wantStale("after the merge", false)
	r.wantNextCheck(reported{})
	changes, err := r.node.Changes(tables.Filter{Limit: 1}, func(string) bool { return true })
	if err != nil {
		t.Fatal(err)
	}
	if path, _ := changes[0].EditedFile(); path != filepath.Join(r.dir, "virtual") || changes[0].Way != fsm.WayMerge || string(changes[0].Key) != "b" {
		t.Errorf("the history has %+v", changes[0].Record)
	}
}

// TestMonitor_OriginalWithOwnVariable ensures that edits are merged if main.cf has named the file through a variable of the site. The
// migration leaves such a variable unused, so that postconf(1) omits it, and the operator may delete it.
func TestMonitor_OriginalWithOwnVariable(t *testing.T) {
	for name, test := range map[string]struct{ original, variables string }{
		"type":      {original: "${kind}:$config_directory/virtual", variables: "kind = texthash\n"},
		"directory": {original: "texthash:$tables/virtual", variables: "tables = $config_directory\n"},
		"nested":    {original: "${prefix}virtual", variables: "kind = texthash\nprefix = ${kind}:$config_directory/\n"},
		"deleted":   {original: "${kind}:$tables/virtual"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newMergingRelay(t, "texthash", "a 1\n")
			replacement := replacedVirtual
			replacement.Original = test.original
			r.writeRecord(migration.Record{State: migration.Migrated, Replacements: []migration.Replacement{replacement}})
			r.write("main.cf", migratedMainCF+test.variables)
			r.restart()
			r.wantNextCheck(reported{})

			r.edit("a 1\nb 2\n")
			r.mergeAfter(textSettleTime)
			r.wantTable("after the edit", "a 1\nb 2\n")
		})
	}
}

// TestMonitor_RefusedEdit ensures that a version which a limit refuses is held with its keys, keeps the table stale also after a restart,
// and is merged once the obstacle is gone.
func TestMonitor_RefusedEdit(t *testing.T) {
	r := newMergingRelay(t, "texthash", "a 1\nb 1\n")
	settings := r.config.Settings()
	settings.MaxChange = 10
	r.config.Settings = func() Settings { return settings }

	r.edit("a 1\nb 2\nsecret-key 1\n")
	r.mergeAfter(textSettleTime)
	r.wantTable("after the refusal", "a 1\nb 1\n")
	r.wantStale("after the refusal", true)
	r.wantWarning("after the refusal", "is held", `add "secret-key", and change "b"`, "postraft merge --force")
	if impact := r.Warnings()[0].Impact; impact != api.ImpactNewDeferred || strings.Contains(r.log.String(), "secret-key") {
		t.Errorf("the impact is %q, and the log has: %s", impact, r.log)
	}
	r.restart()
	r.wantStale("after a restart", true)
	r.mergeAfter(textSettleTime)

	settings.MaxChange = 0
	r.mergeAfter(2*textSettleTime + maxRetryInterval)
	r.wantTable("after the retry", "a 1\nb 2\nsecret-key 1\n")
	r.wantStale("after the retry", false)
	r.wantNextCheck(reported{})
}

// TestMonitor_Decisions ensures that a held version is forced or discarded only on request, and only if it is the one that was reviewed.
func TestMonitor_Decisions(t *testing.T) {
	r := newMergingRelay(t, "texthash", "a 1\nb 1\nc 1\n")
	r.edit("a 1\n")
	held := r.merge(api.MergeRequest{Files: []string{filepath.Join(r.dir, "virtual")}}).Held
	if !held.NeedsDecision() || held.Reason != api.HeldLostMost {
		t.Fatalf("the hold is %+v", held)
	}
	r.wantStale("without a new key", false)
	r.merge(api.MergeRequest{Action: api.MergeRepair, IfVersions: map[string]string{"virtual": "another"}})
	r.wantTable("after the repair of another version", "a 1\nb 1\nc 1\n")

	report := r.merge(api.MergeRequest{Action: api.MergeRepair, IfVersions: map[string]string{"virtual": held.Digest}})
	r.wantTable("after the repair", "a 1\n")
	if report.Held != nil || report.Outcome != api.MergeRepair || report.Last.DeletedCount != 2 || report.Last.Index != r.tableVersion("virtual") {
		t.Errorf("the report is %+v with %+v", report, report.Last)
	}

	r.edit("")
	r.merge(api.MergeRequest{})
	r.wantTable("after the deletion of the only entry", "")

	r.watchers = []cluster.WatchedFile{{Node: "n2", Table: "virtual", Path: "/srv/virtual"}}
	r.edit("d 1\n")
	r.merge(api.MergeRequest{Action: api.MergeRepair})
	r.wantWarning("with another owner", "/srv/virtual on n2", "make the same change there")
	r.wantStale("with another owner", true)
	r.merge(api.MergeRequest{Action: api.MergeDiscard})
	r.wantWarning("after the discard")
	r.wantStale("after the discard", false)
	r.edit("d 1\ne 1\n")
	r.merge(api.MergeRequest{Action: api.MergeForce})
	r.wantTable("after the force", "e 1\n")

	if _, err := r.Merge(t.Context(), api.MergeRequest{Files: []string{"/etc/other"}}); !api.HasKind(err, api.Usage) {
		t.Errorf("for an unknown file, the error is %v", err)
	}
}

// TestMonitor_LateDeployment ensures that an edit is left out only if a deployment has made it, and that the status then names the key
// until a person has seen it.
func TestMonitor_LateDeployment(t *testing.T) {
	const (
		first  = "192.0.2.1 OK\n"
		second = first + "192.0.2.2 OK\n"
	)
	for _, fileType := range []string{"texthash", "cidr"} {
		r := newMergingRelay(t, fileType, first)
		r.replaceTable(second, fsm.WayCommand)
		r.undoLastChange()
		r.edit(second)
		r.merge(api.MergeRequest{})
		r.wantTable(fileType+", after a put and its undo", second)
		r.undoLastChange()
		if last := r.merge(api.MergeRequest{}).Last; len(last.ChangedSince) != 1 {
			t.Errorf("%s: an undone merge is reported as %+v", fileType, last)
		}
		r.undoLastChange()
		r.edit(first)
		r.merge(api.MergeRequest{})

		r.replaceTable(second, fsm.WayImport)
		r.undoLastChange()
		r.edit(second)
		r.merge(api.MergeRequest{})
		r.wantTable(fileType+", after an import and its undo", first)
		r.wantWarning(fileType+", before it is shown", "has left out 1 key", "virtual 192.0.2.2 OK")
		if shown := r.merge(api.MergeRequest{IsShown: true}); len(shown.LeftOut.Keys) != 1 {
			t.Errorf("%s: the report is %+v", fileType, shown)
		}
		r.wantWarning(fileType + ", after it was shown")
	}
}

// TestMonitor_EditThatBounces ensures that the status reports a mistyped recipient until it exists.
func TestMonitor_EditThatBounces(t *testing.T) {
	const staff = "frank@example.com frank@example.net\n"
	r := newMergingRelay(t, "texthash", staff)
	r.write("master.cf", hosttest.SiteMasterCF+"proxywrite unix - - n - 1 postraft_proxymap\n")
	r.check()
	r.edit(staff + "payroll@example.com frnak@example.com\n")
	if report := r.merge(api.MergeRequest{}); len(report.Last.Problems) != 1 {
		t.Fatalf("the merge is %+v", report.Last)
	}
	r.recheckBounces(t.Context())
	r.check()
	r.wantWarning("after the edit", "makes mail bounce", "frnak@example.com")

	r.replaceTable(staff+"frnak@example.com frank@example.net\npayroll@example.com frnak@example.com\n", fsm.WayCommand)
	r.bounceChecks["virtual"] = bounceCheck{isConfirmed: true} // This ends the pause after the first check.
	r.recheckBounces(t.Context())
	r.check()
	r.wantWarning("after the correction")
}

// TestCheckNoLoop ensures that only a loop on another relay holds a version.
func TestCheckNoLoop(t *testing.T) {
	loop := api.Problem{Kind: api.InvalidNextHop, IsLoop: true}
	malformed := api.Problem{Kind: api.InvalidNextHop}
	if err := checkNoLoop(api.Problems{loop.OnNodes("mx1"), malformed.OnNodes("mx2")}, "mx1"); err != nil {
		t.Errorf("held, because %v", err)
	}
	if err := checkNoLoop(api.Problems{loop.OnNodes("mx2")}, "mx1"); err == nil {
		t.Error("a detour through mx2 is not held")
	}
}
