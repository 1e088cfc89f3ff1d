package rollout

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// These patterns select processes by their command line. pgrep(1) must understand them too.
var (
	anyCommand      = regexp.MustCompile(`.*`)
	proxymapCommand = regexp.MustCompile(`^[^ ]*proxymap `) // the stock program and the front end
)

func awaitExit(ctx context.Context, pids []int, limit time.Duration) error {
	return Retry(ctx, limit, func() error {
		pids = slices.DeleteFunc(pids, func(pid int) bool { return errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) })
		if len(pids) > 0 {
			return fmt.Errorf("the processes %v are still at work after %v", pids, limit)
		}
		return nil
	})
}

// childrenOf returns the children of a process whose command line matches.
func childrenOf(ctx context.Context, parent string, command *regexp.Regexp) ([]int, error) {
	if runtime.GOOS == "linux" {
		return childrenInProc(parent, command), nil // A minimal installation has no pgrep(1).
	}

	out, err := exec.CommandContext(ctx, "pgrep", "-P", parent, "-f", command.String()).Output()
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

func childrenInProc(parent string, command *regexp.Regexp) []int {
	var pids []int
	dirs, _ := filepath.Glob("/proc/[0-9]*") // The pattern is valid.
	for _, dir := range dirs {
		stat := readProc(dir, "stat")
		// The state and the parent follow the name, which is in parentheses and may contain any character.
		fields := strings.Fields(stat[strings.LastIndexByte(stat, ')')+1:])
		if len(fields) < 2 || fields[1] != parent {
			continue
		}
		if command.MatchString(strings.ReplaceAll(readProc(dir, "cmdline"), "\x00", " ")) {
			pid, _ := strconv.Atoi(filepath.Base(dir))
			pids = append(pids, pid)
		}
	}
	return pids
}

// readProc returns a file that describes a process, or "" if the process has exited.
func readProc(dir, name string) string {
	text, _ := os.ReadFile(filepath.Join(dir, name))
	return string(text)
}
