package importer

// This file writes the first version of each .cf copy. For /etc/postfix/alias.cf, there are two kinds:
//
//	alias.cf.postraft            for a source, which keeps a raft table in sync with the server
//	alias.cf.postraft-fallback   for a fallback copy, which answers only while the server is down
//
// Invariant: a .cf copy contains a password, so it is never readable by anybody but its owner and the agent's group. The agent's group is
// the group of runDir, the directory with the agent's sockets. cfcopyupdates.go updates a .cf copy that is already in use.

import (
	"fmt"
	"os"
	"syscall"

	"postraft/dict/base/safefile"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/host/fsutil"
)

// WriteCFCopies writes the .cf copies for new sources. It sets Table.HasNewCFCopy if the file did not exist before.
func WriteCFCopies(p *plan.Plan, runDir string) error {
	for _, t := range p.Verified() {
		if t.Source == nil || t.Source.CFCopyText == "" {
			continue
		}
		t.HasNewCFCopy = fsutil.IsMissing(t.Source.File)
		if err := writeCFCopy(t.Source.File, t.Source.CFCopyText, runDir); err != nil {
			return fmt.Errorf("copy the file of %s: %w", t.Name, err)
		}
	}
	return nil
}

// WriteFallbackCFCopies writes the .cf copies for new fallback copies. It returns the paths of the files that did not exist before, even after
// an error, so that a rollback can delete them.
func WriteFallbackCFCopies(p *plan.Plan, runDir string) (created []string, err error) {
	for _, t := range p.Tables {
		if t.Fallback == nil || p.HasRecordedFallback(t) {
			continue
		}
		path := t.Fallback.Source.FallbackFile()
		isNew := fsutil.IsMissing(path)
		if err := writeCFCopy(path, t.Fallback.Source.Text, runDir); err != nil {
			return created, fmt.Errorf("copy the file of %s: %w", t.Name, err)
		}
		if isNew {
			created = append(created, path)
		}
	}
	return created, nil
}

// writeCFCopy replaces a .cf copy atomically, because the agent reads the file every second.
func writeCFCopy(path, text, runDir string) error {
	info, err := os.Stat(runDir)
	if err != nil {
		return err
	}
	agentGroup := int(info.Sys().(*syscall.Stat_t).Gid)
	return safefile.Write(path, []byte(text), safefile.Options{
		IfExists: safefile.Overwrite,
		Mode:     0o640,
		Owner:    &safefile.Owner{UID: os.Geteuid(), GID: agentGroup},
	})
}
