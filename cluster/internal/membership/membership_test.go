package membership

import (
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"postraft/cluster/gossip"
	"postraft/cluster/peer"
	"postraft/cluster/trust"
)

// aServer is one of a view: its letters are v for voter, n for nonvoter, d for dead, u for unstable, x for one that
// was started with --nonvoter, l for one that leaves, m for one that has moved, s for one that is too small for the tables.
type aServer struct {
	name, letters string
	applied       uint64
}

func viewOf(voters int, servers ...aServer) *View {
	now := time.Now()
	v := &View{Leader: "a/1", WantedVoters: voters, DeadAfter: time.Minute, TableSize: 2, Alive: map[string]gossip.Member{}}
	states := map[string]Health{}
	for _, s := range servers {
		id := s.name + "/1"
		server := raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress("old-" + s.name), Suffrage: raft.Nonvoter}
		member := gossip.Member{ID: id, Meta: gossip.Meta{Address: "old-" + s.name}}
		state := Health{Reachable: true, LastAnswer: now, Stable: true, AppliedIndex: s.applied}
		for _, letter := range s.letters {
			switch letter {
			case 'v':
				server.Suffrage = raft.Voter
			case 'd':
				state = Health{UnreachableFor: 2 * time.Minute, LastAnswer: now.Add(-2 * time.Minute)}
			case 'u':
				state.Stable = false
			case 'x':
				member.Nonvoter = true
			case 'l':
				state.Leaving = true
			case 'm':
				member.Address = "new"
			case 's':
				member.MaxBytes = 1
			}
		}
		v.Servers = append(v.Servers, server)
		v.Alive[id], states[id] = member, state
	}
	v.Health = func(id string) Health { return states[id] }
	v.Zone = func(string) string { return "" }
	return v
}

// at gives the last server another address in raft's configuration.
func (v *View) at(address raft.ServerAddress) *View {
	v.Servers[len(v.Servers)-1].Address = address
	return v
}

// TestView_Plan ensures that each rule applies when it should, and that no demotion costs the quorum.
func TestView_Plan(t *testing.T) {
	for name, c := range map[string]struct {
		view *View
		want string // kind and name
	}{
		"all well": {viewOf(3, aServer{"a", "v", 9}, aServer{"b", "v", 9}, aServer{"c", "v", 9},
			aServer{"d", "n", 9}), ""},
		"too few voters":                 {viewOf(3, aServer{"a", "v", 9}, aServer{"b", "n", 9}), "voter b"},
		"the newest tables are promoted": {viewOf(3, aServer{"a", "v", 9}, aServer{"b", "n", 7}, aServer{"c", "n", 8}), "voter c"},
		"not yet stable":                 {viewOf(3, aServer{"a", "v", 9}, aServer{"b", "nu", 9}), ""},
		"never votes":                    {viewOf(3, aServer{"a", "v", 9}, aServer{"b", "nx", 9}), ""},
		"leaves":                         {viewOf(3, aServer{"a", "v", 9}, aServer{"b", "nl", 9}), ""},
		"too small":                      {viewOf(3, aServer{"a", "v", 9}, aServer{"b", "ns", 9}), ""},
		"dead nonvoter":                  {viewOf(3, aServer{"a", "v", 9}, aServer{"b", "nd", 9}), ""},
		"dead voter without a nonvoter":  {viewOf(3, aServer{"a", "v", 9}, aServer{"b", "v", 9}, aServer{"c", "vd", 9}), ""},
		"dead voter is replaced": {viewOf(3, aServer{"a", "v", 9}, aServer{"b", "v", 9}, aServer{"c", "vd", 9},
			aServer{"d", "n", 9}), "demote c"},
		"by a nonvoter": {viewOf(3, aServer{"a", "v", 9}, aServer{"b", "v", 9}, aServer{"c", "nd", 9},
			aServer{"d", "n", 9}), "voter d"},
		"dead voter among too many": {viewOf(3, aServer{"a", "v", 9}, aServer{"b", "v", 9}, aServer{"c", "vd", 9},
			aServer{"d", "v", 9}), "demote c"},
		"not below a quorum": {viewOf(3, aServer{"a", "v", 9}, aServer{"b", "vd", 9}, aServer{"c", "vd", 9},
			aServer{"d", "vd", 9}), ""},
		"one voter too many": {viewOf(3, aServer{"a", "v", 9}, aServer{"b", "v", 9}, aServer{"c", "v", 9},
			aServer{"d", "v", 9}), "demote d"},
		"a voter that shall not vote":    {viewOf(3, aServer{"a", "v", 9}, aServer{"b", "vx", 9}, aServer{"c", "v", 9}), "demote b"},
		"a leader that shall not vote":   {viewOf(3, aServer{"a", "vx", 9}, aServer{"b", "v", 9}, aServer{"c", "v", 9}), "demote a"},
		"the only voter keeps its vote":  {viewOf(3, aServer{"a", "vx", 9}), ""},
		"moved voter":                    {viewOf(3, aServer{"a", "v", 9}, aServer{"b", "vm", 9}, aServer{"c", "v", 9}), "move b"},
		"moved nonvoter":                 {viewOf(1, aServer{"a", "v", 9}, aServer{"b", "nm", 9}), "move b"},
		"moved to another's address":     {viewOf(3, aServer{"a", "v", 9}, aServer{"b", "vm", 9}, aServer{"c", "vd", 9}).at("new"), "vacate c"},
		"unreachable at its new address": {viewOf(3, aServer{"a", "v", 9}, aServer{"b", "vmd", 9}, aServer{"c", "v", 9}), ""},
	} {
		t.Run(name, func(t *testing.T) {
			got := c.view.Plan()
			text := map[Kind]string{Move: "move ", Vacate: "vacate ", Promote: "voter ", Demote: "demote ", Remove: "remove "}[got.Kind]
			if got.Kind != None {
				text += trust.NameOf(got.ID)
			}
			if text != c.want {
				t.Errorf("got %q (%s), want %q", text, got.Reason, c.want)
			}
		})
	}
}

