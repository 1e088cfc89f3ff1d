package freshness

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"
)

// The model plays three voters in steps of half a second. Raft is only sketched: a leader with a majority commits one entry in each
// step, and a leader without one never notices that. The views and the provers are the program's own.
const (
	modelStep  = 500 * time.Millisecond
	modelBound = 4 * time.Second
)

// A modelNotice is a proof on its way from the leader to one run of a node.
type modelNotice struct {
	run   uint64
	proof Proof
}

type modelNode struct {
	view      View
	run       uint64
	openedAt  time.Duration
	term      uint64
	commit    uint64
	applied   uint64
	leads     bool
	provers   [3]Prover
	late      []modelNotice // delayed on their way to this node
	contactAt time.Duration // when it last had contact with a leader, or led
	wokeAt    time.Duration // when it last started, or continued after a stop

	stoppedUntil, cutUntil, slowUntil, lateUntil time.Duration
}

type model struct {
	r           *rand.Rand
	now         time.Duration
	events      time.Time // orders the requests and answers
	nodes       [3]modelNode
	committedAt []time.Duration // of the entries 1, 2, …
	calmSince   time.Duration   // end of the latest fault
}

func (m *model) moment(n *modelNode) Moment {
	return Moment{Clock: m.now - n.openedAt, Applied: n.applied, HasLeader: n.leads || n.contactAt == m.now}
}

func (m *model) runs(n *modelNode) bool { return m.now >= n.stoppedUntil }

func (m *model) reaches(a, b *modelNode) bool {
	return m.runs(a) && m.runs(b) && (a == b || m.now >= max(a.cutUntil, b.cutUntil))
}

func (m *model) restart(n *modelNode) {
	n.view, n.run, n.openedAt, n.leads, n.wokeAt = NewView(Received, modelBound), n.run+1, m.now, false, max(n.wokeAt, m.now)
}

// beginFault sometimes begins a fault, and often an election if no leader has committed in the last step.
func (m *model) beginFault() {
	n, end := &m.nodes[m.r.IntN(3)], m.now+time.Duration(1+m.r.IntN(20))*modelStep
	unled := len(m.committedAt) == 0 || m.now-m.committedAt[len(m.committedAt)-1] > modelStep
	switch kind := m.r.IntN(50); {
	case kind == 0:
		n.stoppedUntil, n.wokeAt = end, end
	case kind == 1:
		n.cutUntil = end
	case kind == 2:
		n.slowUntil = end
	case kind == 3:
		n.lateUntil = end
	case kind == 4:
		m.restart(n)
		end = m.now
	case kind == 5 || unled:
		m.elect(n, &m.nodes[m.r.IntN(3)])
		end = m.now
	default:
		return
	}
	m.calmSince = max(m.calmSince, end)
}

func (m *model) elect(n, voter *modelNode) {
	if n != voter && m.reaches(n, voter) && n.commit >= voter.commit {
		n.term, n.leads, n.provers = max(n.term, voter.term)+1, true, [3]Prover{}
		voter.term, voter.leads = n.term, false
	}
}

// lead is one step of a node that believes that it leads.
func (m *model) lead(l *modelNode) {
	followers := make([]*modelNode, 0, 3)
	for i := range m.nodes {
		n, p := &m.nodes[i], &l.provers[i]
		statement := p.TakeConfirmed(l.provers[:])
		m.events = m.events.Add(2)
		if !m.reaches(l, n) {
			p.AddAnswer(Answer{Asked: m.events})
			continue
		}
		if n.term <= l.term {
			n.term, n.contactAt, n.leads = l.term, m.now, n == l
			followers = append(followers, n)
		}
		n.late = append(n.late, modelNotice{run: statement.Run, proof: Proof{Clock: statement.Clock, Commit: l.commit}})
		p.AddAnswer(Answer{
			Statement: Statement{Run: n.run, Clock: m.moment(n).Clock},
			InTerm:    n.term == l.term,
			Asked:     m.events,
			Received:  m.events.Add(1),
		})
	}
	if len(followers) >= 2 {
		m.committedAt = append(m.committedAt, m.now)
		for _, n := range followers {
			n.commit = uint64(len(m.committedAt))
		}
	}
}

// follow is one step of any node that runs. Lookups come before and after the tick.
func (m *model) follow(n *modelNode) error {
	if m.now >= n.slowUntil {
		n.applied = n.commit
	}
	if m.now >= n.lateUntil {
		for _, notice := range n.late {
			if notice.run == n.run {
				n.view = n.view.AfterProof(notice.proof)
			}
		}
		n.late = n.late[:0]
	}
	now := m.moment(n)
	before := n.view.Check(now)
	wasStale := n.view.IsStale(now)
	n.view = n.view.AfterTick(now)
	after := n.view.Check(now)
	old := int(n.applied) < len(m.committedAt) && m.now-m.committedAt[n.applied] > modelBound
	switch {
	case old && !(wasStale && n.view.IsStale(now)):
		return fmt.Errorf("it is not stale without the entry of %v", m.committedAt[n.applied])
	case old && now.HasLeader && (before == nil || after == nil):
		return fmt.Errorf("it has a leader, and answers without the entry of %v", m.committedAt[n.applied])
	case after != nil && m.now-max(n.contactAt, n.wokeAt) >= LeaderWait:
		return fmt.Errorf("it has had no leader since %v, and does not answer", n.contactAt)
	case after != nil && m.now-m.calmSince > 2*time.Second:
		return fmt.Errorf("all has been well since %v, and it does not answer", m.calmSince)
	}
	return nil
}

// TestView_Histories plays random histories with stopped processes, cuts, elections, slow state machines, late notices and
// restarts. A node that has a leader, or believes that it leads, never answers from tables older than the bound. A node that
// has no leader answers within five seconds. Two seconds after the last fault, all nodes answer. Any node whose tables are older
// than the bound knows that they are stale.
func TestView_Histories(t *testing.T) {
	t.Parallel()
	for seed := range uint64(3000) {
		m := &model{r: rand.New(rand.NewPCG(seed, 1))}
		for i := range m.nodes {
			m.restart(&m.nodes[i])
		}
		for m.now = modelStep; m.now < 40*time.Second; m.now += modelStep {
			m.beginFault()
			for i := range m.nodes {
				if n := &m.nodes[i]; n.leads && m.runs(n) {
					m.lead(n)
				}
			}
			for i := range m.nodes {
				if n := &m.nodes[i]; m.runs(n) {
					if err := m.follow(n); err != nil {
						t.Fatalf("seed %d, node %d at %v: %v: %+v", seed, i, m.now, err, n.view)
					}
				}
			}
		}
	}
}
