package snapdir_test

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"

	"postraft/cluster/internal/snapdir"
	"postraft/cluster/store"
	"postraft/dict/base/testkit"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// nodeTransport encodes addresses as the transport of a node does.
type nodeTransport struct {
	raft.Transport
}

func (nodeTransport) EncodePeer(id raft.ServerID, address raft.ServerAddress) []byte {
	return []byte(string(address) + "#" + string(id))
}

// writeSnapshots has Raft write a snapshot for each index, and begin one more. It returns the result of List.
func writeSnapshots(t *testing.T, indexes ...uint64) []snapdir.Snapshot {
	dir := testkit.MemoryDir(t)
	files, err := raft.NewFileSnapshotStore(dir, len(indexes), io.Discard)
	must(t, err)
	configuration := raft.Configuration{Servers: []raft.Server{
		{ID: "a/1", Address: "192.0.2.1:7950", Suffrage: raft.Voter},
		{ID: "b/2", Address: "192.0.2.2:7950", Suffrage: raft.Nonvoter},
	}}
	for _, index := range indexes {
		sink, err := files.Create(1, index, 3, configuration, 1, nodeTransport{})
		must(t, err)
		_, err = io.WriteString(sink, "the tables")
		must(t, errors.Join(err, sink.Close()))
	}
	unfinished, err := files.Create(1, 1000, 3, configuration, 1, nodeTransport{})
	must(t, err)
	defer unfinished.Cancel()

	snapshots, err := snapdir.List(store.Dir(dir))
	must(t, err)
	return snapshots
}

// TestList ensures that snapshots are ordered by their index and not by their name, and that an unfinished one is left out.
func TestList(t *testing.T) {
	got := writeSnapshots(t, 9, 10)
	if len(got) != 2 || got[0].Index != 10 || got[1].Index != 9 {
		t.Errorf("got %+v", got)
	}
}

// TestSnapshot_Verify ensures that no flipped bit changes the position, the voters or the tables of a snapshot unnoticed.
func TestSnapshot_Verify(t *testing.T) {
	snapshot := writeSnapshots(t, 42)[0]
	_, err := snapshot.Verify()
	must(t, err)

	for _, name := range []string{"meta.json", "state.bin"} {
		path := filepath.Join(snapshot.Path, name)
		intact, err := os.ReadFile(path)
		must(t, err)
		for bit := range 8 * len(intact) {
			damaged := bytes.Clone(intact)
			damaged[bit/8] ^= 1 << (bit % 8)
			must(t, os.WriteFile(path, damaged, 0o600))

			meta, err := snapshot.Verify()
			if errors.Is(err, store.ErrDamaged) {
				continue
			}
			must(t, err)
			servers := meta.Configuration.Servers
			hasSameVoters := servers[0].ID == "a/1" && servers[0].Suffrage == raft.Voter && servers[1].Suffrage != raft.Voter
			if name == "state.bin" || meta.ID != snapshot.ID || meta.Index != 42 || meta.Term != 3 || !hasSameVoters {
				t.Fatalf("%s was accepted as %s", name, damaged)
			}
		}

		must(t, os.Remove(path))
		if _, err := snapshot.Verify(); !errors.Is(err, store.ErrDamaged) {
			t.Errorf("without %s: %v", name, err)
		}
		must(t, os.WriteFile(path, intact, 0o600))
	}
}
