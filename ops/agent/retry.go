package agent

import (
	"cmp"
	"context"
	"net"
	"sync/atomic"
	"time"

	"postraft/dict/base/wait"
	"postraft/ops/host/task"
)

// Lookups through master(8) do not depend on the agent's other ports, sockets and files. If one of
// those fails, the agent runs without it, reports a warning, and retries until it works.

const (
	// retryInterval is the time between two attempts.
	retryInterval = 10 * time.Second

	// attemptTimeout limits one attempt. The start of the agent waits for the first one.
	attemptTimeout = 3 * time.Second
)

// An attempt establishes or verifies some condition. It returns nil if the condition holds.
type attempt func(ctx context.Context) error

// retryLoop makes the first attempt before it returns, and repeats it in the background until ctx
// ends. The failure is reported as a warning for as long as the attempts fail.
func (a *agent) retryLoop(ctx context.Context, failure task.Failure, try attempt) {
	tryOnce := func() {
		attemptCtx, cancel := context.WithTimeout(ctx, attemptTimeout)
		defer cancel()
		err := try(attemptCtx)
		if ctx.Err() == nil {
			a.warnings.Report(failure, err)
		}
	}
	tryOnce()

	interval := cmp.Or(a.options.WatchPoll, retryInterval)
	a.tasks.Go(func() {
		wait.Sleep(ctx, interval)
		task.Every(ctx, interval, tryOnce)
	})
}

// ensureServing returns an attempt that opens a listener and serves it in the background, unless
// the previous listener is still being served.
func (a *agent) ensureServing(listen func(context.Context) (net.Listener, error), serve func(net.Listener) error) attempt {
	var serving atomic.Bool
	return func(ctx context.Context) error {
		if serving.Load() {
			return nil
		}
		listener, err := listen(ctx)
		if err != nil {
			return err
		}
		serving.Store(true)
		a.tasks.Go(func() {
			if err := serve(listener); err != nil {
				a.log.Error("listener failed and will be reopened", "address", listener.Addr(), "err", err)
				serving.Store(false)
			}
		})
		return nil
	}
}
