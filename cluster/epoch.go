package cluster

// This file finds the time on which the voters of a cluster agree. Temporary entries and tokens end at that time, so that one wrong wall
// clock among three voters ends nothing early or late. time.go defines the clocks, and timevote.go collects the votes.
//
// A clock is represented by its epoch: what it showed when the monotonic clock of the observer showed zero. An epoch stays the same while
// time passes, and changes only if the clock is set or drifts.
//
// This file reads no clock and sends no message.

import (
	"slices"
	"time"
)

// clockTolerance is how far a wall clock may be from the agreed time before an operator should correct it.
const clockTolerance = 5 * time.Second

// A clockEpoch is the Unix time of a clock, in nanoseconds, at the zero of a monotonic clock. Zero means that it is not known.
type clockEpoch int64

// epochOf returns the epoch of a clock that showed wall when the monotonic clock showed monotonic.
func epochOf(wall time.Time, monotonic time.Duration) clockEpoch {
	return clockEpoch(wall.UnixNano() - int64(monotonic))
}

// at returns what the clock shows when the monotonic clock shows monotonic.
func (e clockEpoch) at(monotonic time.Duration) time.Time {
	return time.Unix(0, int64(e)+int64(monotonic))
}

// aheadOf returns how much later the clock is than another one.
func (e clockEpoch) aheadOf(other clockEpoch) time.Duration {
	return time.Duration(e - other)
}

// agreedEpoch returns the agreed time, given the clock of each voter and the time that was agreed before. It returns zero if neither is
// known.
//
// The previous time takes the vote of a voter that does not answer. So it decides between two clocks that disagree, while a majority
// can still correct it. Without a previous time the earlier clock wins, because an entry had better end late than early.
func agreedEpoch(voters []clockEpoch, previous clockEpoch) clockEpoch {
	var votes []clockEpoch
	for _, vote := range voters {
		if vote == 0 {
			vote = previous
		}
		if vote != 0 {
			votes = append(votes, vote)
		}
	}
	if len(votes) == 0 {
		return previous
	}

	slices.Sort(votes)
	earlier := votes[(len(votes)-1)/2]
	later := votes[len(votes)/2]
	if previous != 0 && later.aheadOf(previous).Abs() < earlier.aheadOf(previous).Abs() {
		return later
	}
	return earlier
}
