package mta

// This file finds out whether Postfix is stopped, without the privileges that "postfix status" needs.

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
)

// IsStopped reports whether master(8) is certainly not running. That daemon holds a lock on its PID file.
func (i *Instance) IsStopped() bool {
	queueDir := i.Config.Value("queue_directory")
	if queueDir == "" || i.agentIsApart {
		return false
	}
	pidFile := filepath.Join(queueDir, i.Config.Value("process_id_directory"), "master.pid")
	info, err := os.Stat(pidFile)
	if err != nil {
		return isMissing(pidFile)
	}

	// Only root may open the file, but on Linux anybody can list the locks. Each line has major:minor:inode.
	locks, err := os.ReadFile("/proc/locks")
	stat, hasInode := info.Sys().(*syscall.Stat_t)
	if err == nil && hasInode {
		return !bytes.Contains(locks, fmt.Appendf(nil, ":%d ", stat.Ino))
	}

	text, err := os.ReadFile(pidFile)
	if err != nil {
		return false
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	return err == nil && pid > 0 && errors.Is(syscall.Kill(pid, 0), syscall.ESRCH)
}
