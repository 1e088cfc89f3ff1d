package api

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"postraft/cluster/clustererr"
	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/tables/opresult"
)

// TestClassify ensures that every error has its kind, and keeps its text.
func TestClassify(t *testing.T) {
	for _, tt := range []struct {
		err  error
		kind Kind
	}{
		{dict.ErrRetry, Retry}, {dict.ErrUnknownOutcome, UnknownOutcome}, {dict.ErrNoTable, NoTable}, {dict.ErrReadOnly, Config},
		{dict.ErrBadSource, BadData}, {context.DeadlineExceeded, Retry}, {errors.New("boom"), Internal},
		{clustererr.ErrRefused, Refused}, {fsm.ErrExists, Exists}, {fsm.ErrTooMuch, BadData}, {opresult.ErrForgotten, NotFound},
		{&os.PathError{Op: "open", Path: "x", Err: os.ErrPermission}, Denied},
		{&os.PathError{Op: "open", Path: "x", Err: os.ErrNotExist}, BadData},
		{Errorf(Denied, "no").Advise("do this"), Denied},
	} {
		if e := Classify(fmt.Errorf("write: %w", tt.err)); e.Kind != tt.kind || !strings.Contains(e.Text, "no") &&
			!strings.Contains(e.Text, tt.err.Error()) {
			t.Errorf("%v became %#v, want kind %s", tt.err, e, tt.kind)
		}
	}
}
