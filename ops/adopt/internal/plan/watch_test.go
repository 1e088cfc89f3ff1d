package plan

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"postraft/dict"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/baseline"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
	"postraft/proxy/postcmd"
)

// TestAddWatches ensures that a further relay learns which node watches a table, and that only what Postfix reads is watched.
func TestAddWatches(t *testing.T) {
	path := filepath.Join(t.TempDir(), "lists")
	adopttest.Must(t, os.WriteFile(path, []byte("# Generated.\na b\n"), 0o644))
	table := &Table{Name: dict.Name{Type: "hash", Map: path}, RaftTable: "lists", Source: &load.Source{Kind: load.SourceText}}
	p := planWithoutTables(testRelay{}.host(t), Options{Apply: true})
	p.Tables = []*Table{table}
	addWatches := func() *Wanted {
		adopttest.Must(t, p.KeepWatchedInUse())
		wanted := p.Wanted(p.Shared())
		adopttest.Must(t, p.AddWatches(t.Context(), silentPostfix(), wanted))
		return wanted
	}

	adopttest.WantLines(t, "warnings", addWatches().Warnings, "add --watch lists")
	p.Observed.Agent.Watchers = map[string][]string{"lists": {"mx7"}}
	adopttest.WantLines(t, "warnings", addWatches().Warnings, "mx7 watches")

	p.Options.Watch = []string{"lists"}
	adopttest.WantEqual(t, "the database", addWatches().NewSettings[0].Value, "lists=hash:"+path)
	adopttest.WantLines(t, "a second watch", addWatches().Warnings, "mx7 watches")
	table.Name.Type = "texthash"
	adopttest.WantEqual(t, "the text", addWatches().NewSettings[0].Value, "lists="+path)
	table.Conflict = &Conflict{Kept: true}
	adopttest.WantError(t, "a kept table", p.KeepWatchedInUse(), "mx7 watches the file of the raft table lists, whose entries this file would")
	table.Conflict.Kept = false
	adopttest.WantError(t, "an outdated copy", p.CheckConflicts(), "mx7 watches")
}

// TestAddWatches_TextOfCDB ensures that only --watch replaces a stored setting that watches the text of a cdb table.
func TestAddWatches_TextOfCDB(t *testing.T) {
	for name, test := range map[string]struct {
		watch []string
		want  []observe.AgentSetting
	}{
		"another run":  {},
		"with --watch": {watch: []string{"cdb:/lists"}, want: []observe.AgentSetting{{Name: "watch_file", Value: "lists=cdb:/lists"}}},
	} {
		p := planWithoutTables(testRelay{}.host(t), Options{Apply: true, Watch: test.watch})
		p.Tables = []*Table{{Name: dict.Name{Type: "cdb", Map: "/lists"}, WatchedFor: "lists"}}
		p.Record.WatchedFiles = map[string]string{"lists": "cdb:/lists"}
		p.Observed.Files = map[string][]byte{p.Observed.Agent.AdoptFile: []byte("watch_file = lists=/lists\n")}

		wanted := p.Wanted(p.Shared())
		adopttest.Must(t, p.AddWatches(t.Context(), silentPostfix(), wanted))
		adopttest.WantList(t, name, wanted.NewSettings, test.want)
	}
}

// silentPostfix stands for commands of Postfix that succeed without output.
func silentPostfix() postcmd.Postfix {
	return adopttest.Scripted(func(string, []string, string) (string, string, error) { return "", "", nil })
}

