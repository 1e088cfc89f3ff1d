package importer

// These tests migrate a real hash table, and then run adopt several times. A real agent has the raft table. The test stands in for the
// agent's tracker, and behaves like one that may not search the file's directory: it keeps the records, and never reports an edit.

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"postraft/ops/host/fsutil"

	"golang.org/x/sys/unix"

	"postraft/cluster/clustertest"
	"postraft/dict/base/testkit"
	"postraft/ops/adopt/adopted"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/migration"
	"postraft/ops/agent"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/opstest"
	"postraft/ops/server"
	"postraft/ops/server/apiv1"
	"postraft/ops/service"
	"postraft/ops/source/sourcesync"
)

// A hiddenFile is the text from which the raft table "t" was migrated.
type hiddenFile struct {
	t        *testing.T
	postfix  *adopttest.Postfix
	agent    *client.Client
	plan     *plan.Plan
	original adoptedfile.Original
	records  int // how many the agent has got
	reviews  int // how many the runs have passed on
}

// Record implements recorder.
func (h *hiddenFile) Record(_ context.Context, files []api.AdoptedFile) (map[string]string, error) {
	h.original.AdoptedFile = files[0]
	h.records++
	return map[string]string{}, nil
}

// A recorder takes the records that adopt sends to the agent.
type recorder interface {
	Record(ctx context.Context, files []api.AdoptedFile) (map[string]string, error)
}

// A recordingTracker is an adopted.Tracker of which only Record may be called.
type recordingTracker struct {
	adopted.Tracker
	recorder recorder
}

func (r recordingTracker) Record(ctx context.Context, files []api.AdoptedFile) (map[string]string, error) {
	return r.recorder.Record(ctx, files)
}

// startAgent returns a client of a new agent that passes its records on. Any advisers replace those of the features.
func startAgent(t *testing.T, records recorder, advisers ...service.NewAdviser) *client.Client {
	node := clustertest.New(t, 1).Nodes[0].Node
	serviceConfig := service.Config{Node: node, Sources: sourcesync.New(sourcesync.Config{})}
	config := agent.NewServerConfig(serviceConfig, nil)
	if len(advisers) > 0 {
		serviceConfig.Advisers = advisers
		config.Service = service.New(serviceConfig)
	}
	config.SocketPath = filepath.Join(opstest.ShortDir(t), "s")
	config.Endpoints = []apiv1.Endpoints{adopted.Reporter{Tracker: recordingTracker{recorder: records}}.Endpoints()}
	listening, err := server.Listen(config)
	adopttest.Must(t, err)
	var serving sync.WaitGroup
	serving.Go(func() { listening.Serve() })
	t.Cleanup(func() {
		listening.Shutdown(context.Background())
		serving.Wait()
	})
	return client.New(config.SocketPath, testkit.LongPatience)
}

// migrateHiddenFile migrates a table whose database and text have the given lines.
func migrateHiddenFile(t *testing.T, database, text string) *hiddenFile {
	h := &hiddenFile{t: t, postfix: adopttest.NewPostfix(t)}
	h.agent = startAgent(t, h)
	name := "hash:" + h.postfix.Write("t", database)
	h.postfix.Postmap(name)
	h.postfix.Write("t", text)

	h.plan = mustPlan(t, plan.Options{}, "config_directory = "+h.postfix.Dir, "virtual_alias_maps = "+name)
	adopttest.Must(t, h.plan.Load(t.Context(), h.postfix.Run))
	adopttest.Must(t, Compare(t.Context(), h.plan, h.agent))
	adopttest.Must(t, Import(t.Context(), h.plan, h.agent))
	adopttest.AddAgent(t, h.plan.Observed, "t")
	h.original.AdoptedFile = saveOriginal(adoptedfile.Store(h.plan.Observed.Agent.DataDir), h.plan.Tables[0])
	h.original.IndexedAs = name
	return h
}

