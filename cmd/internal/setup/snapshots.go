package setup

// This file decides whether the first configuration of a node turns automatic snapshots on.

import (
	"context"
	"errors"
	"io/fs"
	"os"

	"postraft/ops/agent/preflight"
)

// canSaveSnapshots reports whether the agent of a new node can save automatic snapshots in the standard directory. An agent with another
// configuration file than that of the service must not: it may be a trial, whose snapshots would displace the backups of the real cluster.
func (p *Plan) canSaveSnapshots(ctx context.Context) bool {
	if p.request.Config != ServiceConfig {
		return false
	}
	info, err := os.Stat(preflight.StandardSnapshotDir)
	if errors.Is(err, fs.ErrNotExist) {
		return p.hasService // postraft.service creates the directory.
	}
	if err != nil || !info.IsDir() {
		return false
	}
	return preflight.CanWrite(ctx, p.node.settings.Fixed(), preflight.StandardSnapshotDir)
}
