package cluster

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"
)

// The model plays three voters in steps of half a second. Raft is only sketched: a leader with a majority commits one entry in each
// step, and a leader without one never notices that. The views and the provings are the program's own.
const (
	modelStep  = statusPause
	modelBound = 4 * time.Second
)

type modelNode struct {
	view     view
	run      uint64
	openedAt time.Duration
	term     uint64
	commit   uint64
	applied  uint64
	leads    bool
	provings [3]proving
	late     []notice      // delayed on their way to this node
	heardAt  time.Duration // when it last heard a leader, or led
	wokeAt   time.Duration // when it last started, or went on after a stop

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

func (m *model) moment(n *modelNode) moment {
	return moment{clock: m.now - n.openedAt, applied: n.applied, hearsLeader: n.leads || n.heardAt == m.now}
}

func (m *model) runs(n *modelNode) bool { return m.now >= n.stoppedUntil }

func (m *model) reaches(a, b *modelNode) bool {
	return m.runs(a) && m.runs(b) && (a == b || m.now >= max(a.cutUntil, b.cutUntil))
}

func (m *model) restart(n *modelNode) {
	n.view, n.run, n.openedAt, n.leads, n.wokeAt = newView(tablesReceived, modelBound), n.run+1, m.now, false, max(n.wokeAt, m.now)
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
		n.term, n.leads, n.provings = max(n.term, voter.term)+1, true, [3]proving{}
		voter.term, voter.leads = n.term, false
	}
}

// lead is one step of a node that believes that it leads.
func (m *model) lead(l *modelNode) {
	followers := make([]*modelNode, 0, 3)
	for i := range m.nodes {
		n, p := &m.nodes[i], &l.provings[i]
		said := p.takeConfirmed(l.provings[:])
		m.events = m.events.Add(2)
		if !m.reaches(l, n) {
			p.addAnswer(m.events, heard{}, false)
			continue
		}
		if n.term <= l.term {
			n.term, n.heardAt, n.leads = l.term, m.now, n == l
			followers = append(followers, n)
		}
		n.late = append(n.late, notice{Run: said.Run, Proof: proof{said.Clock, l.commit}})
		p.addAnswer(m.events, heard{statement{Run: n.run, Clock: m.moment(n).clock}, m.events.Add(1)}, n.term == l.term)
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
		for _, told := range n.late {
			if told.Run == n.run {
				n.view = n.view.afterProof(told.Proof)
			}
		}
		n.late = n.late[:0]
	}
	now := m.moment(n)
	before := n.view.check(now)
	n.view = n.view.afterTick(now)
	after := n.view.check(now)
	old := int(n.applied) < len(m.committedAt) && m.now-m.committedAt[n.applied] > modelBound
	switch {
	case old && now.hearsLeader && (before == nil || after == nil):
		return fmt.Errorf("it hears a leader, and answers without the entry of %v", m.committedAt[n.applied])
	case after != nil && m.now-max(n.heardAt, n.wokeAt) >= leaderWait:
		return fmt.Errorf("it has heard nobody since %v, and does not answer", n.heardAt)
	case after != nil && m.now-m.calmSince > 2*time.Second:
		return fmt.Errorf("all has been well since %v, and it does not answer", m.calmSince)
	}
	return nil
}

// TestView_Histories plays random histories with stopped processes, cuts, elections, slow state machines, late notices and
// restarts. A node that has a leader, or believes that it leads, never answers from tables older than the bound. A node that
// hears nobody answers within five seconds. Two seconds after the last fault, all nodes answer.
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
