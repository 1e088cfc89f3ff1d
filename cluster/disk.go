package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"time"

	"postraft/cluster/gossip"
	"postraft/cluster/store"
	"postraft/cluster/trust"
	"postraft/dict/private"
)

// A dataDir is the data directory of a node. Package store keeps raft's state there.
type dataDir string

// Files and directories in a dataDir, beside those of package store.
const (
	idFile        = "id"        // server id
	knownMembers  = "peers"     // gossip addresses of the other members
	pledgeFile    = "pledge"    // server id of the node with which this one is to form a cluster
	readyMark     = "ready"     // the node has caught up with its cluster at least once
	leftMark      = "left"      // the node has left its cluster or was removed: its tables are outdated and must not be used
	discardMark   = "discard"   // why the data must be discarded at the next start
	rejoinMark    = "rejoin"    // data was discarded: the node waits for its old cluster, and must not form a new one
	discardedData = "discarded" // directory with the discarded data
)

func (d dataDir) path(file string) string { return filepath.Join(string(d), file) }

func (d dataDir) has(file string) bool {
	_, err := os.Stat(d.path(file))
	return err == nil
}

func (d dataDir) write(file, text string) error {
	return private.WriteFile(d.path(file), []byte(text+"\n"))
}

// read returns the text of a file, "" if it does not exist.
func (d dataDir) read(file string) (string, error) {
	b, err := os.ReadFile(d.path(file))
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return strings.TrimSpace(string(b)), err
}

// open makes the directory, and discards the data in it if Discard was called. It returns the reason for that, "" if
// nothing was discarded. The error is ErrRefused if the node has left its cluster or was removed.
func (d dataDir) open(logger *slog.Logger) (discardedFor string, err error) {
	if err := os.MkdirAll(string(d), 0o700); err != nil {
		return "", fmt.Errorf("make data directory: %w", err)
	}
	// The log contains all table entries, and its files rely on the mode of the directory.
	if info, err := os.Stat(string(d)); err == nil && info.Mode().Perm()&0o007 != 0 {
		if err := os.Chmod(string(d), info.Mode().Perm()&^0o007); err != nil {
			logger.Warn("other users may read what is in the tables", "err", err)
		}
	}
	if d.has(discardMark) {
		if discardedFor, err = d.discard(logger); err != nil {
			return "", fmt.Errorf("discard data: %w", err)
		}
	}
	if d.has(leftMark) {
		return "", fmt.Errorf("%w: it has left its cluster or was removed, and what is in %s stays behind; to join again, start "+
			"it once with: postraft agent --reset", ErrRefused, d)
	}
	return discardedFor, nil
}

// serverID returns the server id of the node with this name, and creates it at the first start. A host with a new disk gets
// a new id, so that it cannot vote twice in one term under the same id.
func (d dataDir) serverID(name string) (string, error) {
	if id, err := d.readID(name); err != nil || id != "" {
		return id, err
	}
	id := newServerID(name)
	return id, d.write(idFile, id)
}

func newServerID(name string) string { return fmt.Sprintf("%s/%016x", name, rand.Uint64()) }

// readID returns the server id, or "" if there is none yet.
func (d dataDir) readID(name string) (string, error) {
	id, err := d.read(idFile)
	if id != "" && nameOf(id) != name {
		err = fmt.Errorf("%s says %q, this node is called %q: use its own data directory, or its old name", d.path(idFile), id, name)
	}
	return id, err
}

// nameOf returns the node name in a server id.
func nameOf(id string) string { return trust.NameOf(id) }

// CheckDataDir returns an error if the data directory belongs to a node of another name. It changes nothing.
func CheckDataDir(dir, name string) error {
	_, err := dataDir(dir).readID(name)
	return err
}

// KnownMembers returns the gossip addresses of the members that a node knew when it stopped, by server id.
func KnownMembers(dir string) map[string]string {
	known, _ := gossip.ReadKnown(dataDir(dir).path(knownMembers))
	return known
}

// AskedReason is the reason that is passed to Discard when an operator asked for it.
const AskedReason = "asked for with --reset"

// Discard makes the next Open of dir discard the node's data. The node then keeps its name, gets a new server id and
// receives all tables from the cluster. The old files are kept in dir/discarded until the node has caught up. The agent
// must not be running.
//
// The node contacts the members that it knew before. If it knew none, it needs Config.Join.
func Discard(dir, reason string) error {
	if d := dataDir(dir); d.has(idFile) {
		return d.write(discardMark, reason)
	}
	return nil // nothing to discard
}