// TestView_Admit ensures that a new node replaces a dead server of its name, but never a running one.
func TestView_Admit(t *testing.T) {
	v := viewOf(3, aServer{"a", "v", 9}, aServer{"b", "v", 9})
	running, down := func(string) bool { return true }, func(string) bool { return false }
	for name, c := range map[string]struct {
		id     string
		formed bool
		alive  func(string) bool
		kind   Kind
	}{
		"new":                       {"c/1", false, running, AddNonvoter},
		"rebuilt":                   {"b/2", false, down, Remove},
		"namesake of a live one":    {"b/2", false, running, None},
		"of another cluster":        {"c/1", true, running, None},
		"the same, and a namesake":  {"b/2", true, down, None},
		"only the end of a name":    {"xb/1", false, down, AddNonvoter},
		"only the beginning of one": {"bb/1", false, down, AddNonvoter},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := v.Admit(Applicant{ID: c.id, Address: "x", HasConfiguration: c.formed}, c.alive)
			if got.Kind != c.kind || (err != nil) != (c.kind == None) || err != nil && !errors.Is(err, peer.ErrRefused) {
				t.Errorf("got %v %v, want kind %v", got, err, c.kind)
			}
		})
	}
}

// TestView_AdmitAtOldAddress ensures that a server gives up its address to a new node, but not its membership, unless it is
// still alive there.
func TestView_AdmitAtOldAddress(t *testing.T) {
	v := viewOf(3, aServer{"a", "v", 9}, aServer{"b", "v", 9})
	m := Applicant{ID: "c/1", Address: "old-b"}
	if got, err := v.Admit(m, func(string) bool { return false }); got.Kind != Vacate || got.ID != "b/1" {
		t.Errorf("of a dead server: %+v, %v", got, err)
	}
	if got, err := v.Admit(m, func(string) bool { return true }); !errors.Is(err, peer.ErrRefused) {
		t.Errorf("of a live server: %+v, %v", got, err)
	}
}
