package tables_test

import (
	"errors"
	"fmt"
	"testing"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/ops/tables"
	"postraft/ops/tables/opresult"
)

// TestImport_RemovesAllRules ensures that a shorter text must keep one of the old rules, though perhaps with another action.
func TestImport_RemovesAllRules(t *testing.T) {
	for typ, format := range map[string]string{dict.TypeCIDR: "10.0.%d.0/24 %s\n", dict.TypeRegexp: "/^Subject: a\\/ %d/ %s\n"} {
		testkit.Simulate(t, func(t *testing.T) {
			node := on(newCluster(t, 1).Leader())
			options := tables.ImportOptions{Type: typ}
			text := ""
			for i := range 15 {
				text += fmt.Sprintf(format, i, "REJECT")
			}
			execute(t, node, importOp(t, "", text, options))
			for _, step := range []struct {
				text    string
				want    error
				isEmpty bool
			}{
				{text: "# nothing\n", want: opresult.ErrRemovalLimit, isEmpty: true},
				{text: fmt.Sprintf(format, 99, "REJECT"), want: opresult.ErrRemovalLimit},
				{text: fmt.Sprintf(format, 3, "OK")},
				{text: fmt.Sprintf(format, 4, "OK")}, // This edits the pattern of the only rule.
			} {
				op := importOp(t, "", step.text, options)
				op.Options.Force = false
				_, err := attempt(t.Context(), node, op)
				refusal, isRefused := errors.AsType[*opresult.Refusal](err)
				if !errors.Is(err, step.want) || isRefused && refusal.IsEmpty != step.isEmpty {
					t.Errorf("%s, %q: got %#v, want %v", typ, step.text, err, step.want)
				}
			}
		})
	}
}
