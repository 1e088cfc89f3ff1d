package sourcesync

// A database server or a command can hang without ever failing. This file limits the time of one sync, so that the table gets an error
// and another attempt.

import (
	"context"
	"time"

	"postraft/ops/api"
)

// minSyncTimeout limits one sync. A table with a longer source_interval gets that interval instead.
const minSyncTimeout = 2 * time.Minute

// syncTimeout returns how long one sync of the table may take.
func (t Table) syncTimeout() time.Duration {
	return max(minSyncTimeout, t.Every)
}

// withSyncTimeout returns the context for one sync. When it expires, its cause tells the operator how to allow more time.
func (t Table) withSyncTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	timeout := t.syncTimeout()
	tooSlow := api.Errorf(api.Retry, "timed out after %v", timeout).Advise("increase source_interval to allow more time")
	return context.WithTimeoutCause(ctx, timeout, tooSlow)
}