// discard moves the data away, and returns the reason. It changes the mark last, so that the next start continues after a crash.
func (d dataDir) discard(logger *slog.Logger) (reason string, err error) {
	if reason, err = d.read(discardMark); err != nil {
		return "", err
	}
	logger.Warn("own data is discarded, to be taken from the cluster again", "reason", reason, "kept_in", d.path(discardedData))
	// Before the node has caught up, what was discarded earlier is the only copy of its tables: it stays.
	if d.has(readyMark) {
		if err := os.RemoveAll(d.path(discardedData)); err != nil {
			return "", err
		}
	}
	if err := os.MkdirAll(d.path(discardedData), 0o700); err != nil {
		return "", err
	}
	for _, file := range []string{leftMark, readyMark, "applied", pledgeFile, "snapshots", "wal", "stable.db", idFile} { // id last
		kept := filepath.Join(d.path(discardedData), file)
		_, err := os.Lstat(kept)
		if err == nil {
			err = os.RemoveAll(d.path(file))
		} else if errors.Is(err, fs.ErrNotExist) {
			err = os.Rename(d.path(file), kept)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", err
		}
	}
	return reason, os.Rename(d.path(discardMark), d.path(rejoinMark))
}

// setReady is called when the node has caught up with its cluster for the first time. It deletes the discarded data.
func (d dataDir) setReady() error {
	return errors.Join(d.write(readyMark, "1"), os.RemoveAll(d.path(discardedData)), os.RemoveAll(d.path(rejoinMark)))
}

// If a write takes longer than this many leader leases, the leader stops sending, so that another node is elected.
const stuckLeases = 4

// A disk is the open data directory of a node: its own files and raft's stores. It also tells whether the node can write there.
type disk struct {
	*nodeBase
	*store.Stores
	dir       dataDir
	discarded string // why the data was discarded at the start; empty if it was not
}

// openDisk opens the data directory, and sets the server id of the process.
func openDisk(p *nodeBase) (d *disk, err error) {
	d = &disk{nodeBase: p, dir: dataDir(p.cfg.DataDir)}
	if d.discarded, err = d.dir.open(d.logger); err != nil {
		return nil, err
	}
	if d.discarded != "" {
		d.events.add(EventHealed)
	}
	opts := store.Options{LogFault: d.cfg.LogFault}
	if d.Stores, err = store.Open(string(d.dir), opts, raftLogger(d.logger), d.logger); err != nil {
		return nil, err
	}
	// Raft stores term 1 and then the first configuration. If the process has ended in between, raft would never form a cluster.
	// No election has term 1, so it can be forgotten.
	last, _ := d.Log.LastIndex()
	if term, _ := d.Stable.GetUint64([]byte("CurrentTerm")); term == 1 && last == 0 {
		err = d.Stable.SetUint64([]byte("CurrentTerm"), 0)
	}
	if err = cmp.Or(err, d.dir.finishRecovery(d.Snapshots)); err == nil {
		d.id, err = d.dir.serverID(d.cfg.Name)
	}
	return d, err
}

// err returns why this node cannot write, or nil if it can.
func (d *disk) err() error { return d.explain("disk fails", d.Disk.Health()) }

// explain returns an error that begins with failure if h is not good.
func (d *disk) explain(failure string, h store.Health) error {
	switch {
	case store.IsFull(h.Failing):
		return fmt.Errorf("%s on %s: no room in %s since %s: make room, nothing needs a restart", failure, d.cfg.Name, d.cfg.DataDir,
			h.Since.Format(time.TimeOnly))
	case h.Failing != nil:
		return fmt.Errorf("%s on %s since %s: %w", failure, d.cfg.Name, h.Since.Format(time.TimeOnly), h.Failing)
	case h.Busy > stuckLeases*d.cfg.leaderLease():
		return fmt.Errorf("%s on %s: a write in %s takes %v so far", failure, d.cfg.Name, d.cfg.DataDir,
			h.Busy.Round(100*time.Millisecond))
	}
	return nil
}

// watch counts and logs when this node can no longer write. It stops the node if damaged data was found. It returns when the
// node ends.
func (d *disk) watch() {
	for failing := false; ; {
		select {
		case <-time.After(d.cfg.leaderLease() / 4):
		case err := <-d.Disk.Damaged():
			d.fail(repairAdvice(err))
			return
		case <-d.ctx.Done():
			return
		}
		err := d.err()
		if err != nil && !failing {
			if d.Disk.Health().Failing != nil { // package store has logged it
				d.events.add(EventDiskFailing)
			} else {
				d.events.add(EventDiskStuck)
				d.logger.Error("disk hangs: this node neither leads nor stands for election until it works again", "err", err)
			}
		} else if err == nil && failing {
			d.logger.Info("this node can write again")
		}
		failing = err != nil
	}
}

// repairAdvice adds to an error about damaged files how to repair them.
func repairAdvice(err error) error {
	return fmt.Errorf("%w; to discard this node's data and get it from the cluster again, start it once with: postraft agent "+
		"--reset", err)
}

// markLeft prevents that this node starts again with its old tables.
func (d *disk) markLeft() {
	if err := d.dir.write(leftMark, time.Now().UTC().Format(time.RFC3339)); err != nil {
		d.logger.Error("do not start this node again with its old data: it is no longer a member, and the data cannot be marked",
			"err", err)
	}
}
