package plan

import (
	"testing"

	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
)

// These tests plan for a relay that was migrated, and has since lost a part of that, for example to an outdated template. The record is
// the file in which the migration has listed its changes. A mirror is a local file that the agent keeps equal to a raft table.

// TestForApply_Drift covers a main.cf that names hash:/old again, which the raft table "users" had replaced. That file lacks all
// changes since the migration. So it is imported again only if the raft table is gone, or if the operator asks for that.
// The table hash:/new was never migrated, and shows what the same options do to an ordinary table.
func TestForApply_Drift(t *testing.T) {
	// A plan that puts the raft table back into main.cf lists it in place of hash:/old, with nothing to import.
	raftTableReused := fate{table: "raft:users", skippedBecause: "already a raft table"}
	newImported := fate{table: "hash:/new", importedAs: "new"}
	newSkippedByRepair := fate{table: "hash:/new", skippedBecause: "--repair migrates no further tables"}

	for name, test := range map[string]struct {
		options         Options
		isRaftTableGone bool
		wantOld         fate
		wantNew         fate
	}{
		"the default reuses the raft table": {
			wantOld: raftTableReused,
			wantNew: newImported,
		},
		"--repair reuses the raft table": {
			options: Options{Repair: true},
			wantOld: raftTableReused,
			wantNew: newSkippedByRepair,
		},
		"--only reuses the raft table": {
			options: Options{Only: []string{"hash:/old"}},
			wantOld: raftTableReused,
			wantNew: fate{table: "hash:/new", skippedBecause: "not selected by --only"},
		},
		"--name with the same name reuses the raft table": {
			options: Options{Names: map[string]string{"hash:/old": "users"}},
			wantOld: raftTableReused,
			wantNew: newImported,
		},
		"--name with another name imports the file": {
			options: Options{Names: map[string]string{"hash:/old": "people"}},
			wantOld: fate{table: "hash:/old", importedAs: "people"},
			wantNew: newImported,
		},
		"--replace imports the file": {
			options: Options{Replace: true},
			wantOld: fate{table: "hash:/old", importedAs: "users"},
			wantNew: newImported,
		},
		"--repair imports the file if the raft table is gone": {
			options:         Options{Repair: true},
			isRaftTableGone: true,
			wantOld:         fate{table: "hash:/old", importedAs: "users"},
			wantNew:         newSkippedByRepair,
		},
		"--except keeps the file in use": {
			options: Options{Except: []string{"hash:/old"}},
			wantOld: fate{table: "hash:/old", skippedBecause: "kept local by --except"},
			wantNew: newImported,
		},
	} {
		t.Run(name, func(t *testing.T) {
			relay := testRelay{
				config:     []string{"virtual_alias_maps = hash:/old hash:/new"},
				record:     recordOf(migration.Replacement{Parameter: "virtual_alias_maps", Original: "hash:/old", RaftTable: "users"}),
				raftTables: []string{"users"},
			}
			if test.isRaftTableGone {
				relay.raftTables = nil
			}
			wantFates(t, mustPlanForApply(t, relay.host(t), test.options), test.wantOld, test.wantNew)
		})
	}
}

// TestPlan_AddLostSettings ensures that the migration's own file of agent settings, AdoptFile, regains each recorded setting that it
// lacks. That includes one which is only in the operator's ConfigFile, where a template could remove it.
func TestPlan_AddLostSettings(t *testing.T) {
	host := testRelay{
		record: migration.Record{
			State:   migration.Migrated,
			Mirrors: map[string]string{"lmdb:/recorded": "users"},
			Aliases: map[string]string{"hash:/lost": "users", "hash:/present": "users"},
		},
		raftTables: []string{"users"},
	}.host(t)
	host.Agent.Status.Mirrors = []api.MirrorState{{Table: "users", Target: "lmdb:/recorded"}, {Table: "users", Target: "lmdb:/by-hand"}}
	host.Files = map[string][]byte{
		host.Agent.ConfigFile: []byte("mirror = users=lmdb:/recorded, users=lmdb:/by-hand\n"),
		host.Agent.AdoptFile:  []byte("alias = hash:/present=users\n"),
	}
	p := mustPlanForApply(t, host, Options{})

	var wanted Wanted
	adopttest.Must(t, p.AddLostSettings(t.Context(), nil, &wanted)) // Only SQL and LDAP tables would need a client of the agent.

	adopttest.WantList(t, "the agent's new settings", wanted.NewSettings, []observe.AgentSetting{
		{Name: "alias", Value: "hash:/lost=users"},
		{Name: "mirror", Value: "users=lmdb:/recorded"},
	})
}

// TestForApply_LostRecord ensures that no outdated file is imported after the record was deleted. The agent still knows which raft table
// came from that file, and its AdoptFile tells which of two mirrors belongs to the migration.
func TestForApply_LostRecord(t *testing.T) {
	host := testRelay{
		config:     []string{"debug_peer_list = hash:/old", "virtual_alias_maps = hash:/old"},
		record:     migration.Record{State: migration.Migrated},
		raftTables: []string{"users"},
	}.host(t)
	host.HasLostRecord = true
	host.Agent.Status.Mirrors = []api.MirrorState{{Table: "users", Target: "hash:/m/users"}, {Table: "users", Target: "hash:/by-hand/users"}}
	host.Files = map[string][]byte{host.Agent.AdoptFile: []byte("mirror = users=hash:/m/users\n")}
	adopttest.TrackOriginals(t, host, adoptedfile.Original{AdoptedFile: api.AdoptedFile{Table: "users", Path: "/old"}})

	p := mustPlanForApply(t, host, Options{})

	wanted := p.Wanted(p.Shared())
	adopttest.WantEqual(t, "virtual_alias_maps", wanted.Values["virtual_alias_maps"], "proxy:raft:users")
	adopttest.WantEqual(t, "debug_peer_list, which needs a mirror", wanted.Values["debug_peer_list"], "hash:/m/users")
	adopttest.WantList(t, "the agent's new settings", wanted.NewSettings, nil)
}
