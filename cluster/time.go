package cluster

// This file gives a node the time by which temporary entries and tokens expire. The host's own time will not do, because one wrong
// clock would end them early or late. A node therefore deals with three clocks:
//
//	wall clock    the host's time of day (Config.WallClock); it may be wrong, and may jump
//	uptime        the monotonic time since the node was opened; it never jumps, but restarts from zero with each run of the node
//	agreed time   the median of the voters' wall clocks, which the leader determines (see timevote.go)
//
// Invariant: agreed time = epoch + uptime. The epoch is the agreed time at which this run began, and only a leader supplies it. For
// example, with the epoch 12:00:00 and an uptime of 90 s it is 12:01:30, whatever the wall clock shows. An epoch does not age, so a
// delayed message does no harm, and the node keeps the time while there is no leader.

import (
	"context"
	"errors"
	"fmt"
	"time"

	"postraft/cluster/clustererr"
)

// A runEpoch is the message in which the leader gives a node its epoch. It is part of each status request.
type runEpoch struct {
	Run   uint64     // identifies the run of the receiver; see freshness.Statement
	Epoch clockEpoch // the agreed time at which that run began; zero if the leader does not know it yet
}

// setEpoch stores an epoch from the leader. It ignores one for an earlier run, whose uptime counted from another moment.
func (n *Node) setEpoch(received runEpoch) {
	if received.Epoch != 0 && n.lookups.isThisRun(received.Run) {
		n.epoch.Store(int64(received.Epoch))
	}
}

// Now returns the time on which the voters agree. Until a leader has sent the epoch, it returns the wall clock; see WaitForTime.
func (n *Node) Now() time.Time {
	now := n.agreedNow()
	if now.IsZero() {
		return n.cfg.WallClock()
	}
	return now
}

// agreedNow returns the time on which the voters agree, or zero if no leader has sent the epoch.
func (n *Node) agreedNow() time.Time {
	epoch := clockEpoch(n.epoch.Load())
	if epoch == 0 {
		return time.Time{}
	}
	return epoch.at(n.uptime())
}

// WaitForTime returns once Now is the agreed time, which takes a moment after a start.
func (n *Node) WaitForTime(ctx context.Context) error {
	for n.epoch.Load() == 0 {
		err := n.raft.backOff(ctx)
		if errors.Is(err, ErrClosed) {
			return err
		}
		if err != nil {
			return fmt.Errorf("this node has not learned the time on which the voters agree: %w", clustererr.ErrNoLeader)
		}
	}
	return nil
}

// clockOffset returns how far the wall clock of this node is ahead of the agreed time.
func (n *Node) clockOffset() time.Duration {
	wall := n.cfg.WallClock().Round(0) // Round(0) strips the monotonic reading, which Sub would otherwise prefer.
	return wall.Sub(n.Now())
}
