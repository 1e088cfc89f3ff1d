package tables_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"strings"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/tables"
)

// fileOf returns a snapshot file of the tables that these commands make.
func fileOf(t *testing.T, commands ...fsm.Body) *bytes.Buffer {
	t.Helper()
	var logs []*fsm.LogEntry
	for i, body := range commands {
		index := uint64(i + 1)
		command := &fsm.Command{ID: fsm.WriteID{Seq: index}, Body: body}
		logs = append(logs, &fsm.LogEntry{Index: index, Term: 1, Data: fsm.EncodeCommand(command)})
	}
	f := fsm.New(fsm.Options{})
	f.ApplyBatch(logs)
	var file bytes.Buffer
	if err := fsm.WriteSnapshot(&file, f.State(), fsm.SnapshotHeader{}); err != nil {
		t.Fatal(err)
	}
	return &file
}

func create(table string) fsm.Body { return &fsm.Create{Table: table, Type: dict.TypeHash} }

func put(table, key, value string) fsm.Op {
	return fsm.Op{Table: table, Key: []byte(key), Value: []byte(value)}
}

// TestNode_RestoreManyTables ensures that a snapshot of thousands of small tables is restored with few log entries.
func TestNode_RestoreManyTables(t *testing.T) {
	testkit.Slow(t)
	testkit.Simulate(t, func(t *testing.T) {
		const count = 5000
		n := newCluster(t, 1).Nodes[0]
		var commands []fsm.Body
		write := &fsm.Write{}
		for i := range count {
			commands = append(commands, create(fmt.Sprint("t", i)))
			write.Ops = append(write.Ops, put(fmt.Sprint("t", i), "k", fmt.Sprint(i)))
		}
		file := fileOf(t, append(commands, write)...)
		before := n.Status().AppliedIndex
		if r, err := attempt(patient(t), on(n), &tables.LoadSnapshot{Snapshot: file}); err != nil || len(r.Restored) != count {
			t.Fatalf("%d tables: %v", len(r.Restored), err)
		}
		for i := range count {
			n.Want(fmt.Sprint("t", i), "k", fmt.Sprint(i))
		}
		if entries := n.Status().AppliedIndex - before; entries > 20 {
			t.Errorf("it took %d log entries", entries)
		}
	})
}

// TestNode_RestoreSlowly ensures that a restore may take longer than a load may stand still.
func TestNode_RestoreSlowly(t *testing.T) {
	testkit.Slow(t)
	testkit.Simulate(t, func(t *testing.T) {
		const timeout = 3 * time.Second
		disk := &testkit.Disk{}
		n := newWith(t, 1, func(cfg *cluster.Config) {
			cfg.LogFault, cfg.Lead = disk.Fault, tables.Leader{StageTimeout: timeout}.Lead
		}).Nodes[0]
		write := &fsm.Write{Ops: []fsm.Op{put("a", "k", "v")}}
		for i := range 14 {
			write.Ops = append(write.Ops, put("large", fmt.Sprintf("k%02d", i), string(bytes.Repeat([]byte{'v'}, dict.MaxValueLen))))
		}
		file := fileOf(t, create("a"), create("large"), write)
		disk.Slow(timeout / 10)
		began := time.Now()
		if _, err := attempt(t.Context(), on(n), &tables.LoadSnapshot{Snapshot: file}); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took < timeout {
			t.Errorf("it took %v only", took)
		}
		n.Want("a", "k", "v")
	})
}

// craftedFile returns a snapshot file of one table with one entry that a cluster would not take from anybody.
func craftedFile(t *testing.T, typ, key, value string) []byte {
	t.Helper()
	table, err := packed.Build(func(yield func(k, v []byte) bool) { yield([]byte(key), []byte(value)) })
	if err != nil {
		t.Fatal(err)
	}
	file := []byte("postraft snapshot\n\x01")
	frame := func(payload []byte) {
		from := len(file)
		file = append(binary.LittleEndian.AppendUint32(file, uint32(len(payload))), payload...)
		file = binary.LittleEndian.AppendUint32(file, crc32.Checksum(file[from:], crc32.MakeTable(crc32.Castagnoli)))
	}
	digest, err := json.Marshal(table.Digest())
	if err != nil {
		t.Fatal(err)
	}
	frame(fmt.Appendf(nil, `{"Tables":[{"Name":"t","Type":%q,"Entries":{"Count":1,"Digest":%s}}]}`, typ, digest))
	for b := range table.Blocks() {
		frame(b)
	}
	return file
}

