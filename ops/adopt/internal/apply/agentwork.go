package apply

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"syscall"
	"time"

	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/internal/rollout"
	"postraft/ops/api"
	"postraft/ops/tables"
)

// A setting that the agent has accepted may still not work: the agent is not root, so it may be unable to write a mirror or to read a
// source. Postfix would then be switched to a missing or frozen table. This file prepares that work, and waits for its first result.

// mirrorTimeout limits the wait for the agent to write a new mirror.
const mirrorTimeout = 2 * time.Minute

// prepareMirrorDir gives the agent the directory for a plan's mirrors. An existing one changes its owner only if it is empty or the
// default, because any other may be a directory of the operator such as /etc/postfix.
func (r *Relay) prepareMirrorDir(ctx context.Context, p *plan.Plan) error {
	dir := p.Options.MirrorDir
	if dir == "" || !slices.ContainsFunc(p.Tables, func(t *plan.Table) bool { return t.Mirror != "" }) {
		return nil
	}
	agent, err := r.Host.Agent.User()
	if err != nil {
		return err
	}
	if mayWrite, err := agent.May(ctx, observe.MayWrite, dir); err == nil && mayWrite {
		return nil
	}

	if err := os.Mkdir(dir, 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	opened, err := os.OpenFile(dir, os.O_RDONLY|syscall.O_DIRECTORY|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	defer opened.Close()
	if names, _ := opened.Readdirnames(1); len(names) > 0 && dir != r.Host.Agent.MirrorDir() {
		return nil // The agent will report that it cannot write there.
	}
	if err := opened.Chmod(0o755); err != nil {
		return err
	}
	return opened.Chown(int(agent.UID), int(agent.GID))
}

// verifyAgent waits until the agent has written the mirrors of a plan, and makes it read the sources once.
func (r *Relay) verifyAgent(ctx context.Context, p *plan.Plan) error {
	for _, t := range p.Tables {
		if t.Mirror != "" {
			if err := r.awaitMirror(ctx, t.Mirror); err != nil {
				return fmt.Errorf("mirror %s: %w", t.Mirror, err)
			}
		}
		if t.NeedsSource() {
			if _, err := r.config.Agent.SyncSource(ctx, t.RaftTable, tables.ImportOptions{DryRun: true}, func(int64) {}); err != nil {
				return fmt.Errorf("the agent cannot read the source of %s: %w", t.RaftTable, err)
			}
		}
	}
	return r.verifyStamps(ctx, p)
}

// awaitMirror waits until the agent has written a mirror, or reports why it cannot.
func (r *Relay) awaitMirror(ctx context.Context, target string) error {
	var state api.MirrorState
	err := rollout.Retry(ctx, mirrorTimeout, func() error {
		status, err := r.config.Agent.Status(ctx)
		if err != nil {
			return err
		}
		i := slices.IndexFunc(status.Mirrors, func(m api.MirrorState) bool { return m.Target == target })
		if i < 0 {
			state.Error = "the agent does not have this setting"
			return nil
		}
		state = status.Mirrors[i]
		if !state.Current && !state.Stale && state.Error == "" {
			return fmt.Errorf("it was not written within %v", mirrorTimeout)
		}
		return nil
	})
	if err == nil && state.Error != "" {
		return errors.New(state.Error)
	}
	return err
}

// verifyStamps fails unless Postfix can read the stamps of a plan. A missing one would make all lookups in its list fail.
func (r *Relay) verifyStamps(ctx context.Context, p *plan.Plan) error {
	for _, t := range p.Tables {
		name := p.StampOf(t)
		if name == "" {
			continue
		}
		if _, err := load.Postfix(ctx, r.postfix, name, []string{"key"}); err != nil {
			return fmt.Errorf("the agent has not built %s; restart it if it runs an earlier version: %w", name, err)
		}
	}
	return nil
}
