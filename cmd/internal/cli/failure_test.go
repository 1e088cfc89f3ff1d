package cli

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/dict"
	"postraft/ops/api"
)

// TestExplainError ensures that a failed write says what has become of its change, and that the message of an older agent is kept.
func TestExplainError(t *testing.T) {
	noLeader := fmt.Errorf("write to table t: %w: %w", cluster.ErrNoLeader, context.DeadlineExceeded)
	tests := []struct {
		err   error
		write writeState
		want  string
	}{
		{noLeader, writeTried, "The change was not saved, because no leader has answered in time. See: postraft status"},
		{noLeader, writeSaved, "The change was saved, but no leader has answered in time. See: postraft status"},
		{noLeader, noWrite, "No leader has answered in time. See: postraft status"},
		{errors.Join(noLeader, dict.ErrUnknownOutcome), writeTried,
			"The change may or may not have been saved, because the cluster did not confirm it in time. Check before you repeat it."},
		{errors.New("unexpected"), writeTried,
			"The change may or may not have been saved: unexpected. This is a bug; the agent's log may have details."},
		{&api.Error{Kind: api.NoTable, Text: "table t: no such raft table", Next: "postraft table list shows them"}, noWrite,
			"Error: table t: no such raft table. postraft table list shows them."},
	}
	for _, test := range tests {
		sentence, hint := explainError(nil, &commandError{err: test.err, write: test.write})
		if got := sentence + " " + hint; got != test.want {
			t.Errorf("%v:\n got %s\nwant %s", test.err, got, test.want)
		}
	}
}

// TestFormatWhen ensures that the user's time zone decides on both the time and the day.
func TestFormatWhen(t *testing.T) {
	now := time.Date(2030, 1, 2, 1, 0, 0, 0, time.FixedZone("east", 9*60*60))
	for age, want := range map[time.Duration]string{
		time.Hour:      "today 00:00",
		2 * time.Hour:  "1 Jan 23:00",
		365 * dict.Day: "2 Jan 2029",
	} {
		if got := formatWhen(now.Add(-age).UTC(), now); got != want {
			t.Errorf("%v ago is %q, want %q", age, got, want)
		}
	}
}
