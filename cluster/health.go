package cluster

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"postraft/cluster/peer"
)

// serverHealth is what the leader knows about a server. The leader asks every server for its status at least twice a second.
type serverHealth struct {
	status     peerStatus // its latest answer
	answered   bool       // it has answered this leader at least once
	err        error      // why it did not answer the latest request; nil if it did
	behind     uint64     // how many committed entries it lacked then
	lastAnswer time.Time  // when it answered last; before its first answer, see leader.newHealth
	// healthySince is since when it has answered every time, been caught up and been able to write; zero if it is not healthy.
	healthySince time.Time
	beingAsked   bool // a request is under way
	proving
	wrongTables string // how its tables differ from the majority's, empty if they do not; it must not vote with them
}

// isHealthyFor reports whether the server has been healthy for this time.
func (s serverHealth) isHealthyFor(d time.Duration) bool {
	return !s.healthySince.IsZero() && time.Since(s.healthySince) >= d
}

// isSteady reports whether the server has been healthy for so long that gossip must have found it.
func (s serverHealth) isSteady() bool { return s.isHealthyFor(2 * gossipSettles) }

// silentAfter is how long a server must not answer to count as silent.
const silentAfter = 2 * time.Second

// answersNow reports whether the server answers, or has done so a moment ago.
func (s serverHealth) answersNow() bool {
	return s.answered && (s.err == nil || time.Since(s.lastAnswer) < silentAfter)
}

// silentFor returns for how long the server has not answered, 0 if it answers or was not asked yet.
func (s serverHealth) silentFor() time.Duration {
	if s.err == nil || s.answersNow() {
		return 0
	}
	return time.Since(s.lastAnswer)
}

// isFit reports whether a server answers, has caught up with the commit index, and can write.
func isFit(a answer[peerStatus], commit uint64) bool {
	return a.err == nil && a.value.AppliedIndex > 0 && a.value.AppliedIndex+maxLag >= commit && a.value.Disk == ""
}

// update takes the answer of a round. commit is the commit index from before the server was asked.
func (s *serverHealth) update(a answer[peerStatus], commit uint64) {
	s.err, s.behind = a.err, commit-min(commit, a.value.AppliedIndex)
	if !isFit(a, commit) {
		s.healthySince = time.Time{}
	} else if s.healthySince.IsZero() {
		s.healthySince = time.Now()
	}
	if s.err == nil {
		s.status, s.answered, s.lastAnswer = a.value, true, time.Now()
	}
}

// healthOf returns what is known about a server.
func (l *leader) healthOf(id string) serverHealth {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s, ok := l.health[id]; ok {
		return *s
	}
	return *l.newHealth(id)
}

// newHealth returns what is known about a server before its first answer. Its silence under earlier leaders counts: where
// relays are replaced often, no leader lasts for RemoveAfter.
func (l *leader) newHealth(id string) *serverHealth {
	return &serverHealth{lastAnswer: time.Now().Add(-l.silentBefore[id])}
}

// setWrongTables records how the tables of a server differ from the majority's.
func (l *leader) setWrongTables(id, how string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s, ok := l.health[id]; ok {
		s.wrongTables = how
	}
}

// checkSupport returns an error if some server of the cluster may not support commands of a level.
//
// The error is ErrRefused if a server is known not to support them. It is peer.ErrNotDone, so that the caller tries again,
// if a server is alive but has not reported its level yet. A server that is away and has never reported is ignored: if it
// does not support the command, it stops with a clear error when it comes back.
func (l *leader) checkSupport(level int) error {
	for _, id := range l.raft.serverIDs() {
		s := l.healthOf(id)
		_, alive := l.peers.members.Member(id)
		switch {
		case s.answered && s.status.Level < level:
			return fmt.Errorf("%w: %s runs version %s, which does not support this command: upgrade it first", ErrRefused, nameOf(id),
				cmp.Or(s.status.Version, "unknown"))
		case !s.answered && alive:
			return fmt.Errorf("%w: %s has not reported yet which commands it supports", peer.ErrNotDone, nameOf(id))
		}
	}
	return nil
}

