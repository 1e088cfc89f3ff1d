package main

// The stock proxymap(8) picks up a changed main.cf without a reload, because its processes exit after some use. A front end could run
// for months. So it watches main.cf, and exits when its settings are out of date. master(8) then starts the next one.
//
// Only withdrawn approvals, ipc_timeout, syslog_facility and the files of tablefiles.go need this. A new approval is noticed when a client
// asks for the table; see proxy.Service.RefreshApproval.

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"postraft/dict/base/wait"
	"postraft/proxy"
)

const (
	mainCfPollInterval = time.Second

	// mainCfCoolDown is how long Postfix refuses to read a file that was just changed. Clients would wait for that time if the
	// front end exited at once.
	mainCfCoolDown = 2 * time.Second
)

// openMainCf must be called before the settings are read, so that no change is missed. The caller must close the result.
func openMainCf(configDir string) (*watchedFile, error) {
	path := filepath.Join(configDir, "main.cf")
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	return newWatchedFile(path, file), nil
}

// awaitOutdatedSettings returns when the next front end must take over, or when ctx ends.
func (s *service) awaitOutdatedSettings(ctx context.Context) {
	watched := append(s.tableFiles.all(), s.mainCf)
	var checked []fileVersion
	for _, file := range watched {
		checked = append(checked, file.atStart)
	}
	for wait.Sleep(ctx, mainCfPollInterval) {
		var current []fileVersion
		for _, file := range watched {
			current = append(current, file.version())
		}
		if slices.Equal(current, checked) {
			continue
		}
		if !wait.Sleep(ctx, mainCfCoolDown) || s.settingsAreOutdated(ctx) {
			return
		}
		checked = current
	}
}

// settingsAreOutdated compares the settings of this process with the changed files. It assumes a difference if only root, or only a
// process outside the chroot, can read main.cf.
func (s *service) settingsAreOutdated(ctx context.Context) bool {
	accessErr := unix.Access(s.mainCf.path, unix.R_OK)
	if s.opts.Chroot || errors.Is(accessErr, fs.ErrPermission) {
		return true
	}
	instance, err := s.askPostfix(ctx)
	if err != nil {
		// The next front end would fail too, and master(8) would then throttle the service.
		if ctx.Err() == nil {
			s.warn("keeping the previous settings of main.cf: " + err.Error())
		}
		return false
	}
	if s.tableFiles.areOutdated() || instance.SyslogFacility != s.instance.SyslogFacility {
		return true
	}
	approval := s.approval(instance)
	wasApproved := proxy.ApproveTables(s.hello.Approved)
	isWithdrawn := func(table []byte) bool {
		return wasApproved.Allows(string(table)) && !approval.Allows(string(table))
	}
	return instance.IPCTimeout != s.hello.IPCTimeout || slices.ContainsFunc(s.hello.Approved, isWithdrawn)
}
