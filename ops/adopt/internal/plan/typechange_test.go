package plan

import (
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/baseline"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/api"
	"postraft/ops/internal/feature/adopted"
)

// hostWithNewType returns a relay on which the raft table "peers" has the mirror hash:/m/peers, and whose operator has since edited main.cf.
func hostWithNewType(t *testing.T, config ...string) *observe.Host {
	record := recordOf(
		adopted.Replacement{Parameter: "debug_peer_list", Original: "hash:/peers", RaftTable: "peers"},
		adopted.Replacement{Parameter: "authorized_submit_users", Original: "hash:/peers", RaftTable: "peers"},
		adopted.Replacement{Parameter: "transport_maps", Original: "hash:/routes", RaftTable: "routes"})
	record.Mirrors = map[string]string{"hash:/m/peers": "peers"}
	config = append(config, "transport_maps = proxy:raft:routes")
	host := testRelay{config: config, record: record, raftTables: []string{"peers", "routes"}}.host(t)
	host.Agent.Status.Mirrors = []api.MirrorState{{Table: "peers", Target: "hash:/m/peers"}}
	return host
}

// TestForApply_MirrorWithNewType ensures that a repair replaces the agent's mirror, also in a parameter that the operator has overlooked.
func TestForApply_MirrorWithNewType(t *testing.T) {
	host := hostWithNewType(t, "debug_peer_list = lmdb:/m/peers", "authorized_submit_users = hash:/m/peers")
	p := mustPlanForApply(t, host, Options{Repair: true})

	wanted := wantedWithoutImports(p)
	adopttest.WantEqual(t, "authorized_submit_users", wanted.Values["authorized_submit_users"], "lmdb:/m/peers")
	adopttest.WantList(t, "the new settings", wanted.NewSettings, []observe.AgentSetting{{Name: "mirror", Value: "peers=lmdb:/m/peers"}})
	adopttest.WantList(t, "the obsolete settings", wanted.ObsoleteSettings, baseline.PossibleMirrorSettings("peers", "hash:/m/peers"))
	adopttest.WantList(t, "the files to delete", p.SupersededDatabases(), []string{"/m/peers.db"})
}

// TestForRevert_MirrorWithNewType ensures that the original of a mirror gets its new type, and the others only if the site has left the old
// one.
func TestForRevert_MirrorWithNewType(t *testing.T) {
	for ownTable, wantRoutes := range map[string]string{"lmdb:/own": "lmdb:/routes", "hash:/own": "hash:/routes"} {
		p, err := ForRevert(hostWithNewType(t, "debug_peer_list = lmdb:/m/peers", "canonical_maps = "+ownTable), Options{Apply: true})
		adopttest.Must(t, err)

		wanted := p.Wanted()
		adopttest.WantEqual(t, "debug_peer_list", wanted.Values["debug_peer_list"], "lmdb:/peers")
		adopttest.WantEqual(t, "transport_maps", wanted.Values["transport_maps"], wantRoutes)
		adopttest.WantEqual(t, "the number of obsolete mirrors", len(p.ObsoleteMirrors()), 2)
	}
}
