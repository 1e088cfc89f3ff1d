package cluster

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"postraft/cluster/internal/consensus"
	"postraft/cluster/internal/event"
	"postraft/cluster/internal/membership"
	"postraft/cluster/nodestatus"
	"postraft/cluster/store"
	"postraft/dict/base/wait"
	"postraft/fsm"
)

// leaderRound is how often the leader does its work. In a cluster with more than 50 servers it does it less often.
const leaderRound = 500 * time.Millisecond

// A leader does the work that only the leader of the cluster does: it asks all servers for their status, changes the
// membership, and compares the tables of all servers. Each leadership has a leader of its own, so that nothing remains of
// an earlier one.
type leader struct {
	*nodeBase
	raft         *raftNode
	peers        *peers
	lookups      *lookupGuard
	survey       *survey
	term         uint64
	faulty       lasting                  // ids of the members with a fault
	silentBefore map[string]time.Duration // report.Silent of the former leader
	differing    map[string]uint64        // see noteDifferences; only the goroutine of run uses it
	twoClusters  nodestatus.Condition     // see report.TwoClusters; only the goroutine of run uses it

	mu     sync.Mutex
	health map[string]*serverHealth // of the servers, by id; guarded by mu
	time   clockEpoch               // the agreed time; guarded by mu
}

// leadWhenElected does the work of a leader each time this node is elected, until the node ends.
func (n *Node) leadWhenElected() {
	for n.ctx.Err() == nil {
		leader, _, leadership := n.raft.leader()
		if leader == n.id {
			n.lead(leadership)
		}
		<-leadership.Done()
	}
}

// lead does the work of a leader. It returns when ctx has ended with the leadership.
func (n *Node) lead(ctx context.Context) {
	l := &leader{
		nodeBase:     n.nodeBase,
		raft:         n.raft,
		peers:        n.peers,
		lookups:      n.lookups,
		survey:       n.survey,
		term:         n.raft.CurrentTerm(),
		health:       map[string]*serverHealth{},
		differing:    map[string]uint64{},
		silentBefore: n.report.Load().Silent,
		time:         clockEpoch(n.epoch.Load()),
	}
	if l.commitFirst(ctx) == nil {
		n.disk.SetClusterID(cmp.Or(n.disk.ClusterID(), rand.Text()))
		n.leader.Store(l)
		var work sync.WaitGroup
		if n.cfg.Lead != nil {
			work.Go(func() { n.cfg.Lead(ctx, n) })
		}
		work.Go(func() { l.askServers(ctx) })
		l.run(ctx)
		work.Wait()
		n.leader.Store(nil)
	}
	n.logger.Info("lost leadership")
}

// commitFirst commits the first entry of the term, which tells every state machine who leads. Then this leader knows what
// was committed before (raft paper, section 8).
func (l *leader) commitFirst(ctx context.Context) error {
	l.logger.Info("became the leader", "term", l.raft.CurrentTerm())
	for {
		err := l.commitEmpty(ctx)
		if err == nil {
			l.events.Add(event.Election)
			return nil
		}
		// This can fail while the leadership continues: the disk may fail for a while, or a leadership transfer may not
		// succeed. So try again.
		l.logger.Warn("cannot commit the first entry of the term", "err", err)
		if err := l.raft.backOff(ctx); err != nil {
			return err
		}
	}
}

// commitEmpty commits an entry that changes no table.
func (l *leader) commitEmpty(ctx context.Context) error {
	command := &fsm.Command{ID: fsm.WriteID{Seq: 1}, Body: &fsm.Write{}}
	rand.Read(command.ID.Session[:])
	_, err := l.raft.propose(ctx, fsm.EncodeCommand(command))
	return err
}

// run works until ctx ends with the leadership.
func (l *leader) run(ctx context.Context) {
	began, compared := time.Now(), time.Now()
	for ctx.Err() == nil {
		found, before := l.serverFaults(), l.raft.servers()
		l.changeMembership(ctx, found)
		l.publishFaults(found)
		if time.Since(compared) >= l.cfg.CheckEvery {
			l.repairTables(ctx)
			compared = time.Now()
		}
		// A new leader waits before it judges its disk. So the leadership does not go round all the time if all disks are slow.
		if time.Since(began) >= store.SlowestWindow && l.raft.disk.Health().Slowest > l.cfg.leaderLease() {
			l.events.Add(event.DiskSlow)
			l.handOver(ctx, "disk writes take longer than the leader lease")
		} else if l.isUnreachable() {
			l.handOver(ctx, "most voters cannot reach this node's port")
		}
		if slices.Equal(before, l.raft.servers()) { // after a change, the next one may be due
			wait.Sleep(ctx, leaderRound*time.Duration(1+len(before)/50))
		}
	}
}

// isUnreachable reports whether a majority of the voters gets no answer from this leader, because of a firewall perhaps.
// Raft does not notice that: it sends its messages from the leader to the others.
func (l *leader) isUnreachable() bool {
	return consensus.IsMajority(l.raft.voters(), func(id string) bool {
		s := l.healthOf(id)
		return s.err == nil && s.status.LeaderSilent
	})
}

