package membership

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"postraft/cluster/internal/consensus"
)

// TestView_Zones carries out the plans for random clusters. The changes must end. With three zones or more, a majority of
// the voters must then be outside each zone.
func TestView_Zones(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		zones, members, names := map[string]string{}, map[string]int{}, 1+r.IntN(5)
		var servers []aServer
		for i := range 3 + r.IntN(8) {
			s := aServer{name: string(rune('a' + i)), letters: []string{"v", "n"}[min(i, r.IntN(2))]}
			zone := fmt.Sprint(r.IntN(names))
			servers, zones[s.name+"/1"] = append(servers, s), zone
			members[zone]++
		}
		v := viewOf(VotersForZones(3+r.IntN(5), members), servers...)
		v.Zone = func(id string) string { return zones[id] }
		for steps, c := 0, v.Plan(); c.Kind != None; steps, c = steps+1, v.Plan() {
			if steps > 30 {
				t.Fatalf("the changes do not end for %v in %v", servers, zones)
			}
			v.Servers[c.ID[0]-'a'].Suffrage = map[Kind]raft.ServerSuffrage{Promote: raft.Voter, Demote: raft.Nonvoter}[c.Kind]
		}
		voters := consensus.Voters(v.Servers)
		decides := func(id string) bool { return 2*v.votersInZoneOf(id, voters) >= len(voters) }
		if len(voters) != min(v.WantedVoters, len(servers)) || len(members) >= 3 && slices.ContainsFunc(voters, decides) {
			t.Fatalf("voters %v of %v, %d wanted", voters, zones, v.WantedVoters)
		}
	}
}
