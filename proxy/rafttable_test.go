package proxy_test

import (
	"context"
	"testing"
	"time"

	"postraft/dict"
	"postraft/proxy"
)

// A deadlineRecorder is a table that reports the deadline of each update.
type deadlineRecorder struct {
	*table
	deadlinesCh chan time.Time
}

// Table implements proxy.Tables.
func (r deadlineRecorder) Table(string) proxy.Table {
	return r
}

func (r deadlineRecorder) Update(ctx context.Context, key, value []byte) error {
	deadline, _ := ctx.Deadline()
	r.deadlinesCh <- deadline
	return r.table.Update(ctx, key, value)
}

// TestServer_RepeatedUpdateKeepsDeadline ensures that an update gets no additional time if it has to create a dropped table first.
func TestServer_RepeatedUpdateKeepsDeadline(t *testing.T) {
	recorder := deadlineRecorder{
		table:       newTables().set("t", table{entries: map[string]string{}, vanish: true}),
		deadlinesCh: make(chan time.Time, 2),
	}
	c := serve(t, proxy.Config{Tables: recorder}, nil).dial()
	c.open("raft:t")
	c.send("request|update|table|raft:t|flags|0|key|a|value|1||")
	c.want("status|0||")

	if attempts := len(recorder.deadlinesCh); attempts != 2 {
		t.Fatalf("got %d attempts, want 2", attempts)
	}
	first := <-recorder.deadlinesCh
	second := <-recorder.deadlinesCh
	if first.IsZero() || !second.Equal(first) {
		t.Errorf("the deadline was %v, and then %v", first, second)
	}
}

// A substitutingTable is a pattern table with the single rule "/(.*)/ $1".
type substitutingTable struct {
	*table
}

// Table implements proxy.Tables.
func (s substitutingTable) Table(string) proxy.Table {
	return s
}

func (substitutingTable) LookupFlags(key []byte, flags dict.Flags) ([]byte, bool, error) {
	if flags&dict.NoRegSub != 0 {
		return nil, false, nil
	}
	return key, true, nil
}

func (s substitutingTable) LookupQuickly(key []byte, flags dict.Flags) ([]byte, bool, error) {
	return s.LookupFlags(key, flags)
}

// TestServer_NoRegSub ensures that DICT_FLAG_NO_REGSUB, which is 2048, counts only among the instance flags. The lookups are repeated,
// because the answers must not change when the event loop takes over the connection.
func TestServer_NoRegSub(t *testing.T) {
	rules := substitutingTable{table: newTables().set("t", table{kind: dict.Pattern, entries: map[string]string{}})}
	c := serve(t, proxy.Config{Tables: rules}, nil).dial()
	for range 4 {
		c.send("request|lookup|table|raft:t|instance_flags|2048|flags|32|key|ann||")
		c.want("status|1|flags|32|value|||")
		c.send("request|lookup|table|raft:t|flags|2080|key|ann||")
		c.want("status|0|value|ann||")
	}
}
