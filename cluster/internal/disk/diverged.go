package disk

// A node's tables have diverged if they differ from the cluster's at the same log index. The node then discards them, and fetches those
// of the cluster. But the majority is not always right: if two of three hosts were restored from last night's disk images, only the
// third has today's changes. So the node first saves its tables in a file such as "diverged-20270101T120000Z.snapshot".
//
// That is an ordinary snapshot file. It lies in the data directory, survives every reset, and is deleted only by the operator.

import (
	"fmt"
	"io/fs"
	"os"
	"time"

	"postraft/cluster/store"
	"postraft/dict/base/safefile"
	"postraft/fsm"
)

const (
	divergedFileLayout  = "diverged-20060102T150405Z.snapshot" // for time.Format
	divergedFilePattern = "diverged-*Z.snapshot"

	// maxDivergedFiles keeps a node whose tables diverge again and again from filling its disk.
	maxDivergedFiles = 5
)

// SaveDiverged saves tables that the node is about to discard, and returns the path of the file. version is that of the program.
func (d *Disk) SaveDiverged(tables *fsm.State, version string) (string, error) {
	if earlier := listDiverged(d.Dir); len(earlier) >= maxDivergedFiles {
		return "", fmt.Errorf("%s already contains %d such files", d.Dir, len(earlier))
	}
	header := fsm.SnapshotHeader{
		Created: time.Now().UTC().Format(time.RFC3339),
		Node:    d.cfg.NodeName,
		Program: version,
	}
	path := unusedPath(d.Dir, divergedFileLayout)
	options := safefile.Options{IfExists: safefile.Overwrite, Mode: 0o600, TempName: "diverged.tmp"}
	err := safefile.WriteFunc(path, options, func(file *os.File) error {
		return fsm.WriteSnapshot(file, tables, header)
	})
	if err != nil {
		return "", err
	}
	return path, nil
}

// DivergedFiles returns the paths of the files that were saved before this start, and that still exist. The oldest comes first.
// If there were none, it does not touch the disk, so the status of a node remains available while its disk hangs.
func (d *Disk) DivergedFiles() []string {
	var paths []string
	for _, name := range d.divergedAtStart {
		if d.Dir.Has(name) {
			paths = append(paths, d.Dir.Path(name))
		}
	}
	return paths
}

// listDiverged returns the sorted names of the saved files.
func listDiverged(dir store.Dir) []string {
	names, _ := fs.Glob(os.DirFS(string(dir)), divergedFilePattern) // Only a malformed pattern is an error.
	return names
}
