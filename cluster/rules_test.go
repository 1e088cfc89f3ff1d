package cluster

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"postraft/cluster/gossip"

	"github.com/hashicorp/raft"
)

// aServer is one of a view: its letters are v for voter, n for nonvoter, d for dead, u for unfit, x for one that
// was started with --nonvoter, l for one that leaves, m for one that has moved, s for one that is too small for the tables.
type aServer struct {
	name, letters string
	applied       uint64
}

func viewOf(voters int, servers ...aServer) *clusterView {
	now := time.Now()
	v := &clusterView{self: "a/1", voters: voters, deadAfter: time.Minute, stableFor: 5 * time.Second,
		tableSize: 2, alive: map[string]gossip.Member{}}
	states := map[string]serverHealth{}
	for _, s := range servers {
		id := s.name + "/1"
		server := raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress("old-" + s.name), Suffrage: raft.Nonvoter}
		member := gossip.Member{ID: id, Meta: gossip.Meta{Address: "old-" + s.name}}
		state := serverHealth{lastAnswer: now, healthySince: now.Add(-time.Minute), answered: true,
			status: peerStatus{AppliedIndex: s.applied}}
		for _, letter := range s.letters {
			switch letter {
			case 'v':
				server.Suffrage = raft.Voter
			case 'd':
				state.lastAnswer, state.err, state.healthySince = now.Add(-2*time.Minute), errors.New("silent"), time.Time{}
			case 'u':
				state.healthySince = now.Add(-time.Second)
			case 'x':
				member.Nonvoter = true
			case 'l':
				state.status.Leaving = true
			case 'm':
				member.Address = "new"
			case 's':
				member.MaxBytes = 1
			}
		}
		v.servers = append(v.servers, server)
		v.alive[id], states[id] = member, state
	}
	v.state = func(id string) serverHealth { return states[id] }
	v.zone = func(string) string { return "" }
	return v
}

// at gives the last server another address in raft's configuration.
func (v *clusterView) at(address raft.ServerAddress) *clusterView {
	v.servers[len(v.servers)-1].Address = address
	return v
}

func TestClusterView_Plan(t *testing.T) {
	for name, c := range map[string]struct {
		view *clusterView
		want string // kind and name
	}{
		"all well": {viewOf(3, aServer{"a", "v", 9}, aServer{"b", "v", 9}, aServer{"c", "v", 9},
			aServer{"d", "n", 9}), ""},
		"too few voters":               {viewOf(3, aServer{"a", "v", 9}, aServer{"b", "n", 9}), "voter b"},
		"who knows most is promoted":   {viewOf(3, aServer{"a", "v", 9}, aServer{"b", "n", 7}, aServer{"c", "n", 8}), "voter c"},
		"not yet stable":               {viewOf(3, aServer{"a", "v", 9}, aServer{"b", "nu", 9}), ""},
		"never votes":                  {viewOf(3, aServer{"a", "v", 9}, aServer{"b", "nx", 9}), ""},
		"leaves":                       {viewOf(3, aServer{"a", "v", 9}, aServer{"b", "nl", 9}), ""},
		"too small":                    {viewOf(3, aServer{"a", "v", 9}, aServer{"b", "ns", 9}), ""},
		"silent stand-by":              {viewOf(3, aServer{"a", "v", 9}, aServer{"b", "nd", 9}), ""},
		"dead voter, nobody stands by": {viewOf(3, aServer{"a", "v", 9}, aServer{"b", "v", 9}, aServer{"c", "vd", 9}), ""},
		"dead voter is replaced": {viewOf(3, aServer{"a", "v", 9}, aServer{"b", "v", 9}, aServer{"c", "vd", 9},
			aServer{"d", "n", 9}), "demote c"},
		"by one that stands by": {viewOf(3, aServer{"a", "v", 9}, aServer{"b", "v", 9}, aServer{"c", "nd", 9},
			aServer{"d", "n", 9}), "voter d"},
		"dead voter among too many": {viewOf(3, aServer{"a", "v", 9}, aServer{"b", "v", 9}, aServer{"c", "vd", 9},
			aServer{"d", "v", 9}), "demote c"},
		"not below a quorum": {viewOf(3, aServer{"a", "v", 9}, aServer{"b", "vd", 9}, aServer{"c", "vd", 9},
			aServer{"d", "vd", 9}), ""},
		"one voter too many": {viewOf(3, aServer{"a", "v", 9}, aServer{"b", "v", 9}, aServer{"c", "v", 9},
			aServer{"d", "v", 9}), "demote d"},
		"a voter that shall not vote":     {viewOf(3, aServer{"a", "v", 9}, aServer{"b", "vx", 9}, aServer{"c", "v", 9}), "demote b"},
		"a leader that shall not vote":    {viewOf(3, aServer{"a", "vx", 9}, aServer{"b", "v", 9}, aServer{"c", "v", 9}), "demote a"},
		"the only voter keeps its vote":   {viewOf(3, aServer{"a", "vx", 9}), ""},
		"moved voter":                     {viewOf(3, aServer{"a", "v", 9}, aServer{"b", "vm", 9}, aServer{"c", "v", 9}), "move b"},
		"moved nonvoter":                  {viewOf(1, aServer{"a", "v", 9}, aServer{"b", "nm", 9}), "move b"},
		"moved to another's address":      {viewOf(3, aServer{"a", "v", 9}, aServer{"b", "vm", 9}, aServer{"c", "vd", 9}).at("new"), "vacate c"},
		"silent at an address it has not": {viewOf(3, aServer{"a", "v", 9}, aServer{"b", "vmd", 9}, aServer{"c", "v", 9}), ""},
	} {
		t.Run(name, func(t *testing.T) {
			got := c.view.plan()
			text := map[changeKind]string{move: "move ", vacate: "vacate ", promote: "voter ", demote: "demote ", remove: "remove "}[got.kind]
			if got.kind != none {
				text += nameOf(got.id)
			}
			if text != c.want {
				t.Errorf("got %q (%s), want %q", text, got.why, c.want)
			}
		})
	}
}

