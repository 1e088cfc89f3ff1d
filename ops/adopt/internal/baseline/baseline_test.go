package baseline

// These tests derive baselines for a relay on which the raft table "users" has replaced hash:/users. The record is the file in which that
// migration has listed its changes. A mirror is a local file that the agent keeps equal to a raft table.

import (
	"errors"
	"maps"
	"slices"
	"testing"

	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
)

// migratedHost returns that relay with some lines of main.cf and master.cf; see adopttest.Settings.
func migratedHost(t *testing.T, config ...string) *observe.Host {
	record := migration.Record{
		State: migration.Migrated,
		Replacements: []migration.Replacement{
			{Parameter: "debug_peer_list", Original: "hash:/users", RaftTable: "users"},
			{Parameter: "virtual_alias_maps", Original: "proxy:hash:/users", RaftTable: "users"},
		},
		Assignments: []migration.Assignment{
			{Parameter: "local/unix/alias_maps", Value: "hash:/m/users", IsNew: true},
			{Parameter: "alias_database", Value: "hash:/users", Before: "$alias_maps"},
		},
		Prefixes: []migration.Prefix{
			{Parameter: "proxy_read_maps", Table: "mysql:/q"},
			{Parameter: "transport_maps", Table: "mysql:/q"},
		},
		Mirrors: map[string]string{"hash:/m/users": "users"},
	}
	host := adopttest.Host(t, string(record.Bytes()), config...)
	adopttest.AddAgent(t, host, "users")
	return host
}

func mustDerive(t *testing.T, host *observe.Host, options Options) *Baseline {
	t.Helper()
	b, err := ForMigration(host, options)
	adopttest.Must(t, err)
	return b
}

// wantValue fails a test unless a parameter has this unexpanded value. A missing one is empty.
func wantValue(t *testing.T, settings *observe.Settings, parameter, want string) {
	t.Helper()
	adopttest.WantEqual(t, parameter, settings.Parameter(parameter).Raw, want)
}

// TestBaseline_DerivedValues ensures that both directions remove what a migration has derived, and nothing that the operator has written.
func TestBaseline_DerivedValues(t *testing.T) {
	for _, test := range []struct {
		parameter string
		observed  string
		want      string
	}{
		{parameter: "local/unix/alias_maps", observed: "hash:/m/users", want: ""},
		{parameter: "alias_database", observed: "hash:/users", want: "$alias_maps"},
		{parameter: "alias_database", observed: "hash:/own", want: "hash:/own"},
		{parameter: "transport_maps", observed: "proxy:mysql:/q proxy:mysql:/own", want: "mysql:/q proxy:mysql:/own"},
		{parameter: "canonical_maps", observed: "proxy:mysql:/q", want: "proxy:mysql:/q"},
		{parameter: "proxy_read_maps", observed: "proxy:mysql:/q", want: "proxy:mysql:/q"},
	} {
		host := migratedHost(t, test.parameter+" = "+test.observed)
		record := string(host.Record.Bytes())

		wantValue(t, mustDerive(t, host, Options{}).Settings, test.parameter, test.want)
		wantValue(t, ForRevert(host, Options{}).Settings, test.parameter, test.want)
		wantValue(t, ForInspection(host, Options{}).Settings, test.parameter, test.observed)

		wantValue(t, host.Settings, test.parameter, test.observed)
		adopttest.WantEqual(t, "the observed record", string(host.Record.Bytes()), record)
	}
}

// TestForMigration_Drift ensures that a raft table or its mirror displaces a restored original, unless that is to be imported or kept.
func TestForMigration_Drift(t *testing.T) {
	config := []string{"virtual_alias_maps = hash:/users", "debug_peer_list = hash:/users", "canonical_maps = hash:/users"}
	host := migratedHost(t, config...)

	b := mustDerive(t, host, Options{Apply: true})
	wantValue(t, b.Settings, "virtual_alias_maps", "proxy:raft:users")
	wantValue(t, b.Settings, "debug_peer_list", "hash:/m/users")
	wantValue(t, b.Settings, "canonical_maps", "hash:/users") // The migration has not replaced it there.
	adopttest.WantEqual(t, "the original, as it is spelled now", b.OriginalAsWritten("virtual_alias_maps", "users"), "hash:/users")

	for name, options := range map[string]Options{
		"by hand":   {},
		"--replace": {Apply: true, Replace: true},
		"--except":  {Apply: true, Except: []string{"users"}},
		"--name":    {Apply: true, Names: map[string]string{"hash:/users": "people"}},
	} {
		adopttest.WantEqual(t, name+": drifts", len(mustDerive(t, host, options).Drifts), 0)
	}

	host.Agent.Status.Tables = nil
	adopttest.WantEqual(t, "drifts of a dropped table", len(mustDerive(t, host, Options{Apply: true}).Drifts), 0)
}

