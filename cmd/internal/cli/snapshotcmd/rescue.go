package snapshotcmd

// This file implements "postraft snapshot save --data-dir", which reads the files of a stopped agent instead of asking a running one.
// The directory may be damaged, so the command always says how complete the snapshot is (rescuereport.go).

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"postraft/cluster"
	"postraft/cluster/rescue"
	"postraft/cluster/store"
	"postraft/fsm"
	"postraft/ops/agent/datadir"
	"postraft/ops/api"
	"postraft/ops/relays/site"
	"postraft/ops/source/sourcesync"
)

// A rescuedDir is what could be read from a data directory.
type rescuedDir struct {
	*rescue.Result
	sources    map[string]string // by table
	sourcesErr error             // why the sources are unknown

	passwordParameters map[string][]string // the Postfix parameters of each table of passwords
}

// readDataDir returns the newest state of a stopped agent.
func readDataDir(dir string) (*rescuedDir, error) {
	if dir == "" {
		return nil, api.Errorf(api.Usage, "--data-dir is empty")
	}
	if err := datadir.RefuseFormat0(dir); err != nil {
		return nil, err
	}
	stored, err := rescue.Read(dir)
	switch {
	case err == nil:
		sources, sourcesErr := sourcesync.StoredSources(dir)
		// These are in the same file as the sources, so sourcesErr reports its loss.
		passwordParameters, _ := site.StoredPasswordParameters(dir)
		return &rescuedDir{
			Result:             stored,
			sources:            sources,
			sourcesErr:         sourcesErr,
			passwordParameters: passwordParameters,
		}, nil
	case errors.Is(err, cluster.ErrInUse):
		return nil, api.Errorf(api.BadData, "an agent is running with the data directory %s", dir).
			Advise("stop the agent first, or leave out --data-dir to get the snapshot from it")
	case errors.Is(err, store.ErrDamaged):
		return nil, api.Errorf(api.BadData, "no table is readable: %v", err).Advise("use another node, or your newest snapshot file")
	case errors.Is(err, fsm.ErrUnreadable):
		return nil, api.Errorf(api.BadData, "%v", err).Advise("use the version of postraft that has written the directory")
	case errors.Is(err, fs.ErrPermission):
		return nil, api.Errorf(api.Denied, "%v", err).Advise("run the command as root, or as the owner of %s", dir)
	default:
		return nil, api.Errorf(api.BadData, "%v", err).
			Advise("check that --data-dir names the agent's data_dir; after a reset, the old data is in its subdirectory discarded or damaged-TIME")
	}
}

// refuseFileInDataDir returns an error if writing to path would change the data directory.
func refuseFileInDataDir(dataDir, path string) error {
	data, err := os.Stat(dataDir)
	if err != nil {
		return err
	}
	absolute, err := filepath.Abs(path)
	if err != nil {
		return err
	}
	for dir := filepath.Dir(absolute); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if info, err := os.Stat(dir); err == nil && os.SameFile(info, data) {
			return api.Errorf(api.Usage, "%s is inside the data directory, which must stay unchanged", path).
				Advise("choose another place, preferably on another disk")
		}
	}
	return nil
}

// refuseIncompleteOverwrite returns an error if a state that lacks writes would replace a file. That file may be a newer backup.
func refuseIncompleteOverwrite(rescued *rescuedDir, path string) error {
	if _, err := os.Stat(path); err != nil || !rescued.LacksWrites() {
		return nil
	}
	return api.Errorf(api.Refused, "%s exists, and may be better than this incomplete snapshot: %s", path, rescued.describeGap()).
		Advise("nothing was changed; choose another file name")
}

func (c *saveCommand) writeRescue(out io.Writer, rescued *rescuedDir) error {
	c.WarnOfEach(rescued.warnings())
	header := fsm.SnapshotHeader{
		Created: time.Now().UTC().Format(time.RFC3339),
		Node:    cmp.Or(rescued.Node, "unknown"),
		Program: c.Config.Version,
	}
	return fsm.WriteSnapshotFile(out, rescued.State, header, fsm.SiteFacts{Sources: rescued.sources, UsedBy: rescued.passwordParameters})
}
