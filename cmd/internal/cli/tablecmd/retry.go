package tablecmd

import (
	"context"
	"time"

	"postraft/dict/base/wait"
	"postraft/ops/api"
)

const (
	// bulkRetryInterval is the pause between two attempts of an import or an apply.
	bulkRetryInterval = 250 * time.Millisecond

	// minAttemptTimeout gives the last attempt a chance to complete.
	minAttemptTimeout = time.Second
)

// retryBulk repeats an idempotent change across restarts and failovers until the timeout. what names it. Once the outcome of an attempt
// is unknown, so is that of the command, unless a later attempt succeeds. wasUnknown then says that the result may not show the change.
func retryBulk[T any](ctx context.Context, timeout time.Duration, what string,
	attempt func(timeout time.Duration) (T, error)) (result T, wasUnknown bool, err error) {
	deadline := time.Now().Add(timeout)
	var reported *api.Error // the first unknown outcome, or else the first failure
	for {
		result, err = attempt(max(time.Until(deadline), minAttemptTimeout))
		if err == nil {
			return result, wasUnknown, nil
		}
		failure := api.Classify(err)
		if ctx.Err() != nil || !isRetryable(failure.Kind, reported != nil) {
			if wasUnknown {
				return result, wasUnknown, reported
			}
			return result, wasUnknown, err
		}

		if failure.Kind == api.UnknownOutcome && !wasUnknown {
			wasUnknown = true
			reported = failure.Advise("it is safe to repeat the %s", what)
		}
		if reported == nil {
			reported = failure
		}
		if !time.Now().Before(deadline) || !wait.Sleep(ctx, bulkRetryInterval) {
			return result, wasUnknown, reported
		}
	}
}

// isRetryable reports whether another attempt may succeed. An unreachable agent is only waited for
// if it has answered before, since it is then probably restarting.
func isRetryable(kind api.Kind, agentHasAnswered bool) bool {
	switch kind {
	case api.Retry, api.UnknownOutcome:
		return true
	case api.NoAgent:
		return agentHasAnswered
	default:
		return false
	}
}
