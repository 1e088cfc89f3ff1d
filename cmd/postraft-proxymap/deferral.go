package main

import (
	"errors"
	"io/fs"
	"net"
	"path/filepath"
	"time"

	"postraft/proxy/master"
)

// wakeTimeout limits the connection with which a front end asks master(8) for its successor.
const wakeTimeout = time.Second

// openDeferralFile opens the record of deferred lookups while the process is still root. The record is beside the
// process ID files in queue_directory, because the agent's run directory may not exist during an outage.
func (s *service) openDeferralFile(status *master.Status) {
	path := filepath.Join("pid", "postraft."+filepath.Base(s.opts.Name))
	deferrals, err := master.OpenDeferralFile(path, status)
	// A site may have renamed process_id_directory.
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.warn("postraft status will not report deferred lookups: " + err.Error())
	}
	s.deferrals = deferrals
}

func (s *service) recordDeferral(at time.Time) {
	if err := s.deferrals.Record(at); err != nil {
		s.warn("postraft status will not report deferred lookups: " + err.Error())
	}
}

// reportDeferrals makes sure that an agent which has come back learns of the deferred lookups now, and not only at the
// next lookup. The agent does not listen to this unprivileged process, so it leaves a connection on its own socket, for
// which master(8) starts the next front end. It must be called after this process has stopped accepting connections.
func (s *service) reportDeferrals() {
	if s.deferrals.First().IsZero() {
		return
	}
	conn, err := net.DialTimeout("unix", filepath.Join("private", s.opts.Name), wakeTimeout)
	if err == nil {
		conn.Close()
	}
}