// TestNode_RestoreCrafted ensures that a snapshot file brings in no entry that the cluster would not take on its own.
func TestNode_RestoreCrafted(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		n := newCluster(t, 1).Nodes[0]
		for _, c := range []struct{ typ, key, value string }{
			{dict.TypeHash, "k", "v"},
			{dict.TypeHash, "k", "v\x00\x00status\x000\x00value\x00smuggled\x00\x00"},
			{dict.TypeHash, "k\x00", "v"},
			{dict.TypeHash, "k", strings.Repeat("v", dict.MaxValueLen+1)},
			{dict.TypeCIDR, "00000001", "10.0.0.0/8 v\x00"},
			{dict.TypeCIDR, "k", "10.0.0.0/8 v"},
		} {
			_, err := attempt(t.Context(), on(n), &tables.LoadSnapshot{Snapshot: bytes.NewReader(craftedFile(t, c.typ, c.key, c.value))})
			if good := c.value == "v" && c.key == "k"; good != (err == nil) || !good && !errors.Is(err, dict.ErrBadSource) {
				t.Errorf("%s table with %.20q, %.40q: %v", c.typ, c.key, c.value, err)
			}
		}
		n.Want("t", "k", "v")
	})
}

// TestNode_Snapshot ensures that a saved snapshot restores the tables, whole or one at a time, and that
// a damaged one changes nothing.
func TestNode_Snapshot(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := newCluster(t, 3)
		ctx := context.Background()
		n := c.Nodes[0]
		n.Create("a")
		n.Create("b")
		n.Put("a", "k", "old")
		n.Put("b", "k", "old")
		c.Agree()
		var snap bytes.Buffer
		if err := on(c.Nodes[1]).SaveSnapshot(ctx, &snap); err != nil {
			t.Fatal(err)
		}
		n.Put("a", "k", "new")
		n.Put("b", "k", "new")
		n.Create("c")
		bad := bytes.Clone(snap.Bytes())
		bad[len(bad)/2] ^= 1
		if _, err := attempt(ctx, on(n), &tables.LoadSnapshot{Snapshot: bytes.NewReader(bad)}); err == nil {
			t.Fatal("a damaged snapshot was restored")
		}
		n.Want("a", "k", "new")
		if _, err := attempt(ctx, on(n), &tables.LoadSnapshot{Snapshot: bytes.NewReader(snap.Bytes()), Tables: []string{"a"}}); err != nil {
			t.Fatal(err)
		}
		n.Want("a", "k", "old")
		n.Want("b", "k", "new")
		if _, err := attempt(ctx, on(n), &tables.LoadSnapshot{Snapshot: bytes.NewReader(snap.Bytes())}); err != nil {
			t.Fatal(err)
		}
		n.Want("b", "k", "old")
		if infos := n.Status().Tables; len(infos) != 2 {
			t.Fatalf("tables after the restore: %+v", infos)
		}
		c.Agree()
	})
}

// TestNode_RestoreCountsNoExpiredEntry ensures that a restore counts only the temporary values that it brings back.
func TestNode_RestoreCountsNoExpiredEntry(t *testing.T) {
	for _, typ := range []string{dict.TypeHash, dict.TypeCIDR} {
		testkit.Simulate(t, func(t *testing.T) {
			n := on(newCluster(t, 1).Leader())
			soon := tables.Details{Expires: time.Now().Add(5 * time.Second).Truncate(time.Second)}
			later := tables.Details{Expires: soon.Expires.Add(time.Hour)}
			execute(t, n, importOp(t, "t", "192.0.2.1 OK\n", tables.ImportOptions{Type: typ}))
			execute(t, n, writeOp("192.0.2.1", "REJECT", soon))
			execute(t, n, writeOp("192.0.2.2", "REJECT", soon))
			execute(t, n, writeOp("192.0.2.3", "REJECT", later))
			var backup bytes.Buffer
			if err := n.SaveSnapshot(t.Context(), &backup); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
			want := currentTable(n).Digest()
			execute(t, n, writeOp("192.0.2.3", "OK", later))

			counts := execute(t, n, &tables.LoadSnapshot{Snapshot: &backup}).Restored[0]
			if counts.Added != 0 || counts.Changed != 1 || counts.Removed != 0 {
				t.Errorf("%s: the counts are %+v, want only one changed entry", typ, counts)
			}
			if restored := currentTable(n); restored.Digest() != want || restored.TemporaryLen() != 1 {
				t.Errorf("%s: the restored table differs, and has %d temporary values", typ, restored.TemporaryLen())
			}
		})
	}
}
