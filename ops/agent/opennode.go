package agent

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/filewatch"
	"postraft/cluster"
	"postraft/cluster/store"
	"postraft/dict/private"
	"postraft/fsm"
	"postraft/ops/keyring"
	"postraft/ops/tables"
)

const (
	// dataFormat is the number of the format of the data directory. A version raises it if former ones cannot read what it writes.
	dataFormat = 1

	versionFile = "version" // in the data directory

	diskRetry    = 500 * time.Millisecond // pause after a disk error
	diskRetryLog = 120                    // log only every 120th disk error
)

// openNode starts the node. It fails if a newer version has written what this one cannot read. If the format is newer, it touches
// nothing in the data directory.
func (g *agent) openNode(ctx context.Context) (err error) {
	dir := g.settings.Node.DataDir
	if err := RefuseFormat0(dir); err != nil && !g.settings.reset {
		return err
	}
	writer, format := g.Version, 0
	if text, err := os.ReadFile(filepath.Join(dir, versionFile)); err == nil && !g.settings.reset {
		fmt.Sscan(string(text), &writer, &format)
	}
	if format <= dataFormat {
		err = g.openOnDisk(ctx)
	}
	if format > dataFormat || errors.Is(err, fsm.ErrUnreadable) {
		return configError("postraft %s has written the data in %s, and this version %s cannot read them", writer, dir, g.Version).
			Advise("install %s again, or see GO BACK in postraft-operations(7)", writer)
	}
	return err
}

// RefuseFormat0 returns an error if a version before 1.0 has written the data directory. These versions wrote no versionFile.
// Their log is in the files of hashicorp/raft-wal, or in stable.db.
func RefuseFormat0(dir string) error {
	has := func(name string) bool {
		_, err := os.Stat(filepath.Join(dir, name))
		return err == nil
	}
	if oldLog := has("wal/wal-meta.db") || has("ready") && !has("wal"); !oldLog || has(versionFile) {
		return nil
	}
	return configError("a version before 1.0 has written the data in %s, and this version cannot read them", dir).
		Advise(`start the old version and run "postraft snapshot save FILE"; then start this version on all nodes ` +
			`with empty data directories, and run "postraft snapshot restore FILE"`)
}

// openOnDisk starts the node. If the disk is full or has errors, it tries again until the disk works, because a running
// node waits too.
func (g *agent) openOnDisk(ctx context.Context) (err error) {
	for try := 0; ; try++ {
		config := g.settings.Node
		if config.Secrets, err = keyring.ReadFile(g.ring.File); err != nil {
			return configError("%v", err)
		}
		config.Lead, config.Version, config.Logger = g.lead, g.Version, g.log
		config.Answerers = map[cluster.Topic]cluster.Answerer{
			cluster.TopicKeyring: g.ring.Answer,
			cluster.TopicLeader:  g.sources.Answer,
			cluster.TopicUses: func(n *cluster.Node, _ string, table []byte) []byte {
				return ops.UsesHere(n.Name(), string(table), g.proxy.Counts())
			},
		}
		for _, f := range g.settings.watchFiles {
			config.WatchedFiles = append(config.WatchedFiles, cluster.WatchedFile{Node: config.Name, Table: f.table, Path: f.path})
		}
		if err = setAddress(ctx, &config); config.GossipIP != nil {
			g.address = nodeAddress{ip: config.GossipIP, wrong: err, here: onThisHost(config.GossipIP)}
			g.node.Node, err = cluster.Open(config)
		}
		switch {
		case err == nil, errors.Is(err, fsm.ErrUnreadable):
			return err
		case errors.Is(err, syscall.EADDRINUSE):
			return configError("%v", err).
				Advise("is another agent running here? postraft status tells; else choose other ports with --bind and --gossip")
		case g.Supervised && errors.Is(err, cluster.ErrRefused):
			return api.Errorf(api.Denied, "%v", err)
		case !isDiskError(err):
			return directoryError(config.DataDir, err)
		case try%diskRetryLog == 0:
			g.log.Error("disk error: the start waits until the disk works", "err", err)
		}
		select {
		case <-time.After(diskRetry):
		case <-ctx.Done():
			return api.Errorf(api.Retry, "start interrupted: %v", err)
		}
	}
}

// lead does what only the leader does.
func (g *agent) lead(ctx context.Context, n *cluster.Node) {
	var reading sync.WaitGroup
	reading.Go(func() { g.sources.Lead(ctx, tables.Node{Node: n}) })
	tables.Leader{}.Lead(ctx, n)
	reading.Wait()
}

// isDiskError reports whether the start may succeed later, when the disk works or has space again.
func isDiskError(err error) bool {
	if errors.Is(err, store.ErrDamaged) {
		return false
	}
	return errors.Is(err, syscall.EIO) || errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// newFileWatch returns the FileWatch for a file of the setting watch_file. The digest of the last import is in a file of the
// data directory.
func (g *agent) newFileWatch(f watchedFile) *filewatch.Watcher {
	digestFile := filepath.Join(g.settings.Node.DataDir, "watched-"+f.table)
	imported, err := os.ReadFile(digestFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		g.log.Warn("cannot read the digest of the last import", "table", f.table, "err", err)
	}
	return &filewatch.Watcher{
		Table: f.table, Path: f.path, Type: f.typ, Logger: g.log, Poll: g.WatchPoll, Warnings: g.warnings,
		To:             client.ChangeLimit{Importer: g.node, Percent: g.settings.watchMaxChange},
		ImportedDigest: string(imported),
		SaveDigest:     func(digest string) error { return private.WriteFile(digestFile, []byte(digest)) },
	}
}
