package mta

// An smtpd(8) process that has started while its restart stamp (package stamp) was missing does not exit when the stamp is replaced. This
// file answers the two questions that the agent has about a missing stamp: whether to build it, and when such processes are gone.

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

// HasSMTPServerFrom reports whether the instance in dir still has an smtpd(8) process that started before a time. isKnown is false if its
// processes are not visible.
func (h *Host) HasSMTPServerFrom(ctx context.Context, dir string, before time.Time) (exists, isKnown bool) {
	instance, err := h.LastGoodIn(ctx, dir)
	if err != nil {
		return false, false
	}
	defer instance.Close()
	pidFile := filepath.Join(instance.Config.Value("queue_directory"), "pid", "master.pid")
	if fsutil.IsMissing(pidFile) {
		return false, !instance.mayBeInOtherContainer
	}
	daemons, err := findDaemons(pidFile)
	if err != nil {
		return false, false
	}
	return includesSMTPServerFrom(daemons, before)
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
