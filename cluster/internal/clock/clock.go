// Package clock finds the time on which the voters of a cluster agree. Temporary entries and tokens end at that time, so that one wrong
// wall clock among three voters ends nothing early or late.
//
// A clock is represented by its Epoch: what it showed when the monotonic clock of the observer showed zero. An Epoch stays the same while
// time passes, and changes only if the clock is set or drifts.
//
// The leader reads the wall clock of each voter with every status request, and takes the median (Agree). It tells each node what the
// agreed time was at the node's own zero. That stays true however late it arrives, and the node keeps it when the leader fails.
// A leader that has restarted since gets the previous time from the other voters.
//
// This package reads no clock and sends no message.
package clock

import (
	"slices"
	"time"
)

// Tolerance is how far a wall clock may be from the agreed time before an operator should correct it.
const Tolerance = 5 * time.Second

// An Epoch is the Unix time of a clock, in nanoseconds, at the zero of a monotonic clock. Zero means that it is not known.
type Epoch int64

// EpochOf returns the epoch of a clock that showed wall when the monotonic clock showed monotonic.
func EpochOf(wall time.Time, monotonic time.Duration) Epoch {
	return Epoch(wall.UnixNano() - int64(monotonic))
}

// At returns what the clock shows when the monotonic clock shows monotonic.
func (e Epoch) At(monotonic time.Duration) time.Time {
	return time.Unix(0, int64(e)+int64(monotonic))
}

// AheadOf returns how much later the clock is than another one.
func (e Epoch) AheadOf(other Epoch) time.Duration {
	return time.Duration(e - other)
}

// Agree returns the agreed time, given the clock of each voter and the time that was agreed before. It returns zero if neither is known.
//
// The previous time takes the vote of a voter that does not answer. So it decides between two clocks that disagree, while a majority
// can still correct it. Without a previous time the earlier clock wins, because an entry had better end late than early.
func Agree(voters []Epoch, previous Epoch) Epoch {
	var votes []Epoch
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
	if previous != 0 && later.AheadOf(previous).Abs() < earlier.AheadOf(previous).Abs() {
		return later
	}
	return earlier
}
