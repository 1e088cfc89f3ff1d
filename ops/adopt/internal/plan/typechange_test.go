package plan

// These tests plan a repair and a revert after the operator has changed a mirror from hash: to lmdb: in main.cf. A mirror is a local file that
// the agent keeps in sync with a raft table. The earlier migration had replaced two original tables:
//
//	original       replaced by                   in
//	hash:/peers    the mirror hash:/m/peers      debug_peer_list and authorized_submit_users
//	hash:/routes   the table proxy:raft:routes   transport_maps

import (
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/baseline"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
)

// hostWithHashMirror returns the relay above, with additional lines in main.cf. Its record and its agent still have the mirror as hash:/m/peers.
func hostWithHashMirror(t *testing.T, mainCF ...string) *observe.Host {
	record := recordOf(
		migration.Replacement{Parameter: "debug_peer_list", Original: "hash:/peers", RaftTable: "peers"},
		migration.Replacement{Parameter: "authorized_submit_users", Original: "hash:/peers", RaftTable: "peers"},
		migration.Replacement{Parameter: "transport_maps", Original: "hash:/routes", RaftTable: "routes"})
	record.Mirrors = map[string]string{"hash:/m/peers": "peers"}
	mainCF = append(mainCF, "transport_maps = proxy:raft:routes")
	host := testRelay{config: mainCF, record: record, raftTables: []string{"peers", "routes"}}.host(t)
	host.Agent.Status.Mirrors = []api.MirrorState{{Table: "peers", Target: "hash:/m/peers"}}
	return host
}

// TestForApply_MirrorWithNewType ensures that a repair changes the mirror to lmdb: in the agent's settings, and in a parameter that the
// operator has overlooked.
func TestForApply_MirrorWithNewType(t *testing.T) {
	const (
		editedLine     = "debug_peer_list = lmdb:/m/peers"
		overlookedLine = "authorized_submit_users = hash:/m/peers"
	)
	host := hostWithHashMirror(t, editedLine, overlookedLine)

	repair := mustPlanForApply(t, host, Options{Repair: true})

	result := wantedWithoutImports(repair) // the configuration after the repair
	lmdbSettings := []observe.AgentSetting{{Name: "mirror", Value: "peers=lmdb:/m/peers"}}
	hashSettings := baseline.PossibleMirrorSettings("peers", "hash:/m/peers") // with and without the prefix "aliases:"
	adopttest.WantEqual(t, "authorized_submit_users", result.Values["authorized_submit_users"], "lmdb:/m/peers")
	adopttest.WantList(t, "the new settings", result.NewSettings, lmdbSettings)
	adopttest.WantList(t, "the obsolete settings", result.ObsoleteSettings, hashSettings)
	adopttest.WantList(t, "the files to delete", repair.MirrorFilesOfOldType(), []string{"/m/peers.db"})
}

// TestForRevert_MirrorWithNewType ensures that a revert restores /peers as lmdb:, like its mirror. /routes has no mirror, and becomes lmdb:
// only if main.cf contains no hash: table any more.
func TestForRevert_MirrorWithNewType(t *testing.T) {
	for name, test := range map[string]struct {
		unmigratedTable   string
		wantTransportMaps string
	}{
		"the site uses only lmdb":  {unmigratedTable: "lmdb:/own", wantTransportMaps: "lmdb:/routes"},
		"the site still uses hash": {unmigratedTable: "hash:/own", wantTransportMaps: "hash:/routes"},
	} {
		t.Run(name, func(t *testing.T) {
			host := hostWithHashMirror(t, "debug_peer_list = lmdb:/m/peers", "canonical_maps = "+test.unmigratedTable)

			revert, err := ForRevert(host, Options{Apply: true})
			adopttest.Must(t, err)

			result := revert.Wanted() // the configuration after the revert
			adopttest.WantEqual(t, "debug_peer_list", result.Values["debug_peer_list"], "lmdb:/peers")
			adopttest.WantEqual(t, "transport_maps", result.Values["transport_maps"], test.wantTransportMaps)
			const hashAndLMDBMirror = 2
			adopttest.WantEqual(t, "the number of obsolete mirrors", len(revert.ObsoleteMirrors()), hashAndLMDBMirror)
		})
	}
}