// adopt runs adopt, and checks the raft table and the lines of the plan and its warnings.
func (h *hiddenFile) adopt(options plan.Options, wantTable string, wantLines ...string) {
	h.t.Helper()
	adopttest.TrackOriginals(h.t, h.plan.Observed, h.original)
	h.plan.Options = options
	edits := &OriginalEdits{postfix: h.postfix.Run, agent: h.agent, store: adoptedfile.Store(h.plan.Observed.Agent.DataDir)}
	adopttest.Must(h.t, edits.findFileEdits(h.t.Context(), h.plan, migration.ParseRecord([]byte(usesTable))))
	adopttest.Must(h.t, edits.Commit(h.t.Context(), Progress{OnStep: func(string) {}, OnReview: func(api.Review) { h.reviews++ }}))
	adopttest.WantEqual(h.t, "the table", entriesOf(h.t, h.agent, "t"), wantTable)
	adopttest.WantLines(h.t, "the plan", slices.Concat(edits.Descriptions, edits.Warnings), wantLines...)
}

// TestCommit_AfterForgottenPostmap ensures that the records of a migration and of a partial merge both leave the dormant edit to a repair.
func TestCommit_AfterForgottenPostmap(t *testing.T) {
	t.Parallel()
	h := migrateHiddenFile(t, "ann 1\ndesk new\n", "ann 1\ndesk old\n")
	h.adopt(plan.Options{}, "ann=1 desk=new")
	h.adopt(plan.Options{Repair: true}, "ann=1 desk=new")

	h.postfix.Write("t", "ann 2\ndesk old\n")
	h.adopt(plan.Options{}, "ann=2 desk=new", "1 changed", `"ann"`, `not carried over: "desk"`)
	h.adopt(plan.Options{}, "ann=2 desk=new", `not carried over: "desk"`)
	h.adopt(plan.Options{Repair: true}, "ann=2 desk=old", "1 changed", `"desk"`, "held back")
	h.adopt(plan.Options{}, "ann=2 desk=old")
}

// TestCommit_MistakenPostmap ensures that an unattended run after postmap sends no record, which would end the agent's warning, and that
// nothing is left to repair once the right database is back.
func TestCommit_MistakenPostmap(t *testing.T) {
	t.Parallel()
	h := migrateHiddenFile(t, "ann 1\ndesk new\n", "ann 1\ndesk old\n")
	database, err := os.ReadFile(h.original.Path + ".db")
	adopttest.Must(t, err)
	h.postfix.Postmap(h.original.IndexedAs)
	h.adopt(plan.Options{}, "ann=1 desk=new", `not carried over: "desk"`)
	adopttest.WantEqual(t, "the number of records", h.records, 0)

	adopttest.Must(t, os.WriteFile(h.original.Path+".db", database, 0o644))
	h.adopt(plan.Options{Repair: true}, "ann=1 desk=new")
}

// TestCommit_Conflict ensures that a conflict is only a warning, which every run repeats until a repair has shown it.
func TestCommit_Conflict(t *testing.T) {
	t.Parallel()
	h := migrateHiddenFile(t, "ann 1\npayroll 1\n", "ann 1\npayroll 1\n")
	fill(t, h.agent, "t", "ann", "1", "payroll", "2")
	h.postfix.Write("t", "ann 1\n")
	const (
		open   = "are NOT carried over"
		values = `but "2" in the raft table t, changed on n1 at `
	)
	for range 2 {
		h.adopt(plan.Options{}, "ann=1 payroll=2", open, values)
		adopttest.WantEqual(t, "the agent is to keep warning", h.original.IsPartlyMerged, true)
	}
	h.adopt(plan.Options{Repair: true}, "ann=1 payroll=2", "0 added, 0 changed, 0 deleted", "are discarded", values)
	adopttest.WantEqual(t, "the agent is to keep warning", h.original.IsPartlyMerged, false)
	h.adopt(plan.Options{}, "ann=1 payroll=2")
}

