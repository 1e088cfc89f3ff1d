package main

import (
	"errors"
	"io/fs"
	"path/filepath"

	"postraft/proxy/master"
)

// announceDetached leaves a sign in Postfix's queue that this process has found no agent, until withdraw is called. An agent that is
// running after all, but in another directory, can then report the fault. It must be called while the process is still root.
func (s *service) announceDetached() (withdraw func()) {
	queueDir := s.instance.QueueDirectory
	detached := master.Detached{RunDir: s.runDir(), HasStandby: s.hello.Standby}
	if !filepath.IsAbs(detached.RunDir) {
		detached.RunDir = filepath.Join(queueDir, detached.RunDir)
	}
	announcement, err := detached.Announce(queueDir, s.opts.Name)
	if err == nil {
		return func() { announcement.Close() }
	}
	// A site may have renamed process_id_directory.
	if !errors.Is(err, fs.ErrNotExist) {
		s.warn("postraft status will not report that this service finds no agent: " + err.Error())
	}
	return func() {}
}
