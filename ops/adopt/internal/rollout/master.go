package rollout

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"postraft/proxy"
)

// pollInterval is the pause between two looks at a condition that nothing announces.
const pollInterval = 100 * time.Millisecond

// Retry calls try until it succeeds, ctx ends or the limit has passed. It returns the last error.
func Retry(ctx context.Context, limit time.Duration, try func() error) error {
	deadline := time.Now().Add(limit)
	for {
		err := try()
		if err == nil || time.Now().After(deadline) {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(pollInterval):
		}
	}
}

// A Master is the master(8) of one Postfix instance.
type Master struct {
	ConfigDir string
	QueueDir  string
}

func (m Master) pidFile() string {
	return filepath.Join(m.QueueDir, "pid", "master.pid")
}

// IsRunning reports whether the instance has been started. It needs root.
func (m Master) IsRunning(ctx context.Context) (bool, error) {
	if _, err := os.Stat(m.pidFile()); errors.Is(err, os.ErrNotExist) {
		return false, nil
	}
	_, err := proxy.RunPostfix(ctx, m.ConfigDir, "postfix", nil, nil, "status")
	if _, hasFailed := errors.AsType[*exec.ExitError](err); hasFailed {
		return false, nil
	}
	return err == nil, err
}

// Reload makes master(8) read master.cf again, and end its processes as soon as they are idle.
func (m Master) Reload(ctx context.Context) error {
	said, err := proxy.RunPostfix(ctx, m.ConfigDir, "postfix", nil, nil, "reload")
	if err != nil {
		return fmt.Errorf("postfix reload: %w; see the mail log", proxy.CommandError("postfix", said, err))
	}
	return nil
}

// Drain waits until all current processes of the instance have exited. It ends no session.
func (m Master) Drain(ctx context.Context, limit time.Duration) error {
	pids, err := m.children(ctx)
	if err != nil {
		return fmt.Errorf("list the processes of Postfix: %w", err)
	}
	// The list also has processes that have started since the last reload, and that would otherwise stay.
	if err := m.Reload(ctx); err != nil {
		return err
	}
	return Retry(ctx, limit, func() error {
		pids = slices.DeleteFunc(pids, func(pid int) bool { return errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) })
		if len(pids) > 0 {
			return fmt.Errorf("the sessions of the processes %v have not ended within %v", pids, limit)
		}
		return nil
	})
}

// children returns the processes that master(8) has started.
func (m Master) children(ctx context.Context) ([]int, error) {
	text, err := os.ReadFile(m.pidFile())
	if err != nil {
		return nil, err
	}
	parent := strings.TrimSpace(string(text))
	if runtime.GOOS == "linux" {
		return childrenInProc(parent), nil // A minimal installation has no pgrep(1).
	}

	out, err := exec.CommandContext(ctx, "pgrep", "-P", parent).Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == 1 {
		return nil, nil
	}
	var pids []int
	for word := range strings.FieldsSeq(string(out)) {
		pid, _ := strconv.Atoi(word) // pgrep prints only numbers.
		pids = append(pids, pid)
	}
	return pids, err
}

func childrenInProc(parent string) []int {
	var pids []int
	paths, _ := filepath.Glob("/proc/[0-9]*/stat") // The pattern is valid.
	for _, path := range paths {
		text, _ := os.ReadFile(path) // The process may have exited.
		stat := string(text)
		// The state and the parent follow the name, which is in parentheses and may contain any character.
		fields := strings.Fields(stat[strings.LastIndexByte(stat, ')')+1:])
		if len(fields) > 1 && fields[1] == parent {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(path)))
			pids = append(pids, pid)
		}
	}
	return pids
}
