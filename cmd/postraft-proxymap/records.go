package main

// A front end that cannot reach the agent is detached. With the option --standby, it then answers from a copy of the tables on disk.
// Otherwise it defers the lookups. This file writes three small files, from which "postraft status" learns about that later:
//
//   - the announcement says that the front end is detached, and in which directory it is looking for the agent
//   - the outage record says that it has answered from the copy
//   - the deferral file says when it first had to defer a lookup
//
// Mail does not depend on these files, so a failure to write one is only logged.

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"postraft/proxy/master"
)

func (s *service) warnIfUnrecorded(what string, err error) {
	if err != nil {
		s.warn("postraft status will not report " + what + ": " + err.Error())
	}
}

// warnIfUnrecordedInQueue is warnIfUnrecorded for a file in the directory pid of Postfix's queue. That directory is missing if a site has
// changed process_id_directory, which is no fault.
func (s *service) warnIfUnrecordedInQueue(what string, err error) {
	if !errors.Is(err, fs.ErrNotExist) {
		s.warnIfUnrecorded(what, err)
	}
}

// beginOutage creates the outage record. It needs root.
func (s *service) beginOutage() *master.OutageRecord {
	dirErr := restoreRunDir(s.runDir(), s.dataDir())
	outage, err := master.BeginOutage(s.runDir())
	if err != nil {
		s.warnIfUnrecorded("the standby", errors.Join(dirErr, err))
	}
	return outage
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

// openDeferralFile opens the record of deferred lookups while the process is still root. The record is beside the
// process ID files in queue_directory, because the agent's run directory may not exist during an outage.
func (s *service) openDeferralFile(status *master.Status) {
	path := filepath.Join("pid", "postraft."+filepath.Base(s.opts.Name))
	deferrals, err := master.OpenDeferralFile(path, status)
	s.warnIfUnrecordedInQueue("deferred lookups", err)
	s.deferrals = deferrals
}

// recordDeferral records the first deferred lookup, and ignores the others. It writes in the background, because the client is still
// waiting for its reply.
func (s *service) recordDeferral(at time.Time) {
	s.firstDeferral.Do(func() {
		s.recording.Go(func() {
			s.warnIfUnrecorded("deferred lookups", s.deferrals.Record(at))
		})
	})
}

// announceDetached creates the announcement in Postfix's queue directory, where it stays until withdraw is called. If --run-dir in
// master.cf is wrong, the running agent finds the announcement there, and reports the mistake. It needs root.
func (s *service) announceDetached() (withdraw func()) {
	queueDir := s.instance.QueueDirectory
	detached := master.Detached{RunDir: s.runDir(), HasStandby: s.hello.Standby}
	if !filepath.IsAbs(detached.RunDir) {
		detached.RunDir = filepath.Join(queueDir, detached.RunDir)
	}
	announcement, err := detached.Announce(queueDir, s.opts.Name)
	if err != nil {
		s.warnIfUnrecordedInQueue("that this service finds no agent", err)
		return func() {}
	}
	return func() { announcement.Close() }
}
