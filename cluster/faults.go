package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"postraft/cluster/nodestatus"
	"postraft/cluster/peer"
)

// This file turns what the leader knows about the servers (health.go) into faults that an operator can act on.

// faultAfter is how long a fault must last before it is shown and logged. By then an election, a restart or a short network
// outage is over, and gossip has noticed if a process has ended.
const faultAfter = 10 * time.Second

// gossipSettles is how long gossip may take to find a member that starts or comes back. If a firewall blocks the gossip port of a
// member, gossip still hears it for a few seconds now and then.
const gossipSettles = 20 * time.Second

// A report is what the leader knows of the members. The other nodes ask it for its report (survey.go).
type report struct {
	Faults     map[string]string           `json:"faults,omitempty"`      // what is wrong with members, in words for an operator, by server id
	FaultParts map[string]nodestatus.Fault `json:"fault_parts,omitempty"` // the same faults in parts; see setFault
	Answering  []string                    `json:"answering,omitempty"`   // ids of the servers that answer the leader

	FailingDisks []string `json:"failing_disks,omitempty"` // ids of the servers that cannot write

	// TwoClusters is set while the leader admits no new node, because another cluster has the same secret.
	TwoClusters nodestatus.Condition `json:"two_clusters,omitzero"`

	AllWatched []WatchedFile            `json:"all_watched,omitempty"` // of all servers
	Silent     map[string]time.Duration `json:"silent,omitempty"`      // for how long the other servers have not answered, by id
}

// publishFaults replaces the report. Of the faults that the leader has found in this round, it shows and logs those that have
// lasted for faultAfter.
func (l *leader) publishFaults(found map[string]nodestatus.Fault) {
	if l.raft.isStalled() {
		return // The survey fetches the report of this node's successor.
	}
	r := &report{
		Silent:      map[string]time.Duration{},
		TwoClusters: l.twoClusters,
	}
	l.faulty.set(slices.Collect(maps.Keys(found)))
	for _, id := range l.faulty.longerThan(faultAfter) {
		r.setFault(id, found[id])
		if l.healthOf(id).status.Disk != "" {
			r.FailingDisks = append(r.FailingDisks, id)
		}
		if _, known := l.report.Load().Faults[id]; !known {
			l.logger.Warn("member is unhealthy", "member", nameOf(id), "fault", found[id].String())
		}
	}
	for _, id := range l.raft.serverIDs() {
		s := l.healthOf(id)
		r.AllWatched = append(r.AllWatched, s.status.Watched...)
		if s.answersNow() {
			r.Answering = append(r.Answering, id)
		} else {
			r.Silent[id] = time.Since(s.lastAnswer)
		}
	}
	l.report.Store(r)
}

// isSilent reports whether a request to a server would only wait for its timeout.
func (l *leader) isSilent(id string) bool {
	return l.report.Load().Silent[id] >= silentAfter
}

// serverFaults returns what is wrong with the servers as of the latest round, by id.
func (l *leader) serverFaults() map[string]nodestatus.Fault {
	found := map[string]nodestatus.Fault{}
	unheard := l.unheardByGossip()
	for _, id := range l.raft.serverIDs() {
		if fault := l.faultOf(id, unheard[id]); fault != (nodestatus.Fault{}) {
			found[id] = fault
		}
	}
	return found
}

// unheardByGossip returns the healthy servers whose gossip at least half of the healthy servers do not hear.
func (l *leader) unheardByGossip() map[string]bool {
	steady := slices.DeleteFunc(l.raft.serverIDs(), func(id string) bool { return !l.healthOf(id).isSteady() })
	complaints := map[string]int{}
	for _, id := range steady {
		for _, other := range l.healthOf(id).status.Unheard {
			complaints[other]++
		}
	}
	unheard := map[string]bool{}
	for _, id := range steady {
		unheard[id] = 2*complaints[id] >= len(steady)
	}
	return unheard
}

