package ops

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"postraft/dict"
)

const (
	stopTime = 250 * time.Millisecond // how long a reading is awaited after it was told to stop
	maxStuck = 3                      // with this many stuck readings of a table, no further reading starts
)

// A reading is one call of Source.Read.
type reading struct {
	table string
	ended atomic.Bool
}

// read reads the source of a table. It returns soon after ctx ends, even if the reading goes on: a command may run as another
// user or hang in the kernel, and so may the reading of a file. To await such a reading would hold up this node's next leadership
// and the end of the agent. Its result is dropped.
func (s *Sources) read(ctx context.Context, t *SourceTable, typ string, rows *atomic.Int64) (dict.Content, error) {
	if n := s.countStuck(t.Table); n >= maxStuck {
		return nil, Errorf(Config, "%d earlier readings cannot be stopped", n).
			Advise("end their processes, or mend the file system that they wait for")
	}
	var content dict.Content
	var err error
	r, endedCh := &reading{table: t.Table}, make(chan struct{})
	go func() {
		content, err = t.Source.Read(ctx, typ, rows)
		r.ended.Store(true)
		close(endedCh)
	}()
	select {
	case <-endedCh:
		return content, err
	case <-ctx.Done():
	}
	select {
	case <-endedCh:
	case <-time.After(stopTime):
		s.mu.Lock()
		defer s.mu.Unlock()
		s.stuck = append(s.stuck, r)
	}
	return nil, context.Cause(ctx)
}

// countStuck returns how many stopped readings of a table still go on.
func (s *Sources) countStuck(table string) (n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stuck = slices.DeleteFunc(s.stuck, func(r *reading) bool { return r.ended.Load() })
	for _, r := range s.stuck {
		if r.table == table {
			n++
		}
	}
	return n
}
