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

// MayHaveSMTPServerFrom reports whether the instance in dir may still have an smtpd(8) process that started before a time. That is
// assumed if its processes are not visible.
func (h *Host) MayHaveSMTPServerFrom(ctx context.Context, dir string, before time.Time) bool {
	instance, err := h.LastGoodIn(ctx, dir)
	if err != nil {
		return true
	}
	defer instance.Close()
	pidFile := filepath.Join(instance.Config.Value("queue_directory"), "pid", "master.pid")
	if fsutil.IsMissing(pidFile) {
		return instance.mayBeInOtherContainer
	}
	daemons, err := findDaemons(pidFile)
	if err != nil {
		return true
	}
	return slices.ContainsFunc(daemons, func(pid string) bool {
		name := processName(pid)
		if name != "smtpd" && name != "" { // A process without a name is hidden, or has just exited.
			return false
		}
		started, err := processStart(pid)
		return err != nil || started.Before(before)
	})
}
