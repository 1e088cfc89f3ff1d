package sourcesync

import (
	"context"
	"time"

	"postraft/ops/api"
)

// minSyncTimeout limits one sync, so that a server which hangs is given up. A table with a longer interval gets that interval instead.
const minSyncTimeout = 2 * time.Minute

// syncTimeout returns how long one sync of the table may take.
func (t Table) syncTimeout() time.Duration {
	return max(minSyncTimeout, t.Every)
}

func (t Table) withSyncTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	timeout := t.syncTimeout()
	tooSlow := api.Errorf(api.Retry, "timed out after %v", timeout).Advise("increase source_interval to allow more time")
	return context.WithTimeoutCause(ctx, timeout, tooSlow)
}
