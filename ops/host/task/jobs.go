package task

import (
	"context"
	"sync"
)

// Jobs keeps one goroutine running for each item of a configuration that changes. S has all the settings of one job. The zero value has no
// jobs. Its methods must not be called concurrently.
type Jobs[S comparable] struct {
	byName  map[string]*job[S]
	running sync.WaitGroup
}

type job[S comparable] struct {
	settings  S
	cancel    context.CancelFunc
	isStopped bool
	doneCh    chan struct{} // closed when run has returned
}

// Reconcile makes the running jobs equal to the wanted ones, which are given by name. A job whose settings are unchanged is not disturbed.
// run must return when its context ends, which it does with ctx at the latest.
//
// Reconcile does not block. Yet two jobs of one name never overlap: the new one waits for the old one.
func (j *Jobs[S]) Reconcile(ctx context.Context, wanted map[string]S, run func(context.Context, S)) {
	for name, current := range j.byName {
		if settings, isWanted := wanted[name]; !isWanted || settings != current.settings {
			current.cancel()
			current.isStopped = true
		}
		select {
		case <-current.doneCh:
			if current.isStopped {
				delete(j.byName, name)
			}
		default:
		}
	}
	for name, settings := range wanted {
		if current := j.byName[name]; current == nil || current.isStopped {
			j.start(ctx, name, settings, run)
		}
	}
}

func (j *Jobs[S]) start(ctx context.Context, name string, settings S, run func(context.Context, S)) {
	ctx, cancel := context.WithCancel(ctx)
	previous := j.byName[name]
	doneCh := make(chan struct{})
	if j.byName == nil {
		j.byName = map[string]*job[S]{}
	}
	j.byName[name] = &job[S]{settings: settings, cancel: cancel, doneCh: doneCh}

	j.running.Go(func() {
		defer close(doneCh)
		if previous != nil {
			<-previous.doneCh
		}
		if ctx.Err() == nil {
			run(ctx, settings)
		}
	})
}

// Stop ends all jobs, and waits for them.
func (j *Jobs[S]) Stop() {
	for _, current := range j.byName {
		current.cancel()
	}
	j.running.Wait()
	j.byName = nil
}
