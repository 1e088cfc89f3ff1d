package main

// This file tells "postraft status" that the relay is on standby; see master.Outage. Mail does not depend on that, so a failure is
// only logged.

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"

	"postraft/proxy/master"
)

// beginOutage records the standby for "postraft status". It needs root.
func (s *service) beginOutage() *master.OutageRecord {
	dirErr := restoreRunDir(s.runDir(), s.dataDir())
	outage, err := master.BeginOutage(s.runDir())
	if err != nil {
		s.warnIfUnrecorded(errors.Join(dirErr, err))
	}
	return outage
}

func (s *service) warnIfUnrecorded(err error) {
	if err != nil {
		s.warn("postraft status will not report the standby: " + err.Error())
	}
}

// restoreRunDir creates the run directory if no agent has started since the host booted. The directory gets the owner of the data
// directory, because the agent runs as that user.
func restoreRunDir(runDir, dataDir string) error {
	var data syscall.Stat_t
	if err := syscall.Stat(dataDir, &data); err != nil {
		return fmt.Errorf("find the owner of %s: %w", dataDir, err)
	}
	err := os.Mkdir(runDir, 0o755)
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	if err != nil {
		return err
	}
	dir, err := os.OpenFile(runDir, os.O_RDONLY|syscall.O_DIRECTORY|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	defer dir.Close()
	if err := dir.Chmod(0o755); err != nil { // master(8) sets the umask 077.
		return err
	}
	return dir.Chown(int(data.Uid), int(data.Gid))
}
