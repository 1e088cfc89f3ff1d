// Package snapdir reads and verifies the snapshots that raft.FileSnapshotStore has written. Unlike that store, it writes nothing, and
// it reports a damaged snapshot instead of skipping it.
//
// A snapshot is a directory named TERM-INDEX-MILLISECONDS with two files. state.bin contains the tables. meta.json contains the term
// and the index again, the cluster's configuration, and the size and checksum of state.bin.
//
// meta.json has no checksum of its own, although one wrong digit in the index would make a node skip log entries. So this package
// compares each important field with a second copy of the same information.
package snapdir

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc64"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"

	"postraft/cluster/internal/diskread"
	"postraft/cluster/store"
)

const (
	metaFile  = "meta.json"
	stateFile = "state.bin"

	// unfinishedSuffix marks the directory of a snapshot that is still being written.
	unfinishedSuffix = ".tmp"
)

// ErrMissingFile accompanies store.ErrDamaged if a snapshot lacks one of its files. A crash during its deletion also causes that.
var ErrMissingFile = errors.New("missing")

// A Snapshot is the directory of one snapshot, which may be damaged. All fields are derived from its name.
type Snapshot struct {
	ID    string // the name, by which Raft refers to the snapshot
	Path  string
	Term  uint64 // of the last log entry that the snapshot replaces
	Index uint64 // of that entry
}

// Metadata is the content of meta.json.
type Metadata struct {
	raft.SnapshotMeta
	CRC []byte // CRC-64 (ECMA) of state.bin
}

// List returns the finished snapshots in a data directory, the newest first.
func List(dataDir store.Dir) ([]Snapshot, error) {
	dir := dataDir.Path(store.SnapshotDir)
	entries, err := diskread.Retry(os.ReadDir, dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var snapshots []Snapshot
	for _, entry := range entries {
		s := Snapshot{ID: entry.Name(), Path: filepath.Join(dir, entry.Name())}
		_, err := fmt.Sscanf(s.ID, "%d-%d-", &s.Term, &s.Index)
		if err == nil && entry.IsDir() && !strings.HasSuffix(s.ID, unfinishedSuffix) {
			snapshots = append(snapshots, s)
		}
	}
	slices.SortFunc(snapshots, func(a, b Snapshot) int {
		return cmp.Or(cmp.Compare(b.Term, a.Term), cmp.Compare(b.Index, a.Index), cmp.Compare(b.ID, a.ID))
	})
	return snapshots, nil
}

// OpenState opens state.bin without verifying it.
func (s Snapshot) OpenState() (*diskread.File, error) {
	return diskread.Open(filepath.Join(s.Path, stateFile))
}

// Verify is like ReadMetadata, and also reads all of state.bin to compare its checksum.
func (s Snapshot) Verify() (Metadata, error) {
	state, err := s.OpenState()
	if errors.Is(err, fs.ErrNotExist) {
		return Metadata{}, s.lacks(stateFile)
	}
	if err != nil {
		return Metadata{}, err
	}
	defer state.Close()

	sum := crc64.New(crc64.MakeTable(crc64.ECMA))
	if _, err := io.Copy(sum, state); err != nil {
		return Metadata{}, err
	}
	meta, err := s.ReadMetadata()
	if err != nil {
		return Metadata{}, err
	}
	if !bytes.Equal(sum.Sum(nil), meta.CRC) {
		return Metadata{}, s.damaged("state.bin does not match its checksum")
	}
	return meta, nil
}

// ReadMetadata reads and checks meta.json. The error wraps store.ErrDamaged if a file is missing, wrong or unreadable. Any other error,
// such as a denied permission, says nothing about the snapshot.
func (s Snapshot) ReadMetadata() (Metadata, error) {
	text, err := diskread.Retry(os.ReadFile, filepath.Join(s.Path, metaFile))
	if errors.Is(err, fs.ErrNotExist) {
		return Metadata{}, s.lacks(metaFile)
	}
	if err != nil {
		return Metadata{}, err
	}
	state, err := diskread.Retry(os.Stat, filepath.Join(s.Path, stateFile))
	if errors.Is(err, fs.ErrNotExist) {
		return Metadata{}, s.lacks(stateFile)
	}
	if err != nil {
		return Metadata{}, err
	}

	var meta Metadata
	err = json.Unmarshal(text, &meta)
	switch {
	case err != nil || meta.Version != raft.SnapshotVersionMax:
		return Metadata{}, s.damaged("meta.json is malformed")
	case meta.ID != s.ID || meta.Term != s.Term || meta.Index != s.Index:
		return Metadata{}, s.damaged("meta.json does not match the name of the directory")
	case meta.Size != state.Size():
		return Metadata{}, s.damaged("state.bin does not have the size that meta.json specifies")
	case meta.ConfigurationIndex > meta.Index || !meta.hasConsistentServers():
		return Metadata{}, s.damaged("the list of servers in meta.json is inconsistent")
	}
	return meta, nil
}

func (s Snapshot) lacks(file string) error {
	return fmt.Errorf("the snapshot %s is %w: %s is %w", s.Path, store.ErrDamaged, file, ErrMissingFile)
}

func (s Snapshot) damaged(reason string) error {
	return fmt.Errorf("the snapshot %s is %w: %s", s.Path, store.ErrDamaged, reason)
}

// hasConsistentServers compares the configuration with Peers, a second list of the voters that Raft writes for its older versions. A
// node with a wrong list of voters would miscount the quorum.
func (m Metadata) hasConsistentServers() bool {
	var voters []raft.Server
	for _, server := range m.Configuration.Servers {
		if server.ID == "" || server.Address == "" {
			return false
		}
		if server.Suffrage == raft.Voter {
			voters = append(voters, server)
		}
	}
	var peers []string
	if err := codec.NewDecoderBytes(m.Peers, &codec.MsgpackHandle{}).Decode(&peers); err != nil {
		return false
	}
	return slices.EqualFunc(voters, peers, func(voter raft.Server, peer string) bool {
		// A peer is CURRENT-ADDRESS#ID, or the address from the configuration if the current one was not known.
		return strings.HasSuffix(peer, "#"+string(voter.ID)) || peer == string(voter.Address)
	})
}
