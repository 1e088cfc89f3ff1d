package preflight

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"postraft/cluster/store"
	"postraft/ops/agent/config"
	"postraft/ops/api"
	"postraft/ops/host/fsutil"
)

func (c *checker) checkDirectories() {
	dataDir := c.fixed.Node.DataDir
	c.checkCreatable("data_dir", dataDir)
	c.checkServerID(store.Dir(dataDir))
	c.checkCreatable("run_dir", c.fixed.RunDir)
	if c.fixed.SnapshotDir != "" {
		c.checkWritable("snapshot_dir", c.fixed.SnapshotDir)
	}
}

// checkServerID checks that the data directory belongs to this node. Once the node has had the tables, it must have an ID.
func (c *checker) checkServerID(dir store.Dir) {
	readID := dir.ReadID
	if dir.Has(store.ReadyMark) && !c.fixed.Reset {
		readID = dir.RequireID
	}
	_, err := readID(c.fixed.Node.Name)
	if !errors.Is(err, fs.ErrPermission) { // checkCreatable has reported that
		c.add(err)
	}
}

// checkCreatable checks that the agent can write to dir, or can create it.
func (c *checker) checkCreatable(setting, dir string) {
	for fsutil.IsMissing(dir) && !c.isLeftToService(dir) && dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
	}
	c.checkWritable(setting, dir)
}

// isLeftToService reports whether dir is normally created by the start of the service.
func (c *checker) isLeftToService(dir string) bool {
	return c.unit.manages(dir) || dir == config.DefaultDataDir || dir == api.DefaultRunDir
}

func (c *checker) checkWritable(setting, dir string) {
	if c.unit.manages(dir) {
		return
	}
	if fsutil.IsMissing(dir) && c.isLeftToService(dir) {
		c.warn("%s: %s does not exist yet: the service creates it when it starts; without a service, "+
			"see PACKAGES AND FILES in postraft-operations(7)", setting, dir)
		return
	}
	info, err := os.Stat(dir)
	if err == nil && !info.IsDir() {
		c.fail("%s %s: not a directory", setting, dir)
		return
	}
	if err := fsutil.CheckWritable(dir); err != nil {
		c.fail("%s: user %s %v", setting, c.User, err)
		return
	}
	if !c.unit.allowsWriting(dir) {
		c.fail("%s: %v", setting, fsutil.ReadOnlyError(dir))
	}
}
