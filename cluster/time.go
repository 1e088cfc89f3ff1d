package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"postraft/cluster/internal/clock"
	"postraft/cluster/internal/consensus"
)

// This file carries the readings and the result of package clock between the leader and the other nodes.

// agreedTimeLevel is the level of commands of the first release whose leader finds the agreed time.
const agreedTimeLevel = 7

// An agreedTime is the part of a notice that tells a server the time.
type agreedTime struct {
	Run   uint64      // of the server; see freshness.Statement
	Epoch clock.Epoch // on the server's monotonic clock
}

// A clockReading is what one answer of a server says about its clocks.
type clockReading struct {
	run       uint64
	wall      clock.Epoch   // on the leader's monotonic clock
	agreed    clock.Epoch   // the agreed time that the server remembers, on the leader's monotonic clock
	monotonic time.Duration // the server's monotonic clock minus the leader's
}

// Now returns the time on which the voters agree. Until a leader has told this node, it is the node's own time; see WaitForTime.
func (n *Node) Now() time.Time {
	now := n.agreedNow()
	if now.IsZero() {
		return n.cfg.WallClock()
	}
	return now
}

// agreedNow returns the time on which the voters agree, or zero if no leader has told this node.
func (n *Node) agreedNow() time.Time {
	epoch := clock.Epoch(n.agreed.Load())
	if epoch == 0 {
		return time.Time{}
	}
	return epoch.At(n.uptime())
}

// WaitForTime returns once Now is the agreed time, which takes a moment after a start. Under a leader of an earlier release, Now remains
// the node's own time.
func (n *Node) WaitForTime(ctx context.Context) error {
	for n.agreed.Load() == 0 {
		leader, isAlive := n.members.Member(n.raft.leaderID())
		if isAlive && leader.Level < agreedTimeLevel {
			return nil
		}
		err := n.raft.backOff(ctx)
		if errors.Is(err, ErrClosed) {
			return err
		}
		if err != nil {
			return fmt.Errorf("this node has not learned the time on which the voters agree: %w", ErrNoLeader)
		}
	}
	return nil
}

// clockOffset returns how far the wall clock of this node is ahead of the agreed time.
func (n *Node) clockOffset() time.Duration {
	return n.cfg.WallClock().Round(0).Sub(n.Now())
}

// takeAgreedTime takes the time from a leader's notice, unless that is for an earlier run of this node.
func (n *Node) takeAgreedTime(told agreedTime) {
	if told.Epoch != 0 && n.lookups.isThisRun(told.Run) {
		n.agreed.Store(int64(told.Epoch))
	}
}

// readClocks returns what the answer to a status request says about the clocks of a server. asked is the leader's monotonic clock at the
// time of the request. The reading is zero if there is no answer, or if the leader was paused while it waited.
func (l *leader) readClocks(a answer[peerStatus], asked time.Duration) clockReading {
	roundTrip := l.uptime() - asked
	if a.err != nil || roundTrip > askTimeout {
		return clockReading{}
	}
	answered := asked + roundTrip/2
	reading := clockReading{run: a.value.Statement.Run, monotonic: a.value.Statement.Clock - answered}
	switch {
	case !a.value.Now.IsZero():
		reading.wall = clock.EpochOf(a.value.Now, answered)
	case !a.value.Started.IsZero(): // Earlier releases only tell when they started.
		reading.wall = clock.EpochOf(a.value.Started.Add(a.value.Uptime), answered)
	}
	if !a.value.Agreed.IsZero() {
		reading.agreed = clock.EpochOf(a.value.Agreed, answered)
	}
	return reading
}

// agreeOnTime returns the agreed time, or zero if it is not known yet.
func (l *leader) agreeOnTime() clock.Epoch {
	var voters []serverHealth
	var votes, remembered []clock.Epoch
	for _, id := range l.raft.voters() {
		s := l.healthOf(id)
		voters = append(voters, s)
		votes = append(votes, s.clocks.wall)
		remembered = append(remembered, s.clocks.agreed)
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	if l.time == 0 {
		if !hasEnoughClocks(voters) {
			return 0
		}
		l.time = clock.Agree(remembered, 0) // This leader has restarted, but other voters may have kept running.
	}
	l.time = clock.Agree(votes, l.time)
	return l.time
}

// hasEnoughClocks reports whether a leader that knows no agreed time may decide on one. The first answer may be that of the wrong clock.
// So each voter must have had its chance, and a majority must have answered.
func hasEnoughClocks(voters []serverHealth) bool {
	isAwaited := func(s serverHealth) bool { return !s.answered && s.err == nil }
	hasVoted := func(s serverHealth) bool {
		tellsNoTime := s.answered && s.status.Started.IsZero() // version 1.1 and earlier
		return s.clocks.wall != 0 || tellsNoTime
	}
	return !slices.ContainsFunc(voters, isAwaited) && consensus.IsMajority(voters, hasVoted)
}

// addTime adds the agreed time to the notice for a server, if it is known.
func (l *leader) addTime(told *notice, server clockReading) {
	agreed := l.agreeOnTime()
	if agreed == 0 {
		return
	}
	told.Now = agreed.At(l.uptime())
	if server.run != 0 {
		told.Time = agreedTime{Run: server.run, Epoch: agreed - clock.Epoch(server.monotonic)}
	}
}

// clockFault describes the wall clock of a server if it is wrong, and otherwise returns "".
func (l *leader) clockFault(id string, server clockReading) string {
	agreed := l.agreeOnTime()
	ahead := server.wall.AheadOf(agreed)
	if agreed == 0 || server.wall == 0 || ahead.Abs() <= clock.Tolerance {
		return ""
	}
	direction := "ahead of"
	if ahead < 0 {
		direction = "behind"
	}
	return fmt.Sprintf("the clock of %s is %v %s the time on which the voters agree: check the time synchronization of the hosts",
		nameOf(id), ahead.Abs().Round(time.Second), direction)
}
