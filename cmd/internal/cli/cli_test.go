package cli

import (
	"bytes"
	"fmt"
	"io/fs"
	"strings"
	"syscall"
	"testing"

	"postraft/dict"
	"postraft/ops/adopt"
	"postraft/ops/api"
	"postraft/ops/tables"
)

// TestDescribeError ensures that each kind of failure has its exit code and its advice.
func TestDescribeError(t *testing.T) {
	tests := []struct {
		err  error
		code int
		want string
	}{
		{api.Errorf(api.NoToken, "revoked"), ExitNoPerm, "postraft: get t: revoked"},
		{&fs.PathError{Op: "open", Path: "x", Err: fs.ErrPermission}, ExitNoPerm, "as root"},
		{dict.ErrNoTable, ExitData, "postraft table list"},
		{dict.ErrUnknownOutcome, ExitTempFail, "may or may not have happened; check before"},
		{&tables.Refusal{Reason: tables.ErrEmptyAlias, Text: "empty"}, ExitData, "--force"},
		{fmt.Errorf("unexpected"), ExitSoftware, "this is a bug"},
	}
	for _, test := range tests {
		message, code := describeError(nil, &commandError{command: "get t", err: test.err})
		if code != test.code || !strings.Contains(message, test.want) {
			t.Errorf("%v: exit %d with %q, want %d with %q", test.err, code, message, test.code, test.want)
		}
	}
}

// fullDisk is a standard output that cannot be written.
type fullDisk struct{}

func (fullDisk) Write([]byte) (int, error) {
	return 0, &fs.PathError{Op: "write", Path: "/dev/stdout", Err: syscall.ENOSPC}
}

// TestRun_OutputFails ensures that a command does not succeed if its result is lost.
func TestRun_OutputFails(t *testing.T) {
	for _, args := range [][]string{{"keygen"}, {"--json", "keygen"}} {
		var stderr bytes.Buffer
		code := Run(t.Context(), args, Config{Stdout: fullDisk{}, Stderr: &stderr})
		if code != ExitData || !strings.Contains(stderr.String(), "no space left") {
			t.Errorf("%v: exit %d: %s", args, code, &stderr)
		}
	}
}

// TestAdopt_Format0Fields ensures that a table in the JSON of adopt has the fields of releases before 1.0, even if the table
// was not read.
func TestAdopt_Format0Fields(t *testing.T) {
	var out bytes.Buffer
	a := &app{stdout: &stickyWriter{w: &out}}
	table := &adopt.Table{Raft: "virtual", Counts: tables.ImportResult{Added: 1, Changed: 2, Removed: 3}}
	if err := a.printJSON(adoptResult{Tables: []*adopt.Table{table}}); err != nil {
		t.Fatal(err)
	}
	got := strings.Join(strings.Fields(out.String()), " ")
	for _, want := range []string{`"raft": "virtual"`, `"entries": 0`, `"warnings": []`, `"shared": true, "added": 1, "changed": 2, "removed": 3`} {
		if !strings.Contains(got, want) {
			t.Errorf("there is no %s in %s", want, got)
		}
	}
}
