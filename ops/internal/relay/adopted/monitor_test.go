package adopted

import (
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"postraft/cluster/clustertest"
	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/internal/opstest"
	"postraft/ops/internal/postfix/lagfilter"
	"postraft/ops/internal/relay/board"
	"postraft/ops/internal/relay/mta"
	"postraft/ops/internal/relay/site"
)

const (
	raftMainCF       = "virtual_alias_domains = example.com\nvirtual_alias_maps = proxy:raft:virtual\n"
	fileMainCF       = "virtual_alias_domains = example.com\nvirtual_alias_maps = texthash:$config_directory/virtual\n"
	frontEndMasterCF = "proxymap unix - - n - 1 postraft_proxymap\nproxywrite unix - - n - 1 postraft_proxymap\n"
	stockMasterCF    = "proxymap unix - - n - - proxymap\nproxywrite unix - - n - 1 proxymap\n"
	replacedVirtual  = "virtual_alias_maps texthash:$config_directory/virtual=virtual\n"
)

// A monitoredRelay is an instance with one migrated table, which another relay uses too.
type monitoredRelay struct {
	*Monitor
	t   *testing.T
	dir string
}

func newMonitoredRelay(t *testing.T, posts *board.Board) *monitoredRelay {
	r := &monitoredRelay{t: t, dir: t.TempDir()}
	r.write(map[string]string{"main.cf": raftMainCF, "master.cf": frontEndMasterCF, "virtual": "a 1\n", RecordFile: replacedVirtual + "migrated\n"})
	host := &mta.Host{}
	host.Configure(mta.Settings{ConfigDir: r.dir})
	peer := &site.Member{Setup: setupOf("", "virtual_alias_domains=example.com; virtual_alias_maps=proxy:raft:virtual")}
	r.Monitor = Open(Config{
		Store:    Store(t.TempDir()),
		RunDir:   r.dir,
		Postfix:  host,
		Board:    posts,
		Logger:   slog.New(slog.DiscardHandler),
		Table:    func(string) *fsm.Table { return fsm.DraftTable(pairs("a=1"), dict.TypeHash, dict.Settings{}) },
		Settings: func() Settings { return Settings{Manages: func(api.AdoptedFile) bool { return false }} },
		Peers:    func() []*site.Member { return []*site.Member{peer} },
	})
	return r
}

// write replaces files beside main.cf. An empty text deletes its file, and DIR stands for the directory.
func (r *monitoredRelay) write(files map[string]string) {
	for name, text := range files {
		path := filepath.Join(r.dir, name)
		if text != "" {
			opstest.WriteOldFile(r.t, path, strings.ReplaceAll(text, "DIR", r.dir), 0o644)
		} else if err := os.Remove(path); err != nil {
			r.t.Fatal(err)
		}
	}
}

// check compares the present files once.
func (r *monitoredRelay) check() api.Review {
	if _, err := r.Record(r.t.Context(), nil); err != nil {
		r.t.Fatal(err)
	}
	return r.Review()
}

// TestMonitor ensures that each way of losing a migration gives one finding, and that deliberate changes give none.
func TestMonitor(t *testing.T) {
	t.Setenv("MAIL_CONFIG", t.TempDir())
	posts := board.Open(clustertest.New(t, 1).Nodes[0].Node, "", slog.New(slog.DiscardHandler))
	const edited = "a 1\nb 2\n"
	for name, test := range map[string]struct {
		files        map[string]string
		wantProblems []string
		wantRemarks  []string
		wantAtOnce   int // how many problems the first check reports
	}{
		"unchanged":     {},
		"old main.cf":   {files: map[string]string{"main.cf": fileMainCF}, wantProblems: []string{"virtual_alias_maps in main.cf names texthash:"}},
		"purged record": {files: map[string]string{RecordFile: ""}, wantProblems: []string{"postraft.adopted was deleted"}},
		"purged filter": {
			files: map[string]string{
				"main.cf":  raftMainCF + "header_checks = regexp:DIR/" + lagfilter.FileName + "\n",
				RecordFile: replacedVirtual + `set "header_checks" "filter" ""` + "\nmigrated\n",
			},
			wantProblems: []string{lagfilter.FileName + " was deleted"},
		},
		"edited original": {
			files:        map[string]string{"virtual": edited},
			wantProblems: []string{"it was edited after the migration, and postmap does not update the table (1 added, 0 changed, 0 deleted)"},
			wantAtOnce:   1,
		},
		"no trace of a migration without a state": {
			files:        map[string]string{"main.cf": fileMainCF, "master.cf": stockMasterCF, RecordFile: replacedVirtual},
			wantProblems: []string{"lost the front end"},
		},
		"this agent": {
			files:        map[string]string{"master.cf": stockMasterCF, RecordFile: `agent "DIR" "" "" ""` + "\nmigrated\n"},
			wantProblems: []string{"lost the front end"},
		},
		"another agent": {files: map[string]string{"main.cf": fileMainCF, RecordFile: replacedVirtual + `agent "/" "" "" ""` + "\nmigrated\n"}},
		"reverted":      {files: map[string]string{"main.cf": fileMainCF, "virtual": edited, RecordFile: "left\n"}},
		"one table reverted": {
			files: map[string]string{
				"main.cf":  fileMainCF,
				"virtual":  edited,
				RecordFile: replacedVirtual + `undone "virtual_alias_maps" "virtual"` + "\nmigrated\n",
			},
			wantRemarks: []string{"misses changes that other relays get"},
		},
		"never migrated": {
			files:       map[string]string{"main.cf": fileMainCF, RecordFile: "\n"},
			wantRemarks: []string{"misses changes that other relays get"},
		},
	} {
		r := newMonitoredRelay(t, posts)
		r.check()
		r.write(test.files)
		if first := r.check(); len(first.Problems) != test.wantAtOnce {
			t.Errorf("%s: the first check reports %+v", name, first.Problems)
		}
		got := r.check()
		says := func(problem api.Problem, text string) bool { return strings.Contains(problem.Message, text) }
		if !slices.EqualFunc(got.Problems, test.wantProblems, says) || !slices.EqualFunc(got.Remarks, test.wantRemarks, says) {
			t.Errorf("%s: got %+v", name, got)
		}
		before := r.Warnings()
		r.check()
		if after := r.Warnings(); !reflect.DeepEqual(after, before) {
			t.Errorf("%s: another check turns %#v into %#v", name, before, after)
		}
		if stored := r.config.Store.Instances(); !slices.Equal(stored, r.migrated) {
			t.Errorf("%s: a restart would find the instances %q, want %q", name, stored, r.migrated)
		}
	}
}

// TestMonitor_AdoptCommand ensures that the advised command reaches the right instance and agent.
func TestMonitor_AdoptCommand(t *testing.T) {
	for _, test := range []struct{ configDir, runDir, want string }{
		{runDir: api.DefaultRunDir, want: "postraft adopt --apply"},
		{configDir: "/a b", runDir: "/r", want: "postraft adopt --apply --config-dir '/a b' --run-dir /r"},
	} {
		m := &Monitor{config: Config{RunDir: test.runDir}}
		if got := m.adoptCommand(test.configDir); got != test.want {
			t.Errorf("got %q, want %q", got, test.want)
		}
	}
}
