package baseline

// Each correction of a baseline needs the result of the one before. These tests fail if two of them are swapped. They use the relay of
// baseline_test.go, on which the raft table "users" has replaced hash:/users, and has the mirror hash:/m/users.

import (
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/api"
	"postraft/ops/internal/feature/adopted"
)

// wantValueInBothDirections fails a test unless a parameter has a value in the baselines of a repair and of a revert.
func wantValueInBothDirections(t *testing.T, host *observe.Host, parameter, want string) {
	t.Helper()
	wantValue(t, mustDerive(t, host, Options{Apply: true}).Settings, parameter, want)
	wantValue(t, ForRevert(host, Options{}).Settings, parameter, want)
}

// TestOrder_RecordBeforeDerivedValues ensures that an assigned value is removed even if the record has lost it.
func TestOrder_RecordBeforeDerivedValues(t *testing.T) {
	host := migratedHost(t, "alias_maps = proxy:raft:users", "service local unix - n n - - local -o alias_maps=hash:/m/users")
	host.Record.Assignments = nil

	wantValueInBothDirections(t, host, "local/unix/alias_maps", "")
}

// TestOrder_MirrorsBeforeOriginals ensures that a lost record gets a parameter back that can only have had a mirror.
func TestOrder_MirrorsBeforeOriginals(t *testing.T) {
	host := migratedHost(t, "virtual_alias_maps = hash:/users", "debug_peer_list = hash:/users")
	host.Record = adopted.ParseRecord(nil)
	host.HasLostRecord = true
	host.Agent.Status.Mirrors = []api.MirrorState{{Table: "users", Target: "hash:/m/users"}}
	host.Files[host.Agent.AdoptFile] = []byte("mirror = users=hash:/m/users\n")
	adopttest.TrackOriginals(t, host, adopted.Original{AdoptedFile: api.AdoptedFile{Table: "users", Path: "/users"}})

	record := mustDerive(t, host, Options{}).Record

	adopttest.WantEqual(t, "the original of the mirror", record.OriginalIn("debug_peer_list", "users"), "hash:/users")
}

// TestOrder_AssignmentsBeforePrefixes ensures that an assigned value is recognized although it has a "proxy:" that is removed too.
func TestOrder_AssignmentsBeforePrefixes(t *testing.T) {
	const assigned = "hash:/m/users.stamp, proxy:mysql:/q"
	host := migratedHost(t, "transport_maps = "+assigned)
	host.Record.Assignments = []adopted.Assignment{{Parameter: "transport_maps", Value: assigned, Before: "proxy:mysql:/q"}}

	wantValueInBothDirections(t, host, "transport_maps", "mysql:/q")
}

// TestOrder_DerivedValuesBeforeDrifts ensures that an assigned value is recognized although it has an original that is replaced too.
func TestOrder_DerivedValuesBeforeDrifts(t *testing.T) {
	const assigned = "hash:/m/users.stamp, hash:/users"
	host := migratedHost(t, "virtual_alias_maps = "+assigned)
	host.Record.Assignments = []adopted.Assignment{{Parameter: "virtual_alias_maps", Value: assigned, Before: "hash:/users"}}

	wantValueInBothDirections(t, host, "virtual_alias_maps", "proxy:raft:users")
}

// TestOrder_DriftsBeforeWatch ensures that --watch compares an original with its raft table even if a template has already restored it.
func TestOrder_DriftsBeforeWatch(t *testing.T) {
	host := migratedHost(t, "virtual_alias_maps = hash:/users")

	b := mustDerive(t, host, Options{Apply: true, Watch: []string{"users"}})

	wantValue(t, b.Settings, "virtual_alias_maps", "hash:/users")
	adopttest.WantList(t, "RestoredForWatch", b.RestoredForWatch, []string{"users"})
}

// TestOrder_MirrorUsesBeforeOriginals ensures that a use of a mirror which the operator has overlooked does not count as a reason to keep
// the previous type of the other originals.
func TestOrder_MirrorUsesBeforeOriginals(t *testing.T) {
	host := migratedHost(t, "debug_peer_list = lmdb:/m/users", "mynetworks = hash:/m/users")
	host.Record.AddReplacement(adopted.Replacement{Parameter: "canonical_maps", Original: "hash:/names", RaftTable: "names"})

	b := ForInspection(host, Options{})

	adopttest.WantEqual(t, "the other original", b.OriginalAsWritten("canonical_maps", "names"), "lmdb:/names")
}
