package cli

// This file implements "postraft snapshot save --data-dir", which reads the files of a stopped agent instead of asking a running one.
// The directory may be damaged, so the command always says how complete the snapshot is.

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"postraft/cluster"
	"postraft/cluster/store"
	"postraft/fsm"
	"postraft/ops/agent"
	"postraft/ops/api"
)

// A storedSnapshotInfo is the JSON result of "snapshot save --data-dir".
type storedSnapshotInfo struct {
	snapshotInfo
	Complete     bool   `json:"complete"`
	LastLogIndex uint64 `json:"last_log_index"` // the highest index that the node is known to have stored
	Damage       string `json:"damage,omitempty"`
}

// readDataDir returns the newest complete state of a stopped agent.
func readDataDir(dir string) (*cluster.StoredState, error) {
	if dir == "" {
		return nil, api.Errorf(api.Usage, "--data-dir is empty")
	}
	if err := agent.RefuseFormat0(dir); err != nil {
		return nil, err
	}
	stored, err := cluster.ReadStoredState(dir)
	switch {
	case err == nil:
		return stored, nil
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
func refuseIncompleteOverwrite(stored *cluster.StoredState, path string) error {
	if _, err := os.Stat(path); err != nil || !stored.LacksWrites() {
		return nil
	}
	return api.Errorf(api.Refused, "%s exists, and may be newer: the data directory is readable only up to index %d, "+
		"and later writes, up to index %d, are missing", path, stored.Index, stored.Reached).
		Advise("nothing was changed; choose another file name")
}

func (a *app) writeStoredSnapshot(out io.Writer, stored *cluster.StoredState) error {
	return fsm.WriteSnapshot(out, stored.State, fsm.SnapshotHeader{
		Created: time.Now().UTC().Format(time.RFC3339),
		Node:    cmp.Or(stored.Node, "unknown"),
		Program: a.config.Version,
	})
}

// warnOfDamage reports on standard error, which the operator also sees when the snapshot itself goes to standard output.
func (a *app) warnOfDamage(stored *cluster.StoredState) {
	if stored.Damage != nil {
		a.warnf("%v", stored.Damage)
	}
	switch {
	case stored.LacksWrites():
		a.warnf("the snapshot ends at index %d, and later writes, up to index %d, are missing; "+
			"prefer another node or a backup if it has a higher index", stored.Index, stored.Reached)
	case stored.EndsAtInvalidEntry:
		a.warnf("the log ends with an invalid entry after index %d, which was left out; a crash during a write causes that", stored.Index)
	}
}

func (a *app) printStoredSnapshotInfo(info snapshotInfo, stored *cluster.StoredState) error {
	if a.json {
		result := storedSnapshotInfo{snapshotInfo: info, Complete: !stored.LacksWrites(), LastLogIndex: stored.Reached}
		if stored.Damage != nil {
			result.Damage = stored.Damage.Error()
		}
		return a.printJSON(result)
	}
	if err := a.printSnapshotInfo(info); err != nil {
		return err
	}
	if stored.LacksWrites() {
		a.printf("The snapshot is incomplete: it reaches index %d of %d, so later writes are missing.", stored.Index, stored.Reached)
	} else {
		a.printf("The snapshot reaches index %d, and contains every write that this node is known to have stored.", stored.Index)
	}
	return nil
}
