package rollout

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"postraft/dict/base/wait"
	"postraft/ops/host/fsutil"
	"postraft/proxy/postcmd"
)

const (
	// pollInterval is the pause between two looks at a condition that nothing announces.
	pollInterval = 100 * time.Millisecond

	// reloadTimeout limits the wait for a proxymap(8), which finishes its current request first. That may be a slow SQL query.
	reloadTimeout = time.Minute
)

// Retry calls try until it succeeds, ctx ends or the limit has passed. It returns the last error.
func Retry(ctx context.Context, limit time.Duration, try func() error) error {
	deadline := time.Now().Add(limit)
	for {
		err := try()
		if err == nil || time.Now().After(deadline) {
			return err
		}
		if !wait.Sleep(ctx, pollInterval) {
			return ctx.Err()
		}
	}
}

// controlTimeout limits postfix(1), which waits without end if the service that takes its log lines hangs.
const controlTimeout = 2 * time.Minute

// A Master is the master(8) of one Postfix instance.
type Master struct {
	ConfigDir string
	QueueDir  string
}

func (m Master) pidFile() string {
	return filepath.Join(m.QueueDir, "pid", "master.pid")
}

// control runs postfix(1). On an overloaded host, the output of a successful run may not be read in time, but nothing needs it.
func (m Master) control(ctx context.Context, verb string) (stderr string, err error) {
	limited, cancel := context.WithTimeout(ctx, controlTimeout)
	defer cancel()
	stderr, err = postcmd.RunPostfix(limited, m.ConfigDir, "postfix", nil, nil, verb)
	if err != nil && limited.Err() != nil && ctx.Err() == nil {
		return stderr, fmt.Errorf("postfix %s has not ended within %v; restart Postfix, and repeat this command", verb, controlTimeout)
	}
	if errors.Is(err, exec.ErrWaitDelay) {
		return stderr, nil
	}
	return stderr, err
}

// IsRunning reports whether the instance has been started. It needs root.
func (m Master) IsRunning(ctx context.Context) (bool, error) {
	if fsutil.IsMissing(m.pidFile()) {
		return false, nil
	}
	_, err := m.control(ctx, "status")
	if _, hasFailed := errors.AsType[*exec.ExitError](err); hasFailed {
		return false, nil
	}
	return err == nil, err
}

// Reload makes master(8) read master.cf again, and end its processes as soon as they are idle. postfix(1) only sends a signal,
// so Reload also waits for the current proxymap services to exit. Until then they deny the tables that are newly approved.
func (m Master) Reload(ctx context.Context) error {
	pids, err := m.children(ctx, proxymapCommand)
	if err != nil {
		return err
	}
	said, err := m.control(ctx, "reload")
	if err != nil {
		return fmt.Errorf("postfix reload: %w; see the mail log", postcmd.CommandError("postfix", said, err))
	}
	if err := awaitExit(ctx, pids, reloadTimeout); err != nil {
		return fmt.Errorf("postfix reload has not restarted proxymap(8): %w", err)
	}
	return nil
}

// Drain waits until all current processes of the instance have exited. It ends no session.
func (m Master) Drain(ctx context.Context, limit time.Duration) error {
	pids, err := m.children(ctx, anyCommand)
	if err != nil {
		return err
	}
	// The list also has processes that have started since the last reload, and that would otherwise stay.
	if err := m.Reload(ctx); err != nil {
		return err
	}
	return awaitExit(ctx, pids, limit)
}

// children returns the processes that master(8) has started with a matching command line.
func (m Master) children(ctx context.Context, command *regexp.Regexp) ([]int, error) {
	parent, err := os.ReadFile(m.pidFile())
	if err != nil {
		return nil, fmt.Errorf("find the process of master(8): %w", err)
	}
	pids, err := childrenOf(ctx, strings.TrimSpace(string(parent)), command)
	if err != nil {
		return nil, fmt.Errorf("list the processes of Postfix: %w", err)
	}
	return pids, nil
}
