package mta

// This file finds out when Postfix was last started or reloaded, so that the agent can stop asking for a reload.
//
// Postfix records a reload only in its log, and only root may read the process ID of master(8). But master replaces qmgr(8) at each
// reload, and Linux shows all users who has locked master.pid. So the start of that process's qmgr is the time of the reload. On another
// system, or from another container, the time is unknown.

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"postraft/ops/host/fsutil"
)

// clockTick is the unit of the times in /proc/PID/stat, on all architectures that Go supports.
const clockTick = 10 * time.Millisecond

// LoadedAt considers the instances that need a reload for one of the mirrors, and returns the oldest of their last reloads. isKnown is false
// if their processes are not visible. See OpenInstances for mirrors.
func (h *Host) LoadedAt(ctx context.Context, mirrors map[string]string) (loaded time.Time, isKnown bool) {
	loaded = time.Now()
	instances, _, err := h.LastGood(ctx, All, mirrors)
	isKnown = err == nil && len(instances) > 0
	for _, instance := range instances {
		defer instance.Close()
		if !slices.ContainsFunc(slices.Collect(maps.Keys(mirrors)), instance.NeedsReloadFor) {
			continue
		}
		started, err := queueManagerStart(instance.Config.Value("queue_directory"))
		mayRunElsewhere := instance.agentIsApart && started.IsZero() // From another container, master.pid looks missing.
		if err != nil || mayRunElsewhere {
			isKnown = false
		} else if !started.IsZero() && started.Before(loaded) {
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
	const startField = 21 // counted from 0; the name of a queue manager has no space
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

	// Because the time is taken first, a delay makes the result too early. A reload is then never assumed by mistake.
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