// changeMembership makes the next change of membership, if one is due. It adds to found why a member cannot be changed.
func (l *leader) changeMembership(ctx context.Context, found map[string]nodestatus.Fault) {
	v := &membership.View{
		Leader:       l.id,
		Servers:      l.raft.servers(),
		Alive:        l.peers.members.Alive(),
		Health:       func(id string) membership.Health { return l.healthOf(id).summary(l.cfg.StableFor) },
		Zone:         l.peers.zone,
		WantedVoters: l.peers.votersToKeep(),
		DeadAfter:    l.cfg.DeadAfter,
		RemoveAfter:  l.cfg.RemoveAfter,
		TableSize:    l.raft.fsm.State().Size(),
	}
	switch c := v.Plan(); {
	case c.Kind == membership.None:
		l.admitMembers(ctx, v, found)
	case c.Kind == membership.Demote && c.ID == l.id: // the next leader does it
		l.handOver(ctx, c.Reason)
	default:
		if err := l.makeChange(ctx, c, v.Servers); err != nil {
			found[c.ID] = withEffect(faultFromError(err), "the membership of %s cannot be changed", nameOf(c.ID))
		}
	}
}

// admitMembers admits the members that are not servers yet. It adds to found why a member cannot be admitted.
func (l *leader) admitMembers(ctx context.Context, v *membership.View, found map[string]nodestatus.Fault) {
	l.twoClusters = nodestatus.Condition{}
	candidates := slices.DeleteFunc(slices.Collect(maps.Keys(v.Alive)), l.raft.isServer)
	answers := askAll[peerStatus](ctx, l.peers, candidates, askStatus, nil)
	answered, otherCluster := time.Now(), sync.OnceValue(func() string { return l.peers.otherLedCluster(ctx) })
	for _, id := range slices.Sorted(maps.Keys(answers)) {
		a, m := answers[id], v.Alive[id]
		if a.err != nil {
			found[id] = withEffect(l.peers.describeLink(m.Address, a.err), "%s cannot join", nameOf(id))
			continue
		}
		if a.value.Leaving || a.value.Excludes {
			continue // every node warns of another cluster
		}
		v.Servers = l.raft.servers() // with the members admitted so far: two may have the same name
		applicant := membership.Applicant{ID: m.ID, Address: m.Address, HasConfiguration: a.value.Formed}
		c, err := v.Admit(applicant, func(id string) bool { return l.peers.isAlive(ctx, id) })
		if err == nil && otherCluster() != "" {
			l.twoClusters = l.survey.describeTwoClusters()
			err = membership.Refusal{Cause: otherCluster() + " belongs to another cluster", Advice: l.twoClusters.Advice}
		}
		if err == nil {
			err = l.makeChange(ctx, c, v.Servers)
		}
		if err != nil {
			found[id] = withEffect(faultFromError(err), "%s cannot join", nameOf(id))
		} else if ctx.Err() != nil || time.Since(answered) > 2*askTimeout {
			return // the other answers are too old
		}
	}
}

// makeChange carries out a change, unless the servers are no longer those for which it was planned: a server that has left
// meanwhile must not come back.
func (l *leader) makeChange(ctx context.Context, c membership.Change, plannedFor []raft.Server) error {
	if l.raft.reconfiguring.Acquire(ctx) != nil {
		return nil // The leadership has ended.
	}
	defer l.raft.reconfiguring.Release()
	if !slices.Equal(plannedFor, l.raft.servers()) {
		return nil
	}
	err := l.reconfigure(ctx, c)
	if ctx.Err() != nil || errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrLeadershipLost) {
		return nil // the next leader plans the change again
	}
	return err
}

// reconfigure has raft commit a change, and logs it.
func (l *leader) reconfigure(ctx context.Context, c membership.Change) (err error) {
	switch id := raft.ServerID(c.ID); c.Kind {
	case membership.Move, membership.Vacate:
		err = l.raft.await(ctx, l.raft.transport.changeAddress(ctx, id, raft.ServerAddress(c.Address)))
	case membership.AddNonvoter:
		err = l.raft.await(ctx, l.raft.AddNonvoter(id, raft.ServerAddress(c.Address), 0, enqueueTimeout))
	case membership.Promote:
		err = l.raft.await(ctx, l.raft.AddVoter(id, l.raft.server(c.ID).Address, 0, enqueueTimeout))
	case membership.Demote:
		err = l.raft.await(ctx, l.raft.DemoteVoter(id, 0, enqueueTimeout))
	case membership.Remove:
		err = l.raft.await(ctx, l.raft.RemoveServer(id, 0, enqueueTimeout))
	}
	if err != nil {
		return err
	}
	l.logger.Info(string(c.Kind), "member", nameOf(c.ID), "id", c.ID, "reason", c.Reason)
	if c.Event != "" {
		l.events.Add(c.Event)
	}
	return nil
}
