package store

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"postraft/cluster/internal/diskread"
	"postraft/dict/base/private"
)

// A Dir is the data directory of a node.
type Dir string

// Files and directories of the Stores.
const (
	LogDir        = "wal"
	SnapshotDir   = "snapshots"
	VoteFile      = "stable.db" // raft's term and vote
	WatermarkFile = "applied"
)

// Files and directories in a Dir, beside those of the Stores.
const (
	IDFile        = "id"           // server id
	RecoveredID   = "id.recovered" // new server id of the node during its recovery
	ClusterFile   = "cluster"      // id of the cluster, as its leaders have told it
	KnownMembers  = "peers"        // gossip addresses of the other members
	PledgeFile    = "pledge"       // server id of the node with which this one is to form a cluster
	KeyringFile   = "keyring"      // changes of keys that the agent could not write to its secret file
	ReadyMark     = "ready"        // the node has caught up with its cluster at least once
	LeftMark      = "left"         // the node has left its cluster or was removed: its tables are outdated and must not be used
	DiscardMark   = "discard"      // why the data must be discarded at the next start
	RejoinMark    = "rejoin"       // data was discarded: the node waits for its old cluster, and must not form a new one
	probeFile     = "probe"        // exists only during IsFull
	discardedData = "discarded"    // directory with the discarded data
)

// StateFiles returns the files and directories that belong to one server ID, in the order in which a reset moves them away.
func StateFiles() []string {
	return []string{LeftMark, ReadyMark, WatermarkFile, PledgeFile, ClusterFile, SnapshotDir, LogDir, VoteFile, RecoveredID, IDFile}
}

// Path returns the path of a file.
func (d Dir) Path(file string) string { return filepath.Join(string(d), file) }

// Has reports whether a file exists.
func (d Dir) Has(file string) bool {
	_, err := os.Stat(d.Path(file))
	return err == nil
}

// Write replaces a file by one line of text, atomically.
func (d Dir) Write(file, text string) error {
	return private.WriteFile(d.Path(file), []byte(text+"\n"))
}

// Read returns the text of a file, "" if it does not exist. The error wraps ErrDamaged if the file stays unreadable.
func (d Dir) Read(file string) (string, error) {
	b, err := diskread.Retry(os.ReadFile, d.Path(file))
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return strings.TrimSpace(string(b)), err
}

// probeSize is how many bytes IsFull tries to write. It exceeds the block size of common file systems.
const probeSize = 64 << 10

// IsFull reports whether the directory has no room for new data. The log notices that only when its last block is used up. IsFull
// writes a file instead of asking for the free space, so that quotas and reserved blocks count as they do for the log.
func (d Dir) IsFull() bool {
	probe, err := os.OpenFile(d.Path(probeFile), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return IsFull(err)
	}
	defer os.Remove(probe.Name())
	_, err = probe.Write(make([]byte, probeSize))
	return IsFull(errors.Join(err, probe.Close()))
}

// Prepare makes the directory private, and discards its data if Discard was called. It returns the reason for that, "" if
// nothing was discarded.
func (d Dir) Prepare(logger *slog.Logger) (discardedFor string, err error) {
	// The log contains all table entries, and its files rely on the mode of the directory.
	if info, err := os.Stat(string(d)); err == nil && info.Mode().Perm()&0o007 != 0 {
		if err := os.Chmod(string(d), info.Mode().Perm()&^0o007); err != nil {
			logger.Warn("cannot restrict access to the data directory; other users may be able to read the tables", "err", err)
		}
	}
	if d.Has(DiscardMark) {
		if discardedFor, err = d.discard(logger); err != nil {
			return "", fmt.Errorf("discard data: %w", err)
		}
	}
	return discardedFor, nil
}

// NewServerID returns a new server id for a node: NAME/RANDOM. A host with a new disk gets
// a new id, so that it cannot vote twice in one term under the same id.
func NewServerID(name string) string { return fmt.Sprintf("%s/%016x", name, rand.Uint64()) }

// ReadID returns the server id, or "" if there is none yet. It fails if the directory belongs to a node of another name.
func (d Dir) ReadID(name string) (string, error) {
	id, err := d.Read(IDFile)
	if id != "" && !strings.HasPrefix(id, name+"/") {
		err = fmt.Errorf("%s contains the node ID %q, but this node is named %q: use its own data directory, "+
			"or its previous name", d.Path(IDFile), id, name)
	}
	return id, err
}

