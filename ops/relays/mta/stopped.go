package mta

// This file finds out whether Postfix is stopped, without the privileges that "postfix status" needs.

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"postraft/ops/host/fsutil"
)

// IsStopped reports whether master(8) is certainly not running.
func (i *Instance) IsStopped() bool {
	return !i.mayBeInOtherContainer && i.isMasterGone()
}

// MayBeRunning reports whether mail may depend on this configuration now. The instance must have a Snapshot.
func (i *Instance) MayBeRunning() bool {
	isInOtherContainer := !i.Snapshot.Release.IsInstalled && i.hasOwnSockets
	return isInOtherContainer || !i.isCopy() && !i.isMasterGone()
}

// sharesFiles reports whether the paths in the configuration mean the same files to the agent as to a Postfix that runs with it.
func (i *Instance) sharesFiles() bool {
	return i.Snapshot.Release.IsInstalled && !i.isCopy()
}

// isCopy reports whether the configuration only serves for diagnoses, like that of the demo. It then has the queue of the default instance,
// which two instances cannot share. So a master(8) that runs in that queue says nothing about it.
func (i *Instance) isCopy() bool {
	release := i.Snapshot.Release
	isDefault := fsutil.IsSameFile(i.Config.Dir(), release.DefaultDir()) || fsutil.IsSameFile(i.Config.Dir(), os.Getenv("MAIL_CONFIG"))
	hasDefaultQueue := fsutil.IsSameFile(i.Config.Value("queue_directory"), release.Defaults["queue_directory"])
	return hasDefaultQueue && !isDefault && !i.hasConnected
}

// isMasterGone reports whether no master(8) runs in the queue, as far as the agent can see. That daemon holds a lock on its PID file.
func (i *Instance) isMasterGone() bool {
	if i.Config.Value("queue_directory") == "" {
		return false
	}
	pidFile := i.pidFile()
	_, err := findMaster(pidFile)
	if err == nil {
		return false
	}
	if errors.Is(err, errNoMaster) || isMissing(pidFile) {
		return true
	}

	// This system does not list its locks. The file has the process ID, which only root may read.
	text, err := os.ReadFile(pidFile)
	if err != nil {
		return false
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	return err == nil && pid > 0 && errors.Is(syscall.Kill(pid, 0), syscall.ESRCH)
}

func (i *Instance) pidFile() string {
	return filepath.Join(i.Config.Value("queue_directory"), i.Config.Value("process_id_directory"), "master.pid")
}