// TestForRevert_AgentDown ensures that the record alone gives a revert its drifts and mirrors.
func TestForRevert_AgentDown(t *testing.T) {
	host := migratedHost(t, "virtual_alias_maps = hash:/users")
	host.Agent = observe.Agent{Err: errors.New("down")}

	b := ForRevert(host, Options{})
	wantValue(t, b.Settings, "virtual_alias_maps", "proxy:raft:users")
	adopttest.WantEqual(t, "the number of mirrors", len(b.Mirrors), 1)
	adopttest.WantEqual(t, "new mirrors are allowed", b.Scanner().AllowMirrors, false)
}

// TestForMigration_MirrorDir ensures that new mirrors go beside the earlier ones, unless the operator decides otherwise.
func TestForMigration_MirrorDir(t *testing.T) {
	host := migratedHost(t)
	adopttest.WantEqual(t, "by default", mustDerive(t, host, Options{}).MirrorPath("t"), "/m/t")
	adopttest.WantEqual(t, "--mirror-dir", mustDerive(t, host, Options{MirrorDir: "/own"}).MirrorPath("t"), "/own/t")
	adopttest.WantEqual(t, "--no-mirrors", mustDerive(t, host, Options{MirrorDir: "/own", NoMirrors: true}).MirrorDir, "")

	_, err := ForMigration(host, Options{MirrorDir: "/a,b"})
	adopttest.WantError(t, "a comma", err, "main.cf cannot hold the directory")
}

// TestForMigration_NewlyWatchedTables ensures that --watch restores the original in place of both its raft table and its mirror.
func TestForMigration_NewlyWatchedTables(t *testing.T) {
	host := migratedHost(t, "virtual_alias_maps = proxy:raft:users", "debug_peer_list = hash:/m/users")

	b := mustDerive(t, host, Options{Apply: true, Watch: []string{"hash:/users"}})

	wantValue(t, b.Settings, "virtual_alias_maps", "proxy:hash:/users")
	wantValue(t, b.Settings, "debug_peer_list", "hash:/users")
	adopttest.WantList(t, "NewlyWatchedTables", b.NewlyWatchedTables, []string{"users"})
	adopttest.WantEqual(t, "the published file", b.Record.WatchedFiles["users"], "hash:/users")
	adopttest.WantList(t, "the active replacements", b.Record.ActiveReplacements(), nil)
}

// TestForInspection_MirrorWithNewType ensures that the record and an overlooked use follow a mirror from hash: to lmdb:.
func TestForInspection_MirrorWithNewType(t *testing.T) {
	host := migratedHost(t, "debug_peer_list = lmdb:/m/users", "mynetworks = hash:/m/users")

	b := ForInspection(host, Options{})

	wantValue(t, b.Settings, "mynetworks", "lmdb:/m/users")
	adopttest.WantEqual(t, "the mirror", b.RecordedMirror("users"), "lmdb:/m/users")
	adopttest.WantEqual(t, "the original", b.OriginalAsWritten("debug_peer_list", "users"), "lmdb:/users")
	adopttest.WantList(t, "the files to delete", b.MirrorFilesOfOldType(), []string{"/m/users.db"})
}

// TestForInspection_LostRecord ensures that the agent's files and the configuration stand in for a deleted record.
func TestForInspection_LostRecord(t *testing.T) {
	host := migratedHost(t,
		"virtual_alias_maps = hash:/users",
		"alias_maps = proxy:raft:users",
		"service local unix - n n - - local -o alias_maps=hash:/m/users")
	host.Record = migration.ParseRecord(nil)
	host.HasLostRecord = true
	host.Agent.Status.Mirrors = []api.MirrorState{{Table: "users", Target: "hash:/by-hand/users"}, {Table: "users", Target: "hash:/m/users"}}
	host.Files[host.Agent.AdoptFile] = []byte("mirror = aliases:users=hash:/m/users\n")
	adopttest.TrackOriginals(t, host, adoptedfile.Original{AdoptedFile: api.AdoptedFile{Table: "users", Path: "/users"}})

	b := ForInspection(host, Options{})

	adopttest.WantList(t, "mirrors", slices.Sorted(maps.Keys(b.Record.Mirrors)), []string{"hash:/m/users"})
	adopttest.WantList(t, "assignments", b.Record.Assignments, []migration.Assignment{
		{Parameter: "local/unix/alias_maps", Value: "hash:/m/users", IsNew: true},
	})
	adopttest.WantList(t, "replacements", b.Record.Replacements, []migration.Replacement{
		{Parameter: "virtual_alias_maps", Original: "hash:/users", RaftTable: "users"},
	})
}

// TestForMigration_AppendedOriginal ensures that an original beside its raft table is removed, and so is not imported again.
func TestForMigration_AppendedOriginal(t *testing.T) {
	host := adopttest.Host(t, "virtual_alias_maps hash:/old=users\nmigrated\n", "virtual_alias_maps = proxy:raft:users hash:/old")
	adopttest.AddAgent(t, host, "users")

	b, err := ForMigration(host, Options{Apply: true})

	adopttest.Must(t, err)
	adopttest.WantEqual(t, "the parameter", b.Settings.Value("virtual_alias_maps"), "proxy:raft:users")
}