// serverIDSyntax matches the results of NewServerID.
var serverIDSyntax = regexp.MustCompile(`^[A-Za-z0-9._-]+/[0-9a-f]{16}$`)

// RequireID is ReadID for a directory that must have a server id. The error is ErrDamaged if the id is missing or incomplete.
// With another id the cluster would not recognize the node, and tell it that it was removed.
func (d Dir) RequireID(name string) (string, error) {
	_, err := d.ReadValidID()
	if errors.Is(err, ErrDamaged) {
		return "", fmt.Errorf(`%w; write into that file the ID that "postraft members" shows on another node`, err)
	}
	if err != nil {
		return "", err
	}
	return d.ReadID(name)
}

// ReadValidID returns the server id, whatever the name in it. The error is ErrDamaged if the id is missing or incomplete.
func (d Dir) ReadValidID() (string, error) {
	id, err := d.Read(IDFile)
	if err != nil {
		return "", err
	}
	problem := ""
	switch {
	case !d.Has(IDFile):
		problem = "missing"
	case id == "":
		problem = "empty"
	case !serverIDSyntax.MatchString(id):
		problem = "malformed"
	default:
		return id, nil
	}
	return "", fmt.Errorf("the node ID file %s is %s, so the data directory is %w", d.Path(IDFile), problem, ErrDamaged)
}

// Discard makes the next Prepare discard the node's data. The node then keeps its name, gets a new server id and
// receives all tables from the cluster. The old files are kept in the directory "discarded" until the node has caught up. The agent
// must not be running.
//
// The node contacts the members that it knew before. If it knew none, it must be told whom to join.
func (d Dir) Discard(reason string) error {
	if d.Has(IDFile) || d.Has(VoteFile) || d.Has(LogDir) || d.Has(ReadyMark) {
		return d.Write(DiscardMark, reason)
	}
	return nil // nothing to discard
}

// discard moves the data away, and returns the reason. It changes the mark last, so that the next start continues after a crash.
func (d Dir) discard(logger *slog.Logger) (reason string, err error) {
	if reason, err = d.Read(DiscardMark); err != nil {
		return "", err
	}
	logger.Warn("discarding local data, which will be fetched from the cluster again", "reason", reason, "kept_in", d.Path(discardedData))
	// Before the node has caught up, what was discarded earlier is the only copy of its tables: it stays.
	if d.Has(ReadyMark) {
		if err := os.RemoveAll(d.Path(discardedData)); err != nil {
			return "", err
		}
	}
	if err := os.MkdirAll(d.Path(discardedData), 0o700); err != nil {
		return "", err
	}
	for _, file := range StateFiles() {
		kept := filepath.Join(d.Path(discardedData), file)
		_, err := os.Lstat(kept)
		if err == nil {
			err = os.RemoveAll(d.Path(file))
		} else if errors.Is(err, fs.ErrNotExist) {
			err = os.Rename(d.Path(file), kept)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", err
		}
	}
	return reason, os.Rename(d.Path(DiscardMark), d.Path(RejoinMark))
}

// SetReady is called when the node has caught up with its cluster for the first time. It deletes the discarded data.
func (d Dir) SetReady() error {
	return errors.Join(d.Write(ReadyMark, "1"), os.RemoveAll(d.Path(discardedData)), os.RemoveAll(d.Path(RejoinMark)))
}

// FinishRecovery makes the new server id of a recovery the id of the node, if raft's state already contains it. Otherwise a
// crash interrupted the recovery before that, and the node keeps its old id.
func (d Dir) FinishRecovery(snapshots raft.SnapshotStore) error {
	id, err := d.Read(RecoveredID)
	if err != nil || id == "" {
		return err
	}
	list, err := snapshots.List()
	if err != nil {
		return fmt.Errorf("list snapshots: %w", err)
	}
	isNew := func(s raft.Server) bool { return string(s.ID) == id }
	if len(list) > 0 && slices.ContainsFunc(list[0].Configuration.Servers, isNew) {
		if err := d.Write(IDFile, id); err != nil {
			return err
		}
	}
	return os.Remove(d.Path(RecoveredID))
}
