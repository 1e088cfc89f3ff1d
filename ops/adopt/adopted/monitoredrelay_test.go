package adopted

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"postraft/cluster/board"
	"postraft/cluster/clustertest"
	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/postfix/catalog"
	"postraft/ops/relays/mta"
	"postraft/ops/relays/site"
	"postraft/ops/source/dbsettings"
)

// The files of a monitoredRelay, before and after its migration.
const (
	originalEntries  = "a 1\n"
	originalMainCF   = "virtual_alias_domains = example.com\nvirtual_alias_maps = texthash:$config_directory/virtual\n"
	migratedMainCF   = "virtual_alias_domains = example.com\nvirtual_alias_maps = proxy:raft:virtual\n"
	originalMasterCF = "proxymap unix - - n - - proxymap\nproxywrite unix - - n - 1 proxymap\n"
	migratedMasterCF = "proxymap unix - - n - 1 postraft_proxymap\nproxywrite unix - - n - 1 postraft_proxymap\n"
)

// replacedVirtual is how the record describes the change from originalMainCF to migratedMainCF.
var replacedVirtual = migration.Replacement{Parameter: "virtual_alias_maps", Original: "texthash:$config_directory/virtual", RaftTable: "virtual"}

// A monitoredRelay is a Postfix instance on the node n1, with one migrated table. Its peer n2 uses that table too.
type monitoredRelay struct {
	*Monitor
	t   *testing.T
	dir string // the configuration directory

	failedEdits []dbsettings.Failure
	watched     []string // see Settings
}

// aliasUsage is a site that uses every table in virtual_alias_maps.
type aliasUsage struct{ catalog.Usage }

func (aliasUsage) Uses(string) []catalog.Use {
	return []catalog.Use{{Parameter: "virtual_alias_maps"}}
}

// newBoard starts the node n1, and returns the board on which a monitor posts its findings. Relays can use it one after another.
func newBoard(t *testing.T) *board.Board {
	return board.Open(clustertest.New(t, 1).Nodes[0].Node, "", slog.New(slog.DiscardHandler))
}

// newMonitoredRelay returns a migrated relay that its monitor has checked once. Whatever the test does to it, the monitor must end with
// stable warnings and a saved state.
func newMonitoredRelay(t *testing.T, posts *board.Board) *monitoredRelay {
	r := &monitoredRelay{t: t, dir: t.TempDir()}
	t.Setenv("MAIL_CONFIG", t.TempDir()) // This hides the system's own Postfix.
	r.write("main.cf", migratedMainCF)
	r.write("master.cf", migratedMasterCF)
	r.write("virtual", originalEntries)
	r.writeRecord(migration.Record{State: migration.Migrated, Replacements: []migration.Replacement{replacedVirtual}})

	host := &mta.Host{}
	host.Configure(mta.Settings{ConfigDir: r.dir})
	peer := &site.Member{Setup: setupOf("", "virtual_alias_domains=example.com; virtual_alias_maps=proxy:raft:virtual")}
	peer.Name = "n2"
	r.Monitor = Open(Config{
		Store:   adoptedfile.Store(t.TempDir()),
		RunDir:  r.dir,
		Postfix: host,
		Board:   posts,
		Logger:  slog.New(slog.DiscardHandler),
		Table:   func(string) *fsm.Table { return fsm.DraftTable(pairs("a=1"), dict.TypeHash, dict.Settings{}) },
		Settings: func() Settings {
			return Settings{Watched: r.watched, Manages: func(api.AdoptedFile) bool { return false }}
		},
		Peers: func() []*site.Member { return []*site.Member{peer} },

		FailedEdits: func() []dbsettings.Failure { return r.failedEdits },
		Unwatched:   func() []string { return nil },
		Usage:       func(context.Context) catalog.Usage { return aliasUsage{} },
	})
	r.check()
	t.Cleanup(func() {
		r.wantStableWarnings()
		r.wantSavedInstances()
	})
	return r
}

func (r *monitoredRelay) write(name, text string) {
	hosttest.WriteOldFile(r.t, filepath.Join(r.dir, name), text, 0o644)
}

func (r *monitoredRelay) writeRecord(record migration.Record) {
	r.write(migration.RecordFile, string(record.Bytes()))
}

func (r *monitoredRelay) remove(name string) {
	if err := os.Remove(filepath.Join(r.dir, name)); err != nil {
		r.t.Fatal(err)
	}
}

// check runs one check. It calls Record without files, which unlike Check rereads the configuration at once and returns its error.
func (r *monitoredRelay) check() {
	ctx := context.Background() // The context of the test ends before the last check.
	if _, err := r.Record(ctx, nil); err != nil {
		r.t.Fatal(err)
	}
}

// reported has the messages of one check, with DIR for the configuration directory.
type reported struct {
	problems []string
	remarks  []string
}

// wantNextCheck runs one check, which must report exactly these messages.
func (r *monitoredRelay) wantNextCheck(want reported) {
	r.t.Helper()
	r.check()
	review := r.Review()
	got := reported{problems: r.messagesOf(review.Problems), remarks: r.messagesOf(review.Remarks)}
	if !reflect.DeepEqual(got, want) {
		r.t.Errorf("the check:\n got %+v\nwant %+v", got, want)
	}
}

func (r *monitoredRelay) messagesOf(problems []api.Problem) []string {
	var messages []string
	for _, problem := range problems {
		messages = append(messages, strings.ReplaceAll(problem.Message, r.dir, "DIR"))
	}
	return messages
}

// wantStableWarnings ensures that a further check changes no warning, not even the time since which it applies.
func (r *monitoredRelay) wantStableWarnings() {
	before := r.Warnings()
	r.check()
	if after := r.Warnings(); !reflect.DeepEqual(after, before) {
		r.t.Errorf("another check turns %#v into %#v", before, after)
	}
}

// wantSavedInstances ensures that a restarted monitor would know the same migrated instances.
func (r *monitoredRelay) wantSavedInstances() {
	if saved := r.config.Store.Instances(); !slices.Equal(saved, r.migrated) {
		r.t.Errorf("a restart would find the instances %q, want %q", saved, r.migrated)
	}
}

// pairs returns the entries of a text such as "a=1 b=2".
func pairs(text string) *packed.Table {
	entries := new(packed.Table).Edit()
	for _, pair := range strings.Fields(text) {
		key, value, _ := strings.Cut(pair, "=")
		entries.Put([]byte(key), []byte(value))
	}
	return entries.Table()
}
