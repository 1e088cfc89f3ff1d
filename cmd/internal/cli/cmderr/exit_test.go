package cmderr

import (
	"fmt"
	"io/fs"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/tables/opresult"
)

// TestDescribeError ensures that each kind of failure has its exit code and its advice.
func TestDescribeError(t *testing.T) {
	tests := []struct {
		err  error
		code int
		want string
	}{
		{api.Errorf(api.NoToken, "revoked"), api.ExitNoPerm, "postraft: get t: revoked"},
		{&fs.PathError{Op: "open", Path: "x", Err: fs.ErrPermission}, api.ExitNoPerm, "as root"},
		{dict.ErrNoTable, api.ExitData, "postraft table list"},
		{dict.ErrUnknownOutcome, api.ExitTempFail, "may or may not have happened; check before"},
		{&opresult.Refusal{Reason: opresult.ErrEmptyAlias, Text: "empty"}, api.ExitData, "--force"},
		{fmt.Errorf("unexpected"), api.ExitSoftware, "this is a bug"},
	}
	for _, test := range tests {
		message, code := Describe(nil, &Failure{Command: "get t", Err: test.err})
		if code != test.code || !strings.Contains(message, test.want) {
			t.Errorf("%v: exit %d with %q, want %d with %q", test.err, code, message, test.code, test.want)
		}
	}
}
