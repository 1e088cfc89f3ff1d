package mta

// This file finds out when Postfix was last started or reloaded, so that the agent can stop asking for a reload.
//
// Postfix records a reload only in its log. But master(8) starts a new queue manager, qmgr(8), at each reload. So the agent looks in /proc
// for the process that has locked master.pid, then for its child qmgr, and takes the start of that child as the time of the reload.
// Without Linux, or from another container, the time is unknown.

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"postraft/ops/host/fsutil"
)

// clockTick is the unit of the times in /proc/PID/stat, on all architectures that Go supports.
const clockTick = 10 * time.Millisecond

// LoadedAt returns a time at which Postfix has last read a mirror, which is a local file that is given as type:path. If several instances
// need a reload to read it, the result is the oldest of their last reloads. If none does, it is the current time.
//
// isKnown is false if the configuration or the processes of an instance are not visible.
func (h *Host) LoadedAt(ctx context.Context, mirror string) (loaded time.Time, isKnown bool) {
	loaded = time.Now()
	instances, _, err := h.LastGood(ctx, All, nil)
	isKnown = err == nil && len(instances) > 0
	for _, instance := range instances {
		defer instance.Close()
		if !instance.NeedsReloadFor(mirror) {
			continue
		}
		started, err := queueManagerStart(instance.Config.Value("queue_directory"))
		switch {
		case err != nil:
			isKnown = false
		case started.IsZero() && instance.mayBeInOtherContainer:
			isKnown = false // Postfix may be running where this process cannot see its master.pid.
		case !started.IsZero() && started.Before(loaded):
			loaded = started
		}
	}
	return loaded, isKnown
}

// queueManagerStart returns when the queue manager of an instance started, or zero if the instance has never run.
func queueManagerStart(queueDir string) (time.Time, error) {
	pidFile := filepath.Join(queueDir, "pid", "master.pid")
	if fsutil.IsMissing(pidFile) {
		return time.Time{}, nil
	}
	daemons, err := findDaemons(pidFile)
	if err != nil {
		return time.Time{}, err
	}
	for _, child := range daemons {
		if name := processName(child); name == "qmgr" || name == "oqmgr" {
			return processStart(child)
		}
	}
	return time.Time{}, errors.New("no queue manager is running")
}

// processName returns the name of a process, or "" if it has exited.
func processName(pid string) string {
	name, _ := os.ReadFile("/proc/" + pid + "/comm")
	return strings.TrimSpace(string(name))
}

func processStart(pid string) (time.Time, error) {
	const startField = 21 // counted from 0; the name of a Postfix daemon has no space
	stat, err := os.ReadFile("/proc/" + pid + "/stat")
	if err != nil {
		return time.Time{}, err
	}
	fields := strings.Fields(string(stat))
	if len(fields) <= startField {
		return time.Time{}, fmt.Errorf("/proc/%s/stat is too short", pid)
	}
	ticks, err := strconv.ParseInt(fields[startField], 10, 64)
	if err != nil {
		return time.Time{}, err
	}

	// The start is counted from the boot, which was at now minus the uptime. Reading the clock before the uptime can only make the result
	// too early. The agent then asks for a needless reload, but never misses one.
	now := time.Now()
	text, err := os.ReadFile("/proc/uptime")
	if err != nil {
		return time.Time{}, err
	}
	seconds, _, _ := strings.Cut(string(text), " ")
	uptime, err := time.ParseDuration(seconds + "s")
	if err != nil {
		return time.Time{}, err
	}
	return now.Add(time.Duration(ticks)*clockTick - uptime), nil
}