// TestCommit_RepeatedByHand ensures that an edit of a hidden text is not merged if the table has got it by hand, and has been changed
// back since. An edit that repeats an earlier state of the table is merged.
func TestCommit_RepeatedByHand(t *testing.T) {
	t.Parallel()
	h := migrateHiddenFile(t, "ann 1\nbob 1\ndesk 1\nshop 1\n", "ann 1\nbob 1\ndesk 1\nshop 1\n")
	put := func(key, value string) {
		adopttest.Must(t, h.agent.Put(t.Context(), "t", []byte(key), []byte(value), true))
	}
	remove := func(key string) {
		_, err := h.agent.Delete(t.Context(), "t", []byte(key), true)
		adopttest.Must(t, err)
	}
	put("shop", "2")
	put("shop", "1")

	// The clock of the file system advances in steps.
	changed := time.Now()
	testkit.Eventually(t, "the text is newer than the table", func() error {
		var stat unix.Stat_t
		err := unix.Stat(h.postfix.Write("t", "bob 1\ndesk 2\nintern 1\nshop 2\n"), &stat)
		if err == nil && time.Unix(stat.Ctim.Unix()).Before(changed) {
			return errors.New("it is older")
		}
		return err
	})
	remove("ann")
	put("ann", "1")
	put("desk", "2")
	put("desk", "1")
	put("intern", "1")
	remove("intern")

	h.adopt(plan.Options{}, "ann=1 bob=1 desk=1 shop=2", "0 added, 1 changed, 0 deleted", `"shop"`)
	h.adopt(plan.Options{Repair: true}, "ann=1 bob=1 desk=1 shop=2")
}

// TestCommit_ReplacedText ensures that a key which a stub may not change is reported with that reason, and not as a conflict.
func TestCommit_ReplacedText(t *testing.T) {
	t.Parallel()
	h := migrateHiddenFile(t, "ann 1\nbob 1\nroot 1\n", "ann 1\nbob 1\nroot 1\n")
	h.postfix.Write("t", "root 2\n")
	h.adopt(plan.Options{}, "ann=1 bob=1 root=1", `can only add entries, and these are NOT deleted or changed: "ann", "bob", "root"`)
	h.adopt(plan.Options{Repair: true}, "ann=1 bob=1 root=1")
}

// TestFindOriginalEdits_HiddenFile ensures that a file which the agent cannot see is left alone if it is no longer an unread original.
func TestFindOriginalEdits_HiddenFile(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*hiddenFile){
		"retired":  func(h *hiddenFile) { h.original.IsRetired = true },
		"missing":  func(h *hiddenFile) { adopttest.Must(h.t, os.Remove(h.original.Path)) },
		"no table": func(h *hiddenFile) { h.plan.Observed.Agent.Status.Tables = nil },
		"watched": func(h *hiddenFile) {
			h.plan.Observed.Files[h.plan.Observed.Agent.AdoptFile] = []byte("watch_file = t=" + h.original.Path + "\n")
		},
	} {
		t.Run(name, func(t *testing.T) {
			h := migrateHiddenFile(t, "ann 1\n", "ann 1\n")
			h.postfix.Write("t", "ann 2\n")
			change(h)
			h.adopt(plan.Options{Repair: true}, "ann=1")
		})
	}
}

// TestCommit_Review ensures that the caller gets what the agent says about a merge.
func TestCommit_Review(t *testing.T) {
	t.Parallel()
	h := migrateHiddenFile(t, "ann 1\n", "ann 1\n")
	h.postfix.Write("t", "ann 2\n")
	h.adopt(plan.Options{}, "ann=2", "1 changed", `"ann"`)
	adopttest.WantEqual(t, "the number of reviews", h.reviews, 1)
}

// TestCommit_EmptiedText ensures that only a repair tells the agent to end its warning about a text without entries, and that no repair
// is advised for a hidden file, whose warning it would not end.
func TestCommit_EmptiedText(t *testing.T) {
	t.Parallel()
	h := migrateHiddenFile(t, "ann 1\n", "ann 1\n")
	h.postfix.Write("t", "# unused\n")
	h.adopt(plan.Options{}, "ann=1", "to end this warning, rename the file")

	h.original.Stat = fsutil.Stat{Size: 1} // The agent can see the file now.
	h.original.IsEdited = true
	for _, options := range []plan.Options{{}, {Repair: true}} {
		h.adopt(options, "ann=1", `the raft table keeps "ann"`)
		adopttest.WantEqual(t, "the agent is told", h.original.IsEmptied, options.Repair)
	}
}

// TestCommit_UnknownSeenVersion ensures that a hidden text of which nothing was saved is merged only once postmap has been run.
func TestCommit_UnknownSeenVersion(t *testing.T) {
	t.Parallel()
	h := migrateHiddenFile(t, "desk new\n", "desk old\n")
	h.original.TextDigest = ""
	h.adopt(plan.Options{}, "desk=new", "rebuild the database")
	h.postfix.Postmap(h.original.IndexedAs)
	h.adopt(plan.Options{}, "desk=old", "1 changed", `"desk"`)
}
