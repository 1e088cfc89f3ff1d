package wal_test

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"postraft/cluster/internal/wal"
	"postraft/dict/base/testkit"
)

// TestDecode_WrongEntry ensures that an entry is refused if any byte is wrong, or if it is intact but has another index.
func TestDecode_WrongEntry(t *testing.T) {
	encoded := wal.Append(nil, &raft.Log{Index: 7, Term: 2, Data: []byte("data")})
	if log, ok := wal.Decode(encoded, 7); !ok || log.Term != 2 || string(log.Data) != "data" {
		t.Fatalf("decoded %+v, %v", log, ok)
	}
	if _, ok := wal.Decode(encoded, 8); ok {
		t.Error("the entry was accepted in the place of another one")
	}
	for i := range encoded {
		encoded[i] ^= 1
		if _, ok := wal.Decode(encoded, 7); ok {
			t.Errorf("the entry was accepted with a wrong bit in byte %d", i)
		}
		encoded[i] ^= 1
	}
}

const (
	sectorSize = 512
	entrySize  = 300 // including the header
)

// newSegment returns a segment with the entries 1 to count, and room for more.
func newSegment(count uint64) []byte {
	var segment []byte
	for index := uint64(1); index <= count; index++ {
		segment = wal.Append(segment, &raft.Log{Index: index, Term: 2, Data: bytes.Repeat([]byte("x"), entrySize-wal.HeaderSize)})
	}
	return append(segment, make([]byte, 8*sectorSize-len(segment))...)
}

func scan(t *testing.T, dir string, segment []byte) wal.Contents {
	t.Helper()
	file, err := os.Create(filepath.Join(dir, wal.SegmentName(1)))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if _, err := file.Write(segment); err != nil {
		t.Fatal(err)
	}
	contents, err := wal.Scan(file, 1)
	if err != nil {
		t.Fatal(err)
	}
	return contents
}

func indexes(records []wal.Record) []uint64 {
	var all []uint64
	for _, record := range records {
		all = append(all, record.Index)
	}
	return all
}

// TestScan_FlippedBit ensures that any wrong bit in an entry is recognized as corruption, and hides none of the later entries.
func TestScan_FlippedBit(t *testing.T) {
	dir := testkit.MemoryDir(t)
	if got := scan(t, dir, newSegment(4)); len(got.Prefix) != 4 || got.HasInvalid {
		t.Fatalf("intact segment: %+v", got)
	}
	for bit := range 8 * entrySize {
		segment := newSegment(4)
		segment[entrySize+bit/8] ^= 1 << (bit % 8)
		got := scan(t, dir, segment)
		if !got.IsCorrupt || len(got.Prefix) != 1 || !slices.Equal(indexes(got.AfterInvalid), []uint64{3, 4}) {
			t.Fatalf("bit %d of entry 2: %+v", bit, got)
		}
	}
}

// TestScan_TornWrite ensures that a write is not mistaken for corruption, whichever of its sectors have reached the disk.
func TestScan_TornWrite(t *testing.T) {
	dir := testkit.MemoryDir(t)
	complete := newSegment(12)
	sectors := len(complete) / sectorSize
	for written := range 1 << sectors { // Each bit stands for one sector.
		segment := newSegment(2)
		for i := range sectors {
			if written&(1<<i) != 0 {
				copy(segment[i*sectorSize:], complete[i*sectorSize:(i+1)*sectorSize])
			}
		}
		if got := scan(t, dir, segment); got.IsCorrupt || len(got.Prefix) < 2 {
			t.Fatalf("sectors %08b: %+v", written, got)
		}
	}
}