// faultAfter is how long a fault must last before it is shown and logged. By then an election, a restart or a short cut of the
// network is over, and gossip has noticed if a process has ended.
const faultAfter = 10 * time.Second

// gossipSettles is how long gossip may take to find a member that starts or comes back. If a firewall blocks the gossip port of a
// member, gossip hears it again for some seconds now and then.
const gossipSettles = 20 * time.Second

// A report is what the leader knows of the members. The other nodes ask it for its report (survey.go).
type report struct {
	Faults    map[string]string `json:"faults,omitempty"`    // what is wrong with members, in words for an operator, by server id
	Answering []string          `json:"answering,omitempty"` // ids of the servers that answer the leader

	AllWatched []WatchedFile            `json:"all_watched,omitempty"` // of all servers
	Silent     map[string]time.Duration `json:"silent,omitempty"`      // for how long the other servers have not answered, by id
}

// publishFaults replaces the faults by those that the leader has found in this round. It shows and logs those that have
// lasted for faultAfter.
func (l *leader) publishFaults(found map[string]string) {
	r := &report{Faults: map[string]string{}, Silent: map[string]time.Duration{}}
	l.faulty.set(slices.Collect(maps.Keys(found)))
	for _, id := range l.faulty.longerThan(faultAfter) {
		r.Faults[id] = found[id]
		if _, known := l.report.Load().Faults[id]; !known {
			l.logger.Warn("a member has a fault", "member", nameOf(id), "fault", found[id])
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
func (l *leader) isSilent(id string) bool { return l.report.Load().Silent[id] >= silentAfter }

// A lasting is a set of ids that knows how long each has been in it without a break. Its methods may be called from any
// goroutine.
type lasting struct {
	mu    sync.Mutex
	since map[string]time.Time // guarded by mu
}

// set replaces the ids.
func (l *lasting) set(ids []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	since := map[string]time.Time{}
	for _, id := range ids {
		since[id] = cmp.Or(l.since[id], time.Now())
	}
	l.since = since
}

// longerThan returns the ids that have been in the set for this time, sorted.
func (l *lasting) longerThan(d time.Duration) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(l.since)), func(id string) bool { return time.Since(l.since[id]) < d })
}

// serverFaults returns what is wrong with the servers as of the latest round. It leaves out those that gossip calls failed,
// because each node sees that without the leader.
func (l *leader) serverFaults() map[string]string {
	found := map[string]string{}
	steady := slices.DeleteFunc(l.raft.serverIDs(), func(id string) bool { return !l.healthOf(id).isSteady() })
	unheard := map[string]int{} // by how many steady servers
	for _, id := range steady {
		for _, other := range l.healthOf(id).status.Unheard {
			unheard[other]++
		}
	}
	for _, id := range l.raft.serverIDs() {
		s := l.healthOf(id)
		m, alive := l.peers.members.Member(id)
		switch {
		case s.wrongTables != "":
			found[id] = s.wrongTables
		case s.err != nil && alive:
			found[id] = fmt.Sprintf("%s gets no entries: %s", nameOf(id), describeSilence(m.Address, s.err))
		case s.err != nil:
		case s.status.Disk != "":
			found[id] = s.status.Disk
		case s.isSteady() && 2*unheard[id] >= len(steady) && m.Gossip != "":
			found[id] = fmt.Sprintf("%s gets no gossip: %s", nameOf(id), describeSilence(m.Gossip, context.DeadlineExceeded))
		case s.status.LeaderSilent:
			found[id] = describeLeaderSilence(id)
		case s.behind > maxLag:
			found[id] = fmt.Sprintf("%s is %d entries behind", nameOf(id), s.behind)
		}
	}
	return found
}

// describeLeaderSilence says that a server gets entries from the leader, but no answers to its requests.
func describeLeaderSilence(id string) string {
	return fmt.Sprintf("changes on %s wait: the leader's port does not answer there; does a firewall block it?", nameOf(id))
}
