package cluster

// This file ends a node that must not keep its tables. It leaves a mark in the data directory, so that the next start discards the
// data, and fetches the tables from the cluster.

import "fmt"

// discardAndRestart stops answering lookups, leaves the mark, and ends the node with ErrRestart.
func (g *lookupGuard) discardAndRestart(reason string) error {
	g.setWrong()
	if err := g.raft.disk.Dir.Discard(reason); err != nil {
		return err
	}
	g.fail(fmt.Errorf("%s: %w", reason, ErrRestart))
	return nil
}

// discardDiverged is discardAndRestart for tables that differ from the cluster's. It saves them first, because they may contain changes
// that the cluster has lost. If that fails it continues, because the node defers all lookups until it has restarted.
func (g *lookupGuard) discardDiverged(reason string) error {
	g.setWrong()
	if err := g.saveDivergedOnce(); err != nil {
		reason = fmt.Sprintf("%s, and could not be saved: %v", reason, err)
	}
	return g.discardAndRestart(reason)
}

// saveDiverged saves the tables as they were before the present leader could change them.
func (g *lookupGuard) saveDiverged() error {
	g.mu.Lock()
	tables := g.ownTables
	g.mu.Unlock()

	path, err := g.raft.disk.SaveDiverged(tables, g.cfg.Version)
	if err != nil {
		g.logger.Error("cannot save the diverged tables; any change that only this node had is lost", "err", err)
		return err
	}
	g.logger.Warn("the diverged tables were saved; check them for changes that the cluster has lost", "file", path)
	return nil
}
