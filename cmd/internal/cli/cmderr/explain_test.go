package cmderr

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"postraft/cluster/clustererr"
	"postraft/dict"
	"postraft/ops/api"
)

// TestExplainError ensures that a failed write says what has become of its change, and that a message without a summary is kept.
func TestExplainError(t *testing.T) {
	noLeader := fmt.Errorf("write to table t: %w: %w", clustererr.ErrNoLeader, context.DeadlineExceeded)
	tests := []struct {
		err   error
		write WriteState
		want  string
	}{
		{noLeader, WriteTried, "The change was not saved, because no leader has answered in time. See: postraft status"},
		{noLeader, WriteSaved, "The change was saved, but no leader has answered in time. See: postraft status"},
		{noLeader, NoWrite, "No leader has answered in time. See: postraft status"},
		{errors.Join(noLeader, dict.ErrUnknownOutcome), WriteTried,
			"The change may or may not have been saved, because the cluster did not confirm it in time. Check before you repeat it."},
		{errors.New("unexpected"), WriteTried,
			"The change may or may not have been saved: unexpected. This is a bug; the agent's log may have details."},
		{&api.Error{Kind: api.NoTable, Text: "table t: no such raft table", Next: "postraft table list shows them"}, NoWrite,
			"Error: table t: no such raft table. postraft table list shows them."},
	}
	for _, test := range tests {
		sentence, hint := Explain(nil, &Failure{Err: test.err, Write: test.write})
		if got := sentence + " " + hint; got != test.want {
			t.Errorf("%v:\n got %s\nwant %s", test.err, got, test.want)
		}
	}
}