// TestRestoreWatchedOriginals ensures that --watch puts an original back in place of its raft table, its mirror and the stamp of that, and
// that a later run leaves it there.
func TestRestoreWatchedOriginals(t *testing.T) {
	record := recordOf(
		migration.Replacement{Parameter: "mynetworks", Original: "cidr:/nets", RaftTable: "nets"},
		migration.Replacement{Parameter: "smtpd_client_restrictions", Original: "proxy:cidr:/nets", RaftTable: "nets"},
		migration.Replacement{Parameter: "transport_maps", Original: "hash:/routes", RaftTable: "routes"})
	record.Mirrors = map[string]string{"cidr:/m/nets": "nets"}
	relay := testRelay{
		config: []string{
			"mynetworks = 127.0.0.1 hash:/m/nets.stamp cidr:/m/nets",
			"smtpd_client_restrictions = check_client_access proxy:raft:nets",
			"transport_maps = proxy:raft:routes",
		},
		record:     record,
		raftTables: []string{"nets", "routes"},
	}
	want := map[string]string{
		"mynetworks":                "127.0.0.1 cidr:/nets",
		"smtpd_client_restrictions": "check_client_access proxy:cidr:/nets",
		"transport_maps":            "proxy:raft:routes",
	}
	for _, options := range []Options{{Watch: []string{"cidr:/nets"}}, {Only: []string{"nets"}}, {Repair: true}} {
		p := mustPlanForApply(t, relay.host(t), options)
		adopttest.Must(t, p.KeepWatchedInUse())
		wanted := p.Wanted(p.Shared())
		adopttest.Must(t, p.AddWatches(t.Context(), silentPostfix(), wanted))
		adopttest.WantList(t, "new settings", wanted.NewSettings, []observe.AgentSetting{{Name: "watch_file", Value: "nets=/nets"}})
		adopttest.WantList(t, "obsolete settings", wanted.ObsoleteSettings, baseline.PossibleMirrorSettings("nets", "cidr:/m/nets"))

		relay.record = *wanted.Record
		relay.config = nil
		for parameter, value := range want {
			adopttest.WantEqual(t, parameter, wanted.Values[parameter], value)
			relay.config = append(relay.config, parameter+" = "+value)
		}
	}
}

// TestRestoreWatchedOriginals_Alias ensures that the agent stops answering for a file that is put back, and that no later run restores that
// alias. Postfix would otherwise get the raft table where main.cf names the file.
func TestRestoreWatchedOriginals_Alias(t *testing.T) {
	for _, word := range []string{"lists", "texthash:/lists", "proxy:texthash:/lists"} {
		record := recordOf()
		record.Aliases = map[string]string{"texthash:/lists": "lists", "texthash:/routes": "routes"}
		relay := testRelay{
			config:     []string{"transport_maps = proxy:texthash:/lists proxy:texthash:/routes"},
			record:     record,
			raftTables: []string{"lists", "routes"},
		}
		p := mustPlanForApply(t, relay.host(t), Options{Watch: []string{word}})
		adopttest.Must(t, p.KeepWatchedInUse())
		wanted := p.Wanted(p.Shared())

		obsolete := AliasSetting(api.Alias{Name: "texthash:/lists", Table: "lists"})
		adopttest.WantList(t, word+": obsolete settings", wanted.ObsoleteSettings, []observe.AgentSetting{obsolete})
		adopttest.WantList(t, word+": recorded aliases", slices.Sorted(maps.Keys(wanted.Record.Aliases)), []string{"texthash:/routes"})
	}
}

// TestAddObsoleteWatches ensures that a revert warns only if it leaves other relays with a table that nobody keeps current.
func TestAddObsoleteWatches(t *testing.T) {
	for name, test := range map[string]struct{ users, watchers, want []string }{
		"alone":             {},
		"used":              {users: []string{"mx7"}, want: []string{"still used by mx7"}},
		"watched elsewhere": {users: []string{"mx7"}, watchers: []string{"mx7"}},
	} {
		p, err := ForRevert(testRelay{}.host(t), Options{})
		adopttest.Must(t, err)
		p.Tables = []*Table{{RaftTable: "lists"}}
		p.Observed.Files = map[string][]byte{p.Observed.Agent.AdoptFile: []byte("watch_file = lists=/lists\n")}
		p.Observed.Agent.OtherUsers = map[string][]string{"lists": test.users}
		p.Observed.Agent.Watchers = map[string][]string{"lists": test.watchers}
		wanted := &Wanted{}
		p.addObsoleteWatches(wanted)
		adopttest.WantLines(t, name, wanted.Warnings, test.want...)
	}
}
