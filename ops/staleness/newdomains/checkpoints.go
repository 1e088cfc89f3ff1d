package newdomains

// Some changes of a table add domains that cannot be listed, such as a new regular expression. The version from before such a change is
// then kept as a checkpoint, for as long as the added domains count as new. A domain is new if a checkpoint lacks it.

import (
	"slices"
	"time"

	"postraft/dict/stale"
)

// maxCheckpoints limits the memory for one table.
const maxCheckpoints = 16

type checkpoint struct {
	version   Version   // the table before the change
	changedAt time.Time // the time of the change
}

// checkpoints are those of one table, oldest first. The methods never modify the slice, because lookups read it without a lock.
type checkpoints []checkpoint

// recentlyLacked reports whether the table lacked a domain before a recent change.
func (all checkpoints) recentlyLacked(domain []byte) bool {
	return slices.ContainsFunc(all, func(c checkpoint) bool {
		return stale.IsRecent(c.changedAt) && c.version.lacks(domain)
	})
}

// with returns the checkpoints with one more.
//
// If there are maxCheckpoints already, the newest of them is dropped. The domains that its change has added stay new, because the older
// checkpoints lack them too. They only expire earlier, together with those checkpoints.
func (all checkpoints) with(before Version, changedAt time.Time) checkpoints {
	kept := all[:min(len(all), maxCheckpoints-1)]
	return append(slices.Clone(kept), checkpoint{version: before, changedAt: changedAt})
}

func (all checkpoints) withoutExpired() checkpoints {
	return slices.DeleteFunc(slices.Clone(all), func(c checkpoint) bool { return !stale.IsRecent(c.changedAt) })
}
