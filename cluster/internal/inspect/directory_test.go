package inspect_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
	boltdb "github.com/hashicorp/raft-boltdb/v2"

	"postraft/cluster/internal/raftfsm"
	"postraft/cluster/internal/wal"
	"postraft/cluster/store"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
)

const (
	serverID          = "mx1/0123456789abcdef"
	term              = 2
	entriesPerSegment = 10
)

// A directory is a data directory that a test has built. Its methods fail the test instead of returning errors.
type directory struct {
	store.Dir
	t *testing.T
}

// newDirectory returns the directory of a node that has applied 30 entries, each of which creates a table. It has snapshots of the
// entries up to 12 and up to 24.
func newDirectory(t *testing.T) directory {
	d := directory{Dir: store.Dir(testkit.MemoryDir(t)), t: t}
	d.must(os.Mkdir(d.Path(store.LogDir), 0o700))
	tables := fsm.New(fsm.Options{})
	segments := map[string][]byte{}
	for index := uint64(1); index <= 30; index++ {
		command := &fsm.Command{ID: fsm.WriteID{Seq: index}, Body: &fsm.Create{Table: tableName(index), Type: dict.TypeHash}}
		entry := &raft.Log{Index: index, Term: term, Data: fsm.EncodeCommand(command)}
		segments[segment(index)] = wal.Append(segments[segment(index)], entry)
		tables.Apply(raftfsm.Entry(entry))
		if index%12 == 0 {
			snapshot, err := tables.Snapshot()
			d.must(err)
			d.must(snapshot.Persist(d.createSnapshot(index)))
		}
	}
	for file, content := range segments {
		d.must(os.WriteFile(d.Path(file), append(content, make([]byte, 1024)...), 0o600))
	}
	d.setTerm(term)
	d.setWatermark(30)
	d.must(d.Write(store.IDFile, serverID))
	d.must(d.Write(store.ReadyMark, "1"))
	return d
}

// tableName returns the table that an entry creates. The name is long, so that a disk sector holds fewer than four entries.
func tableName(index uint64) string {
	return fmt.Sprintf("table%02d%s", index, strings.Repeat("x", 57))
}

// segment returns the file that contains an entry.
func segment(index uint64) string {
	return filepath.Join(store.LogDir, wal.SegmentName(index-(index-1)%entriesPerSegment))
}

func (d directory) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

func (d directory) createSnapshot(index uint64) raft.SnapshotSink {
	snapshots, err := raft.NewFileSnapshotStore(string(d.Dir), 2, io.Discard)
	d.must(err)
	address, transport := raft.NewInmemTransport("")
	sink, err := snapshots.Create(1, index, term, raft.Configuration{Servers: []raft.Server{{ID: serverID, Address: address}}}, 1, transport)
	d.must(err)
	return sink
}

func (d directory) openVotes() *boltdb.BoltStore {
	votes, err := boltdb.NewBoltStore(d.Path(store.VoteFile))
	d.must(err)
	return votes
}

func (d directory) setTerm(term uint64) {
	votes := d.openVotes()
	d.must(errors.Join(votes.SetUint64([]byte("CurrentTerm"), term), votes.Close()))
}

func (d directory) setWatermark(index uint64) {
	content := binary.LittleEndian.AppendUint64(nil, index)
	content = binary.LittleEndian.AppendUint32(content, crc32.ChecksumIEEE(content))
	d.must(os.WriteFile(d.Path("applied"), content, 0o600))
}

// remove deletes the files that match the patterns.
func (d directory) remove(patterns ...string) {
	for _, pattern := range patterns {
		paths, err := filepath.Glob(d.Path(pattern))
		d.must(err)
		for _, path := range paths {
			d.must(os.RemoveAll(path))
		}
	}
}

func (d directory) edit(file string, change func(content []byte)) {
	content, err := os.ReadFile(d.Path(file))
	d.must(err)
	change(content)
	d.must(os.WriteFile(d.Path(file), content, 0o600))
}

func (d directory) corruptEntry(index uint64) {
	d.edit(segment(index), func(content []byte) {
		content[bytes.Index(content, []byte(tableName(index)))] ^= 1
	})
}
