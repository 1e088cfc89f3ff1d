package cluster

// This file is the leader's side of the agreed time; time.go defines the clocks. Each status request repeats three steps:
//
//  1. The leader notes the clocks in the server's answer (readClocks).
//  2. It takes the median of the voters' wall clocks (updateAgreedTime).
//  3. Its next request gives the server the result, converted to the server's uptime (notice.setTime).
//
// Invariant: the leader keeps every clock as a clockEpoch on its own uptime, that is, as what the clock showed when the leader's run
// began. That makes answers comparable although they arrive at different moments. A zero epoch means "unknown".

import (
	"fmt"
	"slices"
	"time"

	"postraft/cluster/internal/consensus"
)

// A clockReading is what one answer of a server says about its three clocks. It is zero if there is no usable answer.
type clockReading struct {
	run         uint64        // identifies the run of the server that has answered
	wall        clockEpoch    // the server's wall clock, which is its vote
	agreed      clockEpoch    // the agreed time that the server has from this or an earlier leader
	uptimeAhead time.Duration // the server's uptime minus the leader's
}

// readClocks evaluates an answer that has just arrived. askedAt is the leader's uptime when it sent the request.
func (l *leader) readClocks(reply answer[peerStatus], askedAt time.Duration) clockReading {
	if reply.err != nil {
		return clockReading{}
	}
	roundTrip := l.uptime() - askedAt
	if roundTrip > askTimeout {
		return clockReading{} // The leader was paused while it waited, so it cannot tell how old the answer is.
	}

	// As in NTP, the server is assumed to have read its clocks halfway through the round trip.
	answeredAt := askedAt + roundTrip/2
	status := reply.value
	reading := clockReading{
		run:         status.Statement.Run,
		uptimeAhead: status.Statement.Clock - answeredAt,
	}
	if !status.Now.IsZero() {
		reading.wall = epochOf(status.Now, answeredAt)
	}
	if !status.Agreed.IsZero() {
		reading.agreed = epochOf(status.Agreed, answeredAt)
	}
	return reading
}

// updateAgreedTime counts the latest votes, and stores and returns the result. No other function changes the leader's agreed time.
func (l *leader) updateAgreedTime() clockEpoch {
	voters := l.healthOfVoters()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.time = voteOnTime(voters, l.time)
	return l.time
}

// peekAgreedTime returns what updateAgreedTime would, without storing it.
func (l *leader) peekAgreedTime() clockEpoch {
	voters := l.healthOfVoters()
	l.mu.Lock()
	defer l.mu.Unlock()
	return voteOnTime(voters, l.time)
}

func (l *leader) healthOfVoters() []serverHealth {
	var voters []serverHealth
	for _, id := range l.raft.voters() {
		voters = append(voters, l.healthOf(id))
	}
	return voters
}

// voteOnTime returns the agreed time, or zero if it is too early to tell. The previous result stands in for voters that are down.
func voteOnTime(voters []serverHealth, previous clockEpoch) clockEpoch {
	var votes, remembered []clockEpoch
	for _, voter := range voters {
		votes = append(votes, voter.clocks.wall)
		remembered = append(remembered, voter.clocks.agreed)
	}
	if previous == 0 {
		if !canHoldFirstVote(voters) {
			return 0
		}
		// This leader lost the previous result when it restarted, but the voters that kept running still have it.
		previous = agreedEpoch(remembered, 0)
	}
	return agreedEpoch(votes, previous)
}

// canHoldFirstVote reports whether a leader without a previous result has enough answers. A wrong clock must not win by answering first.
// So the request to each voter must have succeeded or failed, and a majority must have answered.
func canHoldFirstVote(voters []serverHealth) bool {
	isPending := func(s serverHealth) bool { return !s.answered && s.err == nil }
	hasVoted := func(s serverHealth) bool { return s.clocks.wall != 0 }
	return !slices.ContainsFunc(voters, isPending) && consensus.IsMajority(voters, hasVoted)
}

// setTime puts the agreed time, if it is known, into the status request for a server.
func (n *notice) setTime(agreed clockEpoch, leaderUptime time.Duration, server clockReading) {
	if agreed == 0 {
		return
	}
	n.Now = agreed.at(leaderUptime)
	if server.run == 0 {
		return // Without an answer, the server's uptime is unknown.
	}
	// If the leader's run began at 12:00 and the server has been up ten minutes longer, the server's run began at 11:50.
	n.Time = runEpoch{
		Run:   server.run,
		Epoch: agreed - clockEpoch(server.uptimeAhead),
	}
}

// describeClockFault returns a warning if the wall clock of a server is known to be wrong, and otherwise "".
func describeClockFault(id string, wall, agreed clockEpoch) string {
	if wall == 0 || agreed == 0 {
		return ""
	}
	ahead := wall.aheadOf(agreed)
	if ahead.Abs() <= clockTolerance {
		return ""
	}
	direction := "ahead of"
	if ahead < 0 {
		direction = "behind"
	}
	return fmt.Sprintf("the clock of %s is %v %s the time on which the voters agree: check the time synchronization of the hosts",
		nameOf(id), ahead.Abs().Round(time.Second), direction)
}
