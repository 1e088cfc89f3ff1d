package plan

import (
	"path/filepath"
	"testing"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
)

// migratedHost returns a host whose agent has the raft table "t" and can be configured.
func migratedHost(t *testing.T, record string, lines ...string) *observe.Host {
	t.Helper()
	host := adopttest.Host(t, record, append([]string{"default default_database_type = lmdb", "service local unix - n n - - local"}, lines...)...)
	dir := t.TempDir()
	host.Agent.AgentPaths = migration.AgentPaths{
		RunDir:     api.DefaultRunDir,
		DataDir:    dir,
		ConfigFile: filepath.Join(dir, "postraft.cf"),
		AdoptFile:  filepath.Join(dir, "postraft-adopt.cf"),
	}
	host.Agent.Status.Tables = []fsm.TableInfo{{Name: "t", Type: dict.TypeHash}}
	return host
}

func mustWant(t *testing.T, host *observe.Host) *Wanted {
	t.Helper()
	p, err := ForApply(host, Options{MirrorDir: "/m"})
	if err != nil {
		t.Fatal(err)
	}
	return p.Wanted(p.Shared())
}

// TestWanted_Values ensures that a first migration, a repair and an upgrade all want the same configuration.
func TestWanted_Values(t *testing.T) {
	for name, test := range map[string]struct {
		record string
		lines  []string
		want   map[string]string
	}{
		"a template has restored the original": {
			record: "virtual_alias_maps hash:/deleted=t\nmigrated\n",
			lines:  []string{"virtual_alias_maps = hash:/deleted"},
			want:   map[string]string{"virtual_alias_maps": "proxy:raft:t"},
		},
		"a mirror where none is needed": {
			record: "mirror lmdb:/m/t=t\nvirtual_alias_maps hash:/v=t\nmigrated\n",
			lines:  []string{"virtual_alias_maps = lmdb:/m/t"},
			want:   map[string]string{"virtual_alias_maps": "proxy:raft:t"},
		},
		"a raft table where a mirror is needed": {
			record: "migrated\n",
			lines:  []string{"debug_peer_list = proxy:raft:t"},
			want:   map[string]string{"debug_peer_list": "lmdb:/m/t"},
		},
		"newaliases follows alias_maps": {
			lines: []string{"alias_maps = hash:$config_directory/aliases, nis:mail.aliases", "alias_database = $alias_maps"},
			want: map[string]string{
				"alias_maps":     "proxy:raft:aliases, nis:mail.aliases",
				"alias_database": "hash:$config_directory/aliases, nis:mail.aliases",
			},
		},
		"newaliases shares a parameter of the site": {
			lines: []string{"mine = hash:/a", "alias_maps = $mine", "alias_database = ${mine} hash:/b"},
			want:  map[string]string{"mine": "proxy:raft:a", "alias_database": "hash:/a, hash:/b"},
		},
		"newaliases has its own files": {
			lines: []string{"alias_maps = hash:/a", "alias_database = hash:$config_directory/a"},
			want:  map[string]string{"alias_database": "hash:$config_directory/a"},
		},
		"an earlier release has broken newaliases": {
			record: "alias_maps hash:/a=t\nmigrated\n",
			lines:  []string{"alias_maps = proxy:raft:t", "alias_database = $alias_maps"},
			want:   map[string]string{"alias_database": "hash:/a"},
		},
	} {
		wanted := mustWant(t, migratedHost(t, test.record, test.lines...))
		for parameter, want := range test.want {
			if got := wanted.Values[parameter]; got != want {
				t.Errorf("%s: %s = %q, want %q", name, parameter, got, want)
			}
		}
	}
}

// TestForApply_RepairAfterLeaving ensures that a repair does not undo a revert, unless Postfix needs the agent again anyway.
func TestForApply_RepairAfterLeaving(t *testing.T) {
	const original = "virtual_alias_maps = hash:/v"
	for name, test := range map[string]struct {
		options   Options
		line      string
		isRefused bool
	}{
		"a repair":                      {options: Options{Repair: true}, line: original, isRefused: true},
		"a new migration":               {line: original},
		"a template has the raft table": {options: Options{Repair: true}, line: "virtual_alias_maps = proxy:raft:t"},
		"a template has the front end":  {options: Options{Repair: true}, line: "service other unix - - n - 1 postraft_proxymap"},
	} {
		host := migratedHost(t, "virtual_alias_maps hash:/v=t\nmigrated\nleft\n", "proxywrite_service_name = other", test.line)
		_, err := ForApply(host, test.options)
		if (err != nil) != test.isRefused || test.isRefused && !api.HasKind(err, api.Refused) {
			t.Errorf("%s: error %v", name, err)
		}
	}
}

// TestRevert_AliasDatabase ensures that a revert gives alias_database its reference again.
func TestRevert_AliasDatabase(t *testing.T) {
	first := mustWant(t, migratedHost(t, "", "alias_maps = hash:/t", "alias_database = $alias_maps"))
	host := migratedHost(t, string(first.Record.Bytes()),
		"alias_maps = "+first.Values["alias_maps"], "alias_database = "+first.Values["alias_database"])
	p, err := ForRevert(host, Options{})
	if err != nil {
		t.Fatal(err)
	}
	if values := p.Wanted().Values; values["alias_maps"] != "hash:/t" || values["alias_database"] != "$alias_maps" {
		t.Errorf("alias_maps = %s, alias_database = %s", values["alias_maps"], values["alias_database"])
	}
}
