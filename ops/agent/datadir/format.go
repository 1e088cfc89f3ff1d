// Package datadir records which releases can read the data directory, and marks its data to be discarded for --reset.
package datadir

import (
	"fmt"
	"os"
	"path/filepath"

	"postraft/dict/base/private"
	"postraft/fsm"
	"postraft/ops/agent/config"
)

// The formats of the data directory. A release adds one if the previous release cannot read what it writes. A directory keeps its format
// until the cluster uses something newer, so that a downgrade remains possible until then.
const (
	plainFormat  = 1
	itemsFormat  = 2 // notes, temporary entries or single networks
	commitFormat = 3 // an fsm.Commit
	baseFormat   = 4 // an fsm.Base

	dataFormat = baseFormat // the newest
)

// VersionFile records the release and the format that last wrote the data directory.
const VersionFile = "version"

// A Version is the content of that file.
type Version struct {
	Release string // such as 1.8.0
	Format  int
}

// ReadVersion returns the zero value if the version is unknown, or if the data is to be discarded. release is that of this program, or
// empty.
func ReadVersion(fixed *config.Fixed, release string) Version {
	if fixed.Reset {
		return Version{}
	}
	var version Version
	text, _ := os.ReadFile(filepath.Join(fixed.Node.DataDir, VersionFile))
	fmt.Sscan(string(text), &version.Release, &version.Format)
	if version.Release == release && version.Format > dataFormat {
		return Version{} // This release cannot have written that format, so the file is damaged. The agent writes it again.
	}
	return version
}

// WriteVersion replaces the version of a data directory.
func WriteVersion(dir string, version Version) error {
	return private.WriteFile(filepath.Join(dir, VersionFile), fmt.Appendln(nil, version.Release, version.Format))
}

// CheckFormat returns an error if the data directory is too old or too new for this program. release may be empty.
func CheckFormat(fixed *config.Fixed, release string) error {
	if fixed.Reset {
		return nil
	}
	if version := ReadVersion(fixed, release); version.Format > dataFormat {
		return NewerDataError(fixed.Node.DataDir, version.Release, release)
	}
	return RefuseFormat0(fixed.Node.DataDir)
}

// NewerDataError returns the error for data that only the release writer can read. version is that of this program, or empty.
func NewerDataError(dir, writer, version string) error {
	reader := "this version"
	if version != "" {
		reader += " (" + version + ")"
	}
	err := config.Errorf("postraft %s wrote the data in %s, and %s cannot read it", writer, dir, reader)
	return err.Advise("reinstall %s, or see UPGRADING AND DOWNGRADING in postraft-operations(7)", writer)
}

// RefuseFormat0 returns an error if the data directory has format 0. Such a directory has no version file, and keeps its log in
// hashicorp/raft-wal's files or in stable.db.
func RefuseFormat0(dir string) error {
	exists := func(name string) bool {
		_, err := os.Stat(filepath.Join(dir, name))
		return err == nil
	}
	hasWALLog := exists("wal/wal-meta.db")
	hasBoltLog := exists("ready") && !exists("wal")
	if exists(VersionFile) || !hasWALLog && !hasBoltLog {
		return nil
	}
	return config.Errorf("a version before 1.0 wrote the data in %s, and this version cannot read it", dir).
		Advise(`start the old version and run "postraft snapshot save FILE"; then start this version on all nodes ` +
			`with empty data directories, and run "postraft snapshot restore FILE"`)
}

// FormatInUse returns the oldest format that describes the data directory.
func FormatInUse(machine *fsm.FSM, atStart Version) int {
	if machine.BaseUsed() {
		return baseFormat
	}
	if machine.CommitUsed() {
		return max(atStart.Format, commitFormat)
	}
	select {
	case <-machine.ItemsUsed():
		return max(atStart.Format, itemsFormat)
	default:
		return max(atStart.Format, plainFormat)
	}
}
