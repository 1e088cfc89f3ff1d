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

// This file makes sure that the agent can write its mirrors and stamps, and read its sources, before Postfix is switched.
//
// The agent is not root, so it may accept such a setting and still fail. Postfix would then get a missing or frozen table.

// mirrorTimeout limits the wait for the agent to write a new mirror.
const mirrorTimeout = 2 * time.Minute

// prepareMirrorDir gives the agent the directory for a plan's mirrors.
func (r *Relay) prepareMirrorDir(ctx context.Context, p *plan.Plan) error {
	if p.MirrorDir == "" || !slices.ContainsFunc(p.Tables, func(t *plan.Table) bool { return t.Mirror != "" }) {
		return nil
	}
	return r.giveDirToAgent(ctx, p.MirrorDir)
}

// giveDirToAgent lets the agent write to a directory. An existing one changes its owner only if it is empty or the default for mirrors,
// because any other may be a directory of the operator such as /etc/postfix.
func (r *Relay) giveDirToAgent(ctx context.Context, dir string) error {
	agentUser, err := r.Host.Agent.User()
	if err != nil {
		return err
	}
	if mayWrite, err := agentUser.May(ctx, observe.MayWrite, dir); err == nil && mayWrite {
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
	return opened.Chown(int(agentUser.UID), int(agentUser.GID))
}

// verifyAgent waits until the agent has written the mirrors of a plan, and makes it read the sources once.
func (r *Relay) verifyAgent(ctx context.Context, p *plan.Plan) error {
	start := time.Now()
	var mirrors map[string]api.MirrorState // from the last status, which describes all of them
	for _, t := range p.Tables {
		if t.Mirror != "" && !isWritten(mirrors[t.Mirror]) {
			var err error
			mirrors, err = r.awaitMirror(ctx, t.Mirror, start)
			if err != nil {
				return fmt.Errorf("mirror %s: %w", t.Mirror, err)
			}
		}
		if t.NeedsSource() {
			if err := r.verifySource(ctx, t.RaftTable); err != nil {
				return fmt.Errorf("the agent cannot read the source of %s: %w", t.RaftTable, err)
			}
		}
	}
	if err := r.verifyStamps(ctx, p); err != nil {
		return err
	}
	return r.verifyFallbacks(ctx, p)
}

func (r *Relay) verifySource(ctx context.Context, raftTable string) error {
	if err := r.verifyCFCopy(ctx, raftTable); err != nil {
		return err
	}
	_, err := r.config.Agent.SyncSource(ctx, raftTable, tables.ImportOptions{DryRun: true}, func(int64) {})
	return err
}

// awaitMirror waits until the agent has tried to write a mirror after a given time, and fails if that attempt has. An earlier failure does
// not count, because this run may have removed its cause. The result has the states of all mirrors, by target.
func (r *Relay) awaitMirror(ctx context.Context, target string, since time.Time) (map[string]api.MirrorState, error) {
	var mirrors map[string]api.MirrorState
	var result error
	err := rollout.Retry(ctx, mirrorTimeout, func() error {
		status, err := r.config.Agent.Status(ctx)
		if err != nil {
			return err
		}
		mirrors = map[string]api.MirrorState{}
		for _, mirror := range status.Mirrors {
			mirrors[mirror.Target] = mirror
		}
		mirror, exists := mirrors[target]
		switch {
		case !exists:
			result = errors.New("the agent does not have this setting")
		case isWritePending(mirror, since):
			return fmt.Errorf("it was not written within %v", mirrorTimeout)
		case mirror.Error != "":
			result = errors.New(mirror.Error)
		}
		return nil
	})
	return mirrors, errors.Join(err, result)
}

// isWritten reports whether the agent's last attempt to write a mirror has succeeded. The agent reports a mirror as stale only in place of
// current, so a stale one has been written too.
func isWritten(mirror api.MirrorState) bool {
	return mirror.Error == "" && (mirror.Current || mirror.Stale)
}

// isWritePending reports whether the agent has neither written a mirror, nor failed to since a given time.
func isWritePending(mirror api.MirrorState, since time.Time) bool {
	if mirror.Error != "" {
		return mirror.FailedAt.Before(since)
	}
	return !isWritten(mirror)
}

// verifyStamps fails unless Postfix can read the stamps of a plan. A missing one would make all lookups in its list fail.
func (r *Relay) verifyStamps(ctx context.Context, p *plan.Plan) error {
	for _, t := range p.Tables {
		name := p.ReloadStampOf(t)
		if name == "" {
			continue
		}
		if _, err := load.AskPostmap(ctx, r.postfix, name, []string{"key"}); err != nil {
			return fmt.Errorf("the agent has not built %s: %w", name, err)
		}
	}
	return nil
}
