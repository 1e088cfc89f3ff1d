package cluster

import (
	"context"
	"fmt"
	"time"

	"postraft/cluster/internal/clock"
	"postraft/cluster/internal/wait"
)

// This file carries the readings and the result of package clock between the leader and the other nodes.

const (
	// agreedTimeLevel is the level of commands of the first release whose leader finds the agreed time.
	agreedTimeLevel = 7

	// agreementPoll is how often WaitForTime looks for the leader's first notice.
	agreementPoll = 10 * time.Millisecond
)

// An agreedTime is the part of a notice that tells a server the time.
type agreedTime struct {
	Run   uint64      // of the server; see freshness.Statement
	Epoch clock.Epoch // on the server's monotonic clock
}

// A clockReading is what one answer of a server says about its clocks.
type clockReading struct {
	run       uint64
	wall      clock.Epoch   // on the leader's monotonic clock
	monotonic time.Duration // the server's monotonic clock minus the leader's
}

// Now returns the time on which the voters agree. Until a leader has told this node, it is the node's own time; see WaitForTime.
func (n *Node) Now() time.Time {
	epoch := clock.Epoch(n.agreed.Load())
	if epoch == 0 {
		return n.cfg.WallClock()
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
		if n.ctx.Err() != nil {
			return ErrClosed
		}
		if ctx.Err() != nil {
			return fmt.Errorf("%w has told this node the time", ErrNoLeader)
		}
		wait.Sleep(ctx, agreementPoll)
	}
	return nil
}

// clockOffset returns how far the wall clock of this node is ahead of the agreed time.
func (n *Node) clockOffset() time.Duration {
	return n.cfg.WallClock().Round(0).Sub(n.Now())
}

// takeAgreedTime takes the time from a leader's notice, unless that is for an earlier run of this node.
func (n *Node) takeAgreedTime(told agreedTime) {
	if told.Epoch != 0 && told.Run == n.lookups.run {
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
	return reading
}

// agreeOnTime returns the agreed time, or zero if it is not known yet.
func (l *leader) agreeOnTime() clock.Epoch {
	var votes []clock.Epoch
	wereAllAsked := true
	for _, id := range l.raft.voters() {
		s := l.healthOf(id)
		votes = append(votes, s.clocks.wall)
		wereAllAsked = wereAllAsked && (s.answered || s.err != nil)
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	// The first answer may be that of the wrong clock.
	if l.time != 0 || wereAllAsked {
		l.time = clock.Agree(votes, l.time)
	}
	return l.time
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