// TestClusterView_AnswersAndIsNotDead ensures that a voter that answers keeps its vote, even if deadAfter is shorter than the
// time from one answer to the next.
func TestClusterView_AnswersAndIsNotDead(t *testing.T) {
	v := viewOf(3, aServer{"a", "v", 9}, aServer{"b", "v", 9}, aServer{"c", "v", 9}, aServer{"d", "n", 9})
	v.deadAfter = time.Nanosecond
	if c := v.plan(); c.kind != none {
		t.Errorf("planned for %s: %s", c.id, c.why)
	}
}

func TestClusterView_Admit(t *testing.T) {
	v := viewOf(3, aServer{"a", "v", 9}, aServer{"b", "v", 9})
	answers, silent := func(string) bool { return true }, func(string) bool { return false }
	for name, c := range map[string]struct {
		id     string
		status peerStatus
		alive  func(string) bool
		kind   changeKind
	}{
		"new":                       {"c/1", peerStatus{}, answers, addNonvoter},
		"rebuilt":                   {"b/2", peerStatus{}, silent, remove},
		"namesake of a live one":    {"b/2", peerStatus{}, answers, none},
		"of another cluster":        {"c/1", peerStatus{Formed: true}, answers, none},
		"the same, and a namesake":  {"b/2", peerStatus{Formed: true}, silent, none},
		"only the end of a name":    {"xb/1", peerStatus{}, silent, addNonvoter},
		"only the beginning of one": {"bb/1", peerStatus{}, silent, addNonvoter},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := v.admit(gossip.Member{ID: c.id, Meta: gossip.Meta{Address: "x"}}, c.status, c.alive)
			if got.kind != c.kind || (err != nil) != (c.kind == none) || err != nil && !errors.Is(err, ErrRefused) {
				t.Errorf("got %v %v, want kind %v", got, err, c.kind)
			}
		})
	}
}

// TestClusterView_AdmitAtOldAddress ensures that a server gives up its address to a new node, but not its membership, unless it is
// still alive there.
func TestClusterView_AdmitAtOldAddress(t *testing.T) {
	v := viewOf(3, aServer{"a", "v", 9}, aServer{"b", "v", 9})
	m := gossip.Member{ID: "c/1", Meta: gossip.Meta{Address: "old-b"}}
	if got, err := v.admit(m, peerStatus{}, func(string) bool { return false }); got.kind != vacate || got.id != "b/1" {
		t.Errorf("of a dead server: %+v, %v", got, err)
	}
	if got, err := v.admit(m, peerStatus{}, func(string) bool { return true }); !errors.Is(err, ErrRefused) {
		t.Errorf("of a live server: %+v, %v", got, err)
	}
}

// TestGuard_Transfer ensures that a leadership transfer which refuses writes for too long makes the node start again, and that
// one after which a write was taken does not.
func TestGuard_Transfer(t *testing.T) {
	refused := fmt.Errorf("apply: %w", raft.ErrLeadershipTransferInProgress)
	var timer transferTimer
	timer.add(refused)
	timer.since = time.Now().Add(-2 * stuckTransferAfter)
	for _, result := range []error{nil, refused, refused} {
		if err := timer.add(result); err != nil {
			t.Fatalf("two transfers with a write between them: %v", err)
		}
	}
	timer.since = time.Now().Add(-2 * stuckTransferAfter)
	if err := timer.add(refused); !errors.Is(err, ErrRestart) {
		t.Errorf("a transfer that does not end: %v", err)
	}
}

// TestServerHealth_AnswersNow ensures that a server counts as there until it has not answered for a while.
func TestServerHealth_AnswersNow(t *testing.T) {
	var s serverHealth
	if s.answersNow() {
		t.Error("it has never answered")
	}
	silent := answer[peerStatus]{err: errors.New("no answer")}
	s.update(answer[peerStatus]{}, 0)
	s.update(silent, 0)
	if !s.answersNow() {
		t.Error("forgotten at once")
	}
	s.lastAnswer = s.lastAnswer.Add(-silentAfter)
	if s.answersNow() {
		t.Error("remembered for ever")
	}
}

// TestUrgentServers ensures that the leader asks more often only while a server waits for a proof that it can get.
func TestUrgentServers(t *testing.T) {
	waits := proving{latest: heard{statement: statement{Waits: true}}}
	for name, c := range map[string]struct {
		nonvoter serverHealth
		want     []string
	}{
		"nobody waits":     {serverHealth{}, nil},
		"a nonvoter waits": {serverHealth{proving: waits}, []string{"nonvoter", "voter"}},
		"wrong tables":     {serverHealth{proving: waits, wrongTables: "they differ"}, nil},
	} {
		health := map[string]*serverHealth{"voter": {}, "other": {}, "nonvoter": &c.nonvoter}
		if got := urgentServers(health, []string{"voter"}); !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}
