package simulation

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"postraft/cluster"
	"postraft/fsm"
)

const (
	writeEvery   = time.Second
	writeTimeout = 5 * time.Second
)

// An ack is an acknowledged write. Each write has a key of its own.
type ack struct {
	key       []byte
	began, at time.Time
}

// A writer writes keys through the nodes in turn, and remembers which writes were acknowledged.
type writer struct {
	paused    bool
	count     int
	lastBegan time.Time

	mu   sync.Mutex
	acks []ack // oldest first; guarded by mu, because the writes run in the background
}

// writeIfDue begins the next write.
func (wr *writer) writeIfDue(w *world) {
	agents := w.running()
	if wr.paused || len(agents) == 0 || time.Since(wr.lastBegan) < writeEvery {
		return
	}
	wr.count++
	wr.lastBegan = time.Now()
	node := agents[wr.count%len(agents)].node
	key := fmt.Appendf(nil, "user%d@example.com", wr.count)
	w.tasks.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), writeTimeout)
		defer cancel()
		wr.write(ctx, node, key, []byte("OK"))
	})
}

// write writes one entry. It may be called from any goroutine.
func (wr *writer) write(ctx context.Context, node *cluster.Node, key, value []byte) error {
	began := time.Now()
	result, err := node.Write(ctx, fsm.Op{Table: table, Kind: fsm.OpUpdate, Key: key, Value: value})
	if err != nil {
		return err
	}
	if _, err := result.OpStatus(table); err != nil {
		return err
	}
	wr.mu.Lock()
	defer wr.mu.Unlock()
	wr.acks = append(wr.acks, ack{key: key, began: began, at: time.Now()})
	return nil
}

// acknowledged returns the acknowledged writes, oldest first.
func (wr *writer) acknowledged() []ack {
	wr.mu.Lock()
	defer wr.mu.Unlock()
	return slices.Clip(wr.acks)
}

func (wr *writer) succeededSince(t time.Time) bool {
	return slices.ContainsFunc(wr.acknowledged(), func(a ack) bool { return !a.began.Before(t) })
}
