package proxy_test

import (
	"context"
	"testing"
	"time"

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
