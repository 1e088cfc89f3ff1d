package cluster

import (
	"time"

	"postraft/cluster/internal/freshness"
	"postraft/cluster/internal/membership"
)

// serverHealth is what the leader knows about a server. The leader asks every server for its status at least twice a second.
type serverHealth struct {
	status     peerStatus // its latest answer
	answered   bool       // it has answered this leader at least once
	err        error      // why it did not answer the latest request; nil if it did
	behind     uint64     // how many committed entries it lacked then
	stalled    bool       // it lacked committed entries, and had received nothing since its previous answer
	lastAnswer time.Time  // when it answered last; before its first answer, see leader.newHealth
	// healthySince is since when it has answered every time, been caught up and been able to write; zero if it is not healthy.
	healthySince time.Time
	beingAsked   bool // a request is under way
	prover       freshness.Prover
	clocks       clockReading // from its latest answer
	wrongTables  string       // how its tables differ from the majority's, empty if they do not; it must not vote with them
}

func (s serverHealth) isHealthyFor(d time.Duration) bool {
	return !s.healthySince.IsZero() && time.Since(s.healthySince) >= d
}

// isSteady reports whether the server has been healthy long enough for gossip to have found it.
func (s serverHealth) isSteady() bool { return s.isHealthyFor(2 * gossipSettles) }

// maxLag is how many committed entries a healthy server may lack.
const maxLag = 256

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

// summary returns what the rules of membership need to know. stableFor is Config.StableFor.
func (s serverHealth) summary(stableFor time.Duration) membership.Health {
	return membership.Health{
		Reachable:      s.answersNow(),
		UnreachableFor: s.silentFor(),
		LastAnswer:     s.lastAnswer,
		Stable:         s.isHealthyFor(stableFor),
		Diverged:       s.wrongTables != "",
		Leaving:        s.status.Leaving,
		AppliedIndex:   s.status.AppliedIndex,
	}
}

// isFit reports whether a server answers, has caught up with the commit index, and can write.
func isFit(a answer[peerStatus], commit uint64) bool {
	return a.err == nil && a.value.AppliedIndex > 0 && a.value.AppliedIndex+maxLag >= commit && a.value.Disk == ""
}

// update takes the answer of a round. commit is the commit index from before the server was asked.
func (s *serverHealth) update(a answer[peerStatus], commit uint64) {
	s.err = a.err
	s.behind = commit - min(commit, a.value.AppliedIndex)
	s.stalled = a.value.storedIndex() < commit && a.value.storedIndex() == s.status.storedIndex() && a.value.Received == s.status.Received
	if !isFit(a, commit) {
		s.healthySince = time.Time{}
	} else if s.healthySince.IsZero() {
		s.healthySince = time.Now()
	}
	if s.err == nil {
		s.status, s.answered, s.lastAnswer = a.value, true, time.Now()
	}
}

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
