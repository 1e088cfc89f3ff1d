package ops

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"postraft/dict/source"
	"postraft/proxy"
)

const (
	stopTime = 250 * time.Millisecond // how long a reading is awaited after it was told to stop
	maxStuck = 3                      // with this many stuck readings of a table, no further reading starts
)

// A reading is one call of Source.Read or Source.Remote.
type reading struct {
	table string
	ended atomic.Bool
}

// read reads the source of a table.
func (s *Sources) read(ctx context.Context, t *SourceTable, typ string, rows *atomic.Int64) (*source.Reading, error) {
	return awaitReading(ctx, s, t.Table, func() (*source.Reading, error) {
		return t.Source.Read(ctx, typ, rows, PostmapFinder(proxy.Commands(s.ConfigDir)))
	})
}

// awaitReading calls read. It returns soon after ctx ends, even if the reading goes on: a command may run as another
// user or hang in the kernel, and so may the reading of a file. To await such a reading would hold up this node's next leadership
// and the end of the agent. Its result is dropped.
func awaitReading[T any](ctx context.Context, s *Sources, table string, read func() (*T, error)) (*T, error) {
	if n := s.countStuck(table); n >= maxStuck {
		return nil, Errorf(Config, "%d earlier readings cannot be stopped", n).
			Advise("end their processes, or mend the file system that they wait for")
	}
	var content *T
	var err error
	r, endedCh := &reading{table: table}, make(chan struct{})
	go func() {
		content, err = read()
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

// setNotices sets or removes the warning with the notices of a reading. Only the leader warns, since no later reading would
// remove the warning of another node.
func (s *Sources) setNotices(t *SourceTable, notices []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var err error
	if len(notices) > 0 && s.states != nil {
		err = Errorf(Config, "%s", strings.Join(notices, "; ")).Advise("mend that, or remove the setting from the source's file")
	}
	// The name does not begin with "source:", which would count as a source that cannot be followed.
	s.Warnings.Set("table "+t.Table+" follows "+t.Source.String()+", but not all of its settings", err)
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
