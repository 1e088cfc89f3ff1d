package main

import (
	"errors"
	"io/fs"
	"path/filepath"
	"time"

	"postraft/proxy/master"
)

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

// recordDeferral notes a deferred lookup. It writes in the background, because the client is still waiting for its reply.
func (s *service) recordDeferral(at time.Time) {
	s.firstDeferral.Do(func() {
		s.recording.Go(func() {
			if err := s.deferrals.Record(at); err != nil {
				s.warn("postraft status will not report deferred lookups: " + err.Error())
			}
		})
	})
}
