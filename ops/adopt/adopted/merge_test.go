package adopted

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"postraft/cluster/board"
	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/service"
	"postraft/ops/service/auth"
	"postraft/ops/source/sourcesync"
	"postraft/ops/tables"
)

// A mergingRelay is a monitoredRelay whose table "virtual" is in a real cluster. Its file is a text table.
type mergingRelay struct {
	*monitoredRelay
	node     tables.Node
	service  *service.Service
	fileTime time.Time // of the last edit
}

// newMergingRelay returns a relay that has just migrated a file of the type texthash or cidr.
func newMergingRelay(t *testing.T, fileType, text string) *mergingRelay {
	node := opstest.NewNode(t, nil)
	r := &mergingRelay{
		monitoredRelay: newMonitoredRelay(t, board.Open(node.Node, "", slog.New(slog.DiscardHandler))),
		node:           node,
		service:        service.New(service.Config{Node: node.Node, Sources: sourcesync.New(sourcesync.Config{})}),
		fileTime:       time.Now().Add(-time.Hour),
	}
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
	r.edits = newEditQueue(r.originals.MayMerge)
	r.updateQueueLocked(r.config.Settings())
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
	r.mergeDue(r.t.Context(), r.service, func() time.Time { return time.Now().Add(wait) })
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
	if _, err := r.service.Session(auth.Operator()).Undo(r.t.Context(), undo, service.WriteOptions{}); err != nil {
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

// TestMonitor_RefusedEdit ensures that an edit which a guard refuses only warns, and is merged once the obstacle is gone.
func TestMonitor_RefusedEdit(t *testing.T) {
	r := newMergingRelay(t, "texthash", "a 1\nb 1\n")
	settings := r.config.Settings()
	settings.MaxChange = 10
	r.config.Settings = func() Settings { return settings }

	r.edit("a 1\nb 2\n")
	r.mergeAfter(textSettleTime)
	r.wantTable("after the refusal", "a 1\nb 1\n")
	r.wantStale("after the refusal", false)
	if warnings := r.Warnings(); len(warnings) != 1 || !strings.Contains(warnings[0].Cause, "the agent does not merge it, because") {
		t.Errorf("the warnings are %#v", warnings)
	}

	settings.MaxChange = 0
	r.mergeAfter(2 * (textSettleTime + retryInterval))
	r.wantTable("after the retry", "a 1\nb 2\n")
	r.wantNextCheck(reported{})
}

// TestMonitor_UndoneEdit ensures that an undone edit stays undone even if the agent has died before it saved its merge base, and that the
// next edit of the same key is merged.
func TestMonitor_UndoneEdit(t *testing.T) {
	const (
		first  = "192.0.2.1 OK\n192.0.2.2 OK\n"
		second = "192.0.2.1 HOLD\n192.0.2.2 OK\n192.0.2.3 OK\n"
		third  = "192.0.2.1 REJECT\n192.0.2.2 OK\n192.0.2.3 OK\n"
	)
	for _, fileType := range []string{"texthash", "cidr"} {
		for _, losesState := range []bool{false, true} {
			r := newMergingRelay(t, fileType, first)
			earlierStore := t.TempDir()
			if err := os.CopyFS(earlierStore, os.DirFS(string(r.config.Store))); err != nil {
				t.Fatal(err)
			}
			r.edit(second)
			r.mergeAfter(textSettleTime)
			r.wantTable(fileType+", after the edit", second)
			r.undoLastChange()

			if losesState {
				r.config.Store = adoptedfile.Store(earlierStore)
			}
			r.restart()
			r.mergeAfter(textSettleTime)
			r.wantTable(fileType+", after the undo", first)
			r.wantNextCheck(reported{})

			r.edit(third)
			r.mergeAfter(textSettleTime)
			r.wantTable(fileType+", after the next edit", "192.0.2.1 REJECT\n192.0.2.2 OK\n")
			r.wantNextCheck(reported{})
		}
	}
}

// TestMonitor_EditThatTheTableHasHad ensures that an edit whose value the table has had and lost is left out in silence only if it can be
// the late copy of a deployment. Otherwise it may be a new edit, whose mail would bounce unnoticed.
func TestMonitor_EditThatTheTableHasHad(t *testing.T) {
	const (
		first  = "192.0.2.1 OK\n"
		second = first + "192.0.2.2 OK\n"
		third  = second + "192.0.2.3 OK\n"
	)
	for name, test := range map[string]struct {
		way         fsm.Way // in which the table has got the value
		age         time.Duration
		wantWarning bool
	}{
		"merged a moment ago": {way: fsm.WayMerge, age: time.Minute},
		"merged last week":    {way: fsm.WayMerge, age: 7 * 24 * time.Hour, wantWarning: true},
		"put a moment ago":    {way: fsm.WayCommand, age: time.Minute, wantWarning: true},
	} {
		for _, fileType := range []string{"texthash", "cidr"} {
			t.Run(name+", "+fileType, func(t *testing.T) {
				r := newMergingRelay(t, fileType, first)
				r.replaceTable(second, test.way)
				r.undoLastChange()

				r.edit(second)
				r.mergeAfter(test.age)
				r.wantTable("after the edit", first)
				if warnings := r.Warnings(); (len(warnings) > 0) != test.wantWarning {
					t.Errorf("the warnings are %#v", warnings)
				}

				r.edit(third)
				r.mergeAfter(2 * test.age)
				r.wantTable("after the edit of another key", first+"192.0.2.3 OK\n")
				if warnings := r.Warnings(); (len(warnings) > 0) != test.wantWarning {
					t.Errorf("after the edit of another key, the warnings are %#v", warnings)
				}
			})
		}
	}
}

// TestMonitor_EditOfWatchedTable ensures that nobody is advised to merge an edit which the file of another relay would revert.
func TestMonitor_EditOfWatchedTable(t *testing.T) {
	r := newMonitoredRelay(t, newBoard(t))
	r.config.WatchedElsewhere = func(table string) string { return "/srv/" + table + " on n2" }
	r.write("virtual", originalEntries+"added 2\n")
	r.checkAfterMerge()
	warning := r.Warnings()[0]
	const want = "into the watched file /srv/virtual on n2"
	if !strings.Contains(warning.Advice, want) || !strings.Contains(warning.Edit.FirstStep, want) || warning.Edit.NeedsCommand {
		t.Errorf("the warning is %#v", warning)
	}
}
