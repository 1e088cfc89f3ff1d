package baseline

// A baseline is a corrected copy of main.cf, master.cf and the record, which lists the changes of earlier migrations. The corrections run in a
// fixed order, and each test here fails if two steps are swapped:
//
//	                               before                         after
//	1. complete the record         a lost entry                   the entry, reconstructed from the configuration
//	2. undo the assignments        -o alias_maps=hash:/m/users    no override, or the value from before the migration
//	3. undo the prefixes           proxy:mysql:/q                 mysql:/q
//	4. undo the drifts             hash:/users                    proxy:raft:users
//	5. restore files for --watch   proxy:raft:users               hash:/users
//
// An assignment is a value that a migration has written, and it is recognized only by its exact text. A drift is an original table that has
// returned by accident, for example from a template.
//
// On the relay of migratedHost, the raft table "users" has replaced the original hash:/users. Its mirror, a local file with the same entries,
// is hash:/m/users.

import (
	"testing"

	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
)

// wantValueForRepairAndRevert derives the baselines of a repair and of a revert, and fails the test unless the parameter has the value in both.
func wantValueForRepairAndRevert(t *testing.T, host *observe.Host, parameter, want string) {
	t.Helper()
	wantValue(t, mustDerive(t, host, Options{Apply: true}).Settings, parameter, want)
	wantValue(t, ForRevert(host, Options{}).Settings, parameter, want)
}

// TestOrder_RecordBeforeAssignments ensures that step 1 precedes step 2. The record has lost the override of local(8), so step 2 can remove
// the override only after step 1 has recorded it again.
func TestOrder_RecordBeforeAssignments(t *testing.T) {
	host := migratedHost(t, "alias_maps = proxy:raft:users", "service local unix - n n - - local -o alias_maps=hash:/m/users")
	host.Record.Assignments = nil

	wantValueForRepairAndRevert(t, host, "local/unix/alias_maps", "")
}

// TestOrder_MirrorsBeforeOriginals ensures that step 1 reconstructs the mirrors before the originals. debug_peer_list cannot use a raft table
// directly, so it counts as migrated only if the mirror hash:/m/users is already known.
func TestOrder_MirrorsBeforeOriginals(t *testing.T) {
	host := migratedHost(t, "virtual_alias_maps = hash:/users", "debug_peer_list = hash:/users")
	host.Record = migration.ParseRecord(nil)
	host.HasLostRecord = true

	// Only the agent still knows the mirror and the original.
	host.Agent.Status.Mirrors = []api.MirrorState{{Table: "users", Target: "hash:/m/users"}}
	host.Files[host.Agent.AdoptFile] = []byte("mirror = users=hash:/m/users\n")
	adopttest.TrackOriginals(t, host, adoptedfile.Original{AdoptedFile: api.AdoptedFile{Table: "users", Path: "/users"}})

	record := mustDerive(t, host, Options{}).Record

	adopttest.WantEqual(t, "the recorded original in debug_peer_list", record.OriginalIn("debug_peer_list", "users"), "hash:/users")
}

// TestOrder_AssignmentsBeforePrefixes ensures that step 2 precedes step 3. If "proxy:" were removed first, the value would no longer equal the
// assignment, and hash:/m/users.stamp would remain.
func TestOrder_AssignmentsBeforePrefixes(t *testing.T) {
	const assigned = "hash:/m/users.stamp, proxy:mysql:/q"
	host := migratedHost(t, "transport_maps = "+assigned)
	host.Record.Assignments = []migration.Assignment{{Parameter: "transport_maps", Value: assigned, Before: "proxy:mysql:/q"}}

	wantValueForRepairAndRevert(t, host, "transport_maps", "mysql:/q")
}

// TestOrder_AssignmentsBeforeDrifts ensures that step 2 precedes step 4. If hash:/users were replaced first, the value would no longer equal
// the assignment, and hash:/m/users.stamp would remain.
func TestOrder_AssignmentsBeforeDrifts(t *testing.T) {
	const assigned = "hash:/m/users.stamp, hash:/users"
	host := migratedHost(t, "virtual_alias_maps = "+assigned)
	host.Record.Assignments = []migration.Assignment{{Parameter: "virtual_alias_maps", Value: assigned, Before: "hash:/users"}}

	wantValueForRepairAndRevert(t, host, "virtual_alias_maps", "proxy:raft:users")
}

// TestOrder_DriftsBeforeWatch ensures that step 4 precedes step 5. A template has already restored hash:/users. Step 5 looks only for raft
// tables, so it would otherwise miss the file, and the plan would not compare the file with its raft table.
func TestOrder_DriftsBeforeWatch(t *testing.T) {
	host := migratedHost(t, "virtual_alias_maps = hash:/users")

	b := mustDerive(t, host, Options{Apply: true, Watch: []string{"users"}})

	wantValue(t, b.Settings, "virtual_alias_maps", "hash:/users")
	adopttest.WantList(t, "NewlyWatchedTables", b.NewlyWatchedTables, []string{"users"})
}

// TestOrder_MirrorUsesBeforeOriginals ensures the order within step 1 after a change from hash: to lmdb:. The operator has overlooked the
// mirror in mynetworks. That use must become lmdb: first. Otherwise the site would still seem to use hash:, and a revert would restore
// hash:/names instead of lmdb:/names.
func TestOrder_MirrorUsesBeforeOriginals(t *testing.T) {
	host := migratedHost(t, "debug_peer_list = lmdb:/m/users", "mynetworks = hash:/m/users")
	host.Record.AddReplacement(migration.Replacement{Parameter: "canonical_maps", Original: "hash:/names", RaftTable: "names"})

	b := ForInspection(host, Options{})

	adopttest.WantEqual(t, "the original of names", b.OriginalAsWritten("canonical_maps", "names"), "lmdb:/names")
}