// faultOf returns the most important fault of a server, or zero if it has none. A server that gossip calls failed has none,
// because each node sees that without the leader.
func (l *leader) faultOf(id string, unheard bool) nodestatus.Fault {
	s := l.healthOf(id)
	m, alive := l.peers.members.Member(id)
	name := nameOf(id)
	switch {
	case s.wrongTables != "":
		return nodestatus.Fault{Text: s.wrongTables}
	case l.differing[id] != 0:
		return describeDifference(id, l.id, l.differing[id])
	case s.err != nil && alive:
		return withEffect(l.peers.describeLink(m.Address, s.err), "%s is not receiving log entries", name)
	case s.err != nil:
		return nodestatus.Fault{}
	case s.status.Disk != "":
		return s.status.DiskParts
	case s.stalled || !s.status.Led:
		return withEffect(l.peers.describeLink(l.peers.address(id), peer.ErrStalled), "%s is not receiving log entries", name)
	case s.status.LeaderFault != "":
		return s.status.LeaderFaultParts
	case s.status.LeaderSilent:
		return describeLeaderFault(id, l.id, describeBlockedPort(l.peers.port.Address()))
	case unheard && m.Gossip != "":
		return withEffect(describeBlockedPort(m.Gossip), "%s is not receiving gossip", name)
	case s.behind > maxLag:
		return nodestatus.Fault{Text: fmt.Sprintf("%s is %d entries behind", name, s.behind)}
	}
	return nodestatus.Fault{Text: describeClockFault(id, s.clocks.wall, l.peekAgreedTime())}
}

// describeLeaderFault says that a server gets no answers from the leader. link describes the cause.
func describeLeaderFault(id, leader string, link nodestatus.Fault) nodestatus.Fault {
	return withEffect(link, "writes on %s fail, because it cannot reach the leader %s", nameOf(id), nameOf(leader))
}

// describeLink names the port and the likely cause, after a request to the node at HOST:PORT has failed with err.
func (p *peers) describeLink(address string, err error) nodestatus.Fault {
	if dialErr := p.port.DialError(address); dialErr != nil {
		err = dialErr
	}
	switch {
	case errors.Is(err, peer.ErrStalled):
		host, port, _ := net.SplitHostPort(address)
		return nodestatus.Fault{
			Text:   fmt.Sprintf("its port %s at %s accepts connections, but transfers stall", port, host),
			Advice: "the link probably drops large packets: check the MTU along the path",
		}
	case isBlocked(err):
		return describeBlockedPort(address)
	}
	return nodestatus.Fault{Text: fmt.Sprintf("cannot connect to its port at %s: %v", address, err)}
}

func describeBlockedPort(address string) nodestatus.Fault {
	host, port, _ := net.SplitHostPort(address)
	return nodestatus.Fault{Text: fmt.Sprintf("its port %s is unreachable at %s", port, host), Advice: "check the firewall"}
}

// isBlocked reports whether an error is one that a firewall causes, by dropping or by rejecting packets. A blackhole route causes EINVAL.
func isBlocked(err error) bool {
	causes := []error{context.DeadlineExceeded, os.ErrDeadlineExceeded, syscall.ECONNREFUSED, syscall.EHOSTUNREACH,
		syscall.ENETUNREACH, syscall.ETIMEDOUT, syscall.EPERM, syscall.EACCES, syscall.EINVAL}
	return slices.ContainsFunc(causes, func(cause error) bool { return errors.Is(err, cause) })
}

// A lasting is a set of ids that knows how long each has been in it without a break. Its methods may be called from any
// goroutine.
type lasting struct {
	mu    sync.Mutex
	since map[string]time.Time // guarded by mu
}

func (l *lasting) set(ids []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	since := map[string]time.Time{}
	for _, id := range ids {
		began, known := l.since[id]
		if !known {
			began = time.Now()
		}
		since[id] = began
	}
	l.since = since
}

// longerThan returns the ids that have been in the set for this time, sorted.
func (l *lasting) longerThan(d time.Duration) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(l.since)), func(id string) bool { return time.Since(l.since[id]) < d })
}
