package history

// The history normally forgets only its oldest records, to stay within its memory limit. This file remembers the other cases in which
// a node has discarded history, so that an operator can learn why a change can no longer be undone there.

import (
	"slices"
	"time"
)

// maxLosses is how many losses a History remembers. The log has all of them.
const maxLosses = 16

// A Loss says that this node has discarded history other than by ordinary eviction. Losses are not replicated.
type Loss struct {
	Table  string // empty if any table may be affected
	Reason string
	Time   time.Time // by the clock of this node
}

// Losses returns the latest losses since the start of this node, oldest first, and at most one for each table.
func (h *History) Losses() []Loss {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.losses)
}

func (h *History) reportLossLocked(name, reason string) {
	h.logger.Warn("history discarded", "table", name, "reason", reason)
	h.losses = slices.DeleteFunc(h.losses, func(l Loss) bool { return l.Table == name })
	if len(h.losses) == maxLosses {
		h.losses = slices.Delete(h.losses, 0, 1)
	}
	h.losses = append(h.losses, Loss{Table: name, Reason: reason, Time: time.Now()})
}
