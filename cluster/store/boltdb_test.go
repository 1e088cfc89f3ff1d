package store

// This file compares our Raft log with the one that it replaces, which is the log of raft-boltdb.

import (
	"bytes"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	boltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
)

// A logPair applies each operation to both logs, and adds up the time that each has taken. The logs take turns, so a change in the
// speed of the disk affects both alike.
type logPair struct {
	tb       testing.TB
	ours     raft.LogStore
	bolt     raft.LogStore
	oursTime time.Duration
	boltTime time.Duration
}

func openLogPair(tb testing.TB, opts Options) *logPair {
	tb.Helper()
	stores, err := Open(tb.TempDir(), opts, hclog.NewNullLogger(), slog.New(slog.DiscardHandler))
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { stores.Close() })

	// These options spare BoltDB the upkeep of its list of free pages. It still syncs each transaction.
	bolt, err := boltdb.New(boltdb.Options{
		Path:        filepath.Join(tb.TempDir(), "raft.db"),
		BoltOptions: &bbolt.Options{NoFreelistSync: true, FreelistType: bbolt.FreelistMapType},
	})
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { bolt.Close() })
	return &logPair{tb: tb, ours: stores.Log, bolt: bolt}
}

func (p *logPair) apply(operation func(raft.LogStore) error) {
	p.tb.Helper()
	start := time.Now()
	if err := operation(p.ours); err != nil {
		p.tb.Fatalf("our log: %v", err)
	}
	p.oursTime += time.Since(start)

	start = time.Now()
	if err := operation(p.bolt); err != nil {
		p.tb.Fatalf("BoltDB: %v", err)
	}
	p.boltTime += time.Since(start)
}

func (p *logPair) storeLogs(batch []*raft.Log) {
	p.tb.Helper()
	p.apply(func(log raft.LogStore) error { return log.StoreLogs(batch) })
}

func (p *logPair) deleteRange(first, last uint64) {
	p.tb.Helper()
	p.apply(func(log raft.LogStore) error { return log.DeleteRange(first, last) })
}

// mustAgree ensures that both logs have the same entries from first to last, and end there. Our log may also have earlier entries,
// because it deletes only whole segments at its beginning.
func (p *logPair) mustAgree(first, last uint64) {
	p.tb.Helper()
	for _, log := range []raft.LogStore{p.ours, p.bolt} {
		got, err := log.LastIndex()
		if err != nil || got != last {
			p.tb.Fatalf("%T ends with entry %d (error: %v), want %d", log, got, err, last)
		}
	}
	for index := first; index <= last; index++ {
		var got, want raft.Log
		if err := p.ours.GetLog(index, &got); err != nil {
			p.tb.Fatalf("entry %d of our log: %v", index, err)
		}
		if err := p.bolt.GetLog(index, &want); err != nil {
			p.tb.Fatalf("entry %d of BoltDB: %v", index, err)
		}
		if got.Term != want.Term || got.Type != want.Type || !bytes.Equal(got.Data, want.Data) {
			p.tb.Fatalf("entry %d is %+v, want %+v", index, got, want)
		}
	}
}

// TestLog_EqualsBoltDB ensures that both logs have the same entries after random appends, and truncations at both ends.
func TestLog_EqualsBoltDB(t *testing.T) {
	logs := openLogPair(t, Options{segmentSize: 16 << 10})
	random := rand.New(rand.NewPCG(1, 2))
	first := uint64(1)
	last := uint64(0)
	for term := range uint64(40) {
		batch := entries(last+1, last+2+random.Uint64N(30))
		for _, entry := range batch {
			entry.Term = term
		}
		logs.storeLogs(batch)
		last += uint64(len(batch))
		logs.mustAgree(first, last)

		count := 1 + random.Uint64N(last-first)
		if random.IntN(2) == 0 {
			// A snapshot replaces the oldest entries.
			logs.deleteRange(first, first+count-1)
			first += count
		} else {
			// A new leader replaces the newest entries.
			logs.deleteRange(last-count+1, last)
			last -= count
		}
		logs.mustAgree(first, last)
	}
}

// BenchmarkLog_Append measures synced appends.
func BenchmarkLog_Append(b *testing.B) {
	for _, count := range []uint64{1, 64} {
		b.Run(fmt.Sprintf("entries=%d", count), func(b *testing.B) {
			logs := openLogPair(b, Options{})
			next := uint64(1)
			for b.Loop() {
				logs.storeLogs(entries(next, next+count-1))
				next += count
			}
			reportTimes(b, logs.oursTime, logs.boltTime)
		})
	}
}

// BenchmarkLog_Truncate measures the deletion of the older half of a log, as after a snapshot.
func BenchmarkLog_Truncate(b *testing.B) {
	const count = 20_000 // These entries fill a segment.
	logs := openLogPair(b, Options{})
	logs.storeLogs(entries(1, count))

	var oursTime, boltTime time.Duration
	first := uint64(1)
	for b.Loop() {
		logs.storeLogs(entries(first+count, first+2*count-1))
		logs.oursTime = 0
		logs.boltTime = 0
		logs.deleteRange(first, first+count-1)
		oursTime += logs.oursTime
		boltTime += logs.boltTime
		first += count
	}
	reportTimes(b, oursTime, boltTime)
}

func reportTimes(b *testing.B, ours, bolt time.Duration) {
	b.ReportMetric(float64(ours)/float64(b.N), "ns/op")
	b.ReportMetric(float64(bolt)/float64(b.N), "boltdb-ns/op")
	b.ReportMetric(float64(bolt)/float64(ours), "speedup")
}
