package mta

// An smtpd(8) process that has not opened its restart stamp (package stamp) does not exit when the stamp is replaced. This file tells the
// agent whether to build a stamp, and whether such processes may be left.

import (
	"context"
	"path/filepath"
	"slices"
	"time"

	"postraft/dict"
	"postraft/ops/host/fsutil"
)

// NamesRestartStamp reads the files of the instance in dir again, and reports whether they name a restart stamp.
func (h *Host) NamesRestartStamp(ctx context.Context, dir string, stamp dict.Name) bool {
	if err := h.Renew(ctx); err != nil {
		return false
	}
	instance, err := h.LastGoodIn(ctx, dir)
	if err != nil {
		return false
	}
	defer instance.Close()
	stamps, _ := instance.Config.RestartStamps()
	return slices.Contains(stamps, stamp)
}

// ConfiguredAt returns when main.cf or master.cf in dir has last changed.
func (*Host) ConfiguredAt(dir string) (time.Time, error) {
	mainChangedAt, err := fsutil.ChangedAt(filepath.Join(dir, "main.cf"))
	if err != nil {
		return time.Time{}, err
	}
	masterChangedAt, err := fsutil.ChangedAt(filepath.Join(dir, "master.cf"))
	if err == nil && masterChangedAt.After(mainChangedAt) { // A container may share only main.cf with the agent.
		return masterChangedAt, nil
	}
	return mainChangedAt, nil
}

// HasSMTPServerFrom reports whether the instance in dir still has an smtpd(8) process that started before a time. isKnown is false if its
// processes are not visible.
//
// An instance that has not been reloaded since master.cf changed counts as having one, because it starts each smtpd with the old options.
func (h *Host) HasSMTPServerFrom(ctx context.Context, dir string, before time.Time) (exists, isKnown bool) {
	instance, err := h.LastGoodIn(ctx, dir)
	if err != nil {
		return false, false
	}
	defer instance.Close()
	queueDir := instance.Config.Value("queue_directory")
	pidFile := filepath.Join(queueDir, "pid", "master.pid")
	if fsutil.IsMissing(pidFile) {
		return false, !instance.mayBeInOtherContainer
	}
	daemons, err := findDaemons(pidFile)
	if err != nil {
		return false, false
	}
	exists, isKnown = includesSMTPServerFrom(daemons, before)
	if exists || !isKnown {
		return exists, isKnown
	}
	return hasOutdatedMaster(dir, queueDir)
}

// hasOutdatedMaster reports whether the master.cf in dir has changed since Postfix was last started or reloaded.
func hasOutdatedMaster(dir, queueDir string) (isOutdated, isKnown bool) {
	changedAt, err := fsutil.ChangedAt(filepath.Join(dir, "master.cf"))
	if err != nil {
		return false, false
	}
	reloadedAt, err := queueManagerStart(queueDir)
	if err != nil {
		return false, false
	}
	return reloadedAt.Before(changedAt), true
}

// includesSMTPServerFrom is HasSMTPServerFrom for a list of process IDs.
func includesSMTPServerFrom(pids []string, before time.Time) (exists, isKnown bool) {
	isKnown = true
	for _, pid := range pids {
		switch processName(pid) {
		case "": // The process is hidden, or has just exited.
			isKnown = false
		case "smtpd":
			started, err := processStart(pid)
			if err != nil {
				isKnown = false
			} else if started.Before(before) {
				return true, true
			}
		}
	}
	return false, isKnown
}
