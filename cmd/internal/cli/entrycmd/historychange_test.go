package entrycmd

import (
	"testing"
	"time"

	"postraft/fsm"
)

// TestDescribeEntryChange ensures that only a list of recipients is shown by its differences.
func TestDescribeEntryChange(t *testing.T) {
	for _, test := range []struct{ before, after, want string }{
		{before: "a@x, b@x", after: "b@x,c@x d@x", want: "added c@x, d@x; removed a@x"},
		{before: "root", after: "root, ann", want: "added ann"},
		{before: "a@x, b@x", after: "b@x, a@x", want: "b@x, a@x (was a@x, b@x)"},
		{before: "a@x", after: "b@x", want: "b@x (was a@x)"},
		{before: "REJECT no, thanks", after: "REJECT no, never", want: "REJECT no, never (was REJECT no, thanks)"},
	} {
		change := fsm.Change{Key: []byte("k"), Old: []byte(test.before), New: []byte(test.after)}
		if got := describeEntryChange(change, time.Now()); got != "changed k: "+test.want {
			t.Errorf("%q to %q: got %q", test.before, test.after, got)
		}
	}
}
