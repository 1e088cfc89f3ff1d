package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"

	"golang.org/x/sys/unix"

	"postraft/cluster"
	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/tables"
)

// A Kind groups errors by what the operator can do about them.
type Kind string

const (
	NotFound       Kind = "not_found"       // no member or table of that name
	NoTable        Kind = "no_table"        // a request for a key of a table that does not exist
	Exists         Kind = "exists"          // the table already exists
	Usage          Kind = "usage"           // the request is invalid
	Refused        Kind = "refused"         // the cluster does not allow the request
	BadData        Kind = "bad_data"        // invalid source text, snapshot, key or value
	NoAgent        Kind = "no_agent"        // no agent answers on the socket
	Retry          Kind = "retry"           // may succeed later; nothing has changed
	Full           Kind = "full"            // a size limit is reached; nothing has changed
	UnknownOutcome Kind = "unknown_outcome" // the change may or may not have happened
	Denied         Kind = "denied"          // the user or the token has no permission
	NoToken        Kind = "no_token"        // the token is missing, wrong, expired or revoked
	Changed        Kind = "changed"         // the entry or table is not what If-Match says; nothing has changed
	Config         Kind = "config"          // the configuration has to be changed
	Internal       Kind = "internal"        // a bug
)

// An Error is an error for an operator. In JSON it is a problem as of RFC 9457.
type Error struct {
	Kind Kind   `json:"kind"`
	Text string `json:"detail"`         // what went wrong
	Next string `json:"next,omitempty"` // what to do next, if known, or that nothing was changed

	code int // HTTP status, if that is not the status of Kind
}

// statuses has the HTTP status of each Kind, if that is not 500.
var statuses = map[Kind]int{
	NotFound: http.StatusNotFound, NoTable: http.StatusNotFound, Exists: http.StatusConflict, Usage: http.StatusBadRequest,
	Refused: http.StatusConflict, BadData: http.StatusUnprocessableEntity, Retry: http.StatusServiceUnavailable,
	Full: http.StatusInsufficientStorage, UnknownOutcome: http.StatusGatewayTimeout, Denied: http.StatusForbidden,
	NoToken: http.StatusUnauthorized, Changed: http.StatusPreconditionFailed,
}

// status returns the HTTP status for e.
func (e *Error) status() int { return cmp.Or(e.code, statuses[e.Kind], http.StatusInternalServerError) }

// withStatus returns a copy of e with another HTTP status. The kind stays, and with it the exit code of a command.
func (e *Error) withStatus(code int) *Error { return &Error{e.Kind, e.Text, e.Next, code} }

func (e *Error) Error() string {
	if e.Next == "" {
		return e.Text
	}
	return e.Text + "; " + e.Next
}

// Errorf returns an *Error without a next step.
func Errorf(kind Kind, format string, args ...any) *Error {
	return &Error{Kind: kind, Text: fmt.Sprintf(format, args...)}
}

// Advise returns a copy of e with a next step.
func (e *Error) Advise(format string, args ...any) *Error {
	return &Error{e.Kind, e.Text, fmt.Sprintf(format, args...), e.code}
}

const seeStatus = "see: postraft status"

// startCommand returns the command that starts the agent of this host.
func startCommand() string {
	if _, err := os.Stat("/run/systemd/system"); err == nil { // see sd_booted(3)
		return "systemctl start postraft"
	}
	return "postraft agent"
}

// classes tells what the errors of other packages mean for an operator. The first one that matches counts.
var classes = []struct {
	err  error
	kind Kind
	next string
}{
	{cluster.ErrNoMember, NotFound, "list the members with: postraft members"},
	{fsm.ErrTooMuch, BadData, "nothing was changed"},
	{tables.ErrNothing, BadData, ""},
	{tables.ErrOtherDomain, Denied, ""},
	{cluster.ErrRefused, Refused, ""},
	{fsm.ErrExists, Exists, ""},
	{tables.ErrChanged, Changed, "read it again"},
	{tables.ErrForgotten, NotFound, "see what can be brought back with: postraft history TABLE"},
	{fsm.ErrBadSnapshot, BadData, "nothing was changed"},
	{dict.ErrUnknownOutcome, UnknownOutcome, ""},
	{dict.ErrNoTable, NoTable, "list the tables with: postraft table list"},
	{dict.ErrFull, Full, ""},
	{dict.ErrRetry, Retry, seeStatus},
	{dict.ErrReadOnly, Config, "change the text of its rules and import that: postraft table import NAME FILE"},
	{dict.ErrConfig, Config, ""},
	{dict.ErrBadSource, BadData, ""},
	{context.DeadlineExceeded, Retry, seeStatus},
	{context.Canceled, Retry, seeStatus},
	{fs.ErrPermission, Denied, "run it as the owner of the file, or as root"},
}

// Classify returns err as an *Error.
func Classify(err error) *Error {
	var e *Error
	if errors.As(err, &e) {
		return e
	}
	for _, c := range classes {
		if errors.Is(err, c.err) {
			return &Error{Kind: c.kind, Text: err.Error(), Next: c.next}
		}
	}
	var file *fs.PathError
	var files *os.LinkError
	var body *http.MaxBytesError
	if errors.As(err, &file) || errors.As(err, &files) || errors.As(err, &body) {
		return Errorf(BadData, "%v", err)
	}
	return Errorf(Internal, "%v", err)
}

// CheckWritable returns why this process cannot make files in a directory, and what to do about it.
func CheckWritable(dir string) error {
	switch err := unix.Access(dir, unix.W_OK|unix.X_OK); {
	case err == nil:
		return nil
	case errors.Is(err, unix.EROFS):
		return ReadOnlyError(dir)
	default:
		return Errorf(Config, "cannot write to %s: %v", dir, err).Advise("make the directory, and give it to the user of the agent")
	}
}

// ReadOnlyError returns the error for a directory that is read-only for the agent.
func ReadOnlyError(dir string) error {
	return Errorf(Config, "cannot write to %s: it is read-only for the agent", dir).
		Advise("its systemd unit needs ReadWritePaths=%s, see postraft.cf(5)", dir)
}
