package sourcesync

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"postraft/fsm"
	"postraft/ops/api/stepstream"
	"postraft/ops/opstest"
	"postraft/ops/service"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

// TestSteps_ForcedEntries ensures that a replica takes the entries that the site has taken by force, but keeps its max-removal.
func TestSteps_ForcedEntries(t *testing.T) {
	t.Parallel()
	n := opstest.NewNode(t, nil)
	_, svc := newSyncer(n)
	take := func(name string, from *tables.Stepper) error {
		step, err := from.Next(nil)
		if err != nil {
			return err
		}
		var wire bytes.Buffer
		stepstream.WriteStepAfter(&wire, step, nil)
		if step, err = stepstream.NewStepReader(&wire).Next(); err != nil {
			return err
		}
		request := service.ImportRequest{Table: name, Options: tables.ImportOptions{Way: fsm.WayServer}}
		_, err = svc.Session(auth.Job()).ApplyStep(t.Context(), request, step)
		return explainImportError(name, err)
	}
	changes := n.NewStepperFor(tables.FlatCopy, "t", "", 0)
	for i, entries := range [][]string{{"a", "1"}, {"a", ""}, {"", "x", "a", ""}, {"/^a$/", "OK", "10.0.0.0/8", "OK", "a", "1"}} {
		opstest.Fill(t, n, opstest.Pairs(entries...))
		for name, from := range map[string]*tables.Stepper{"copy": changes, fmt.Sprint("whole", i): n.NewStepperFor(tables.FlatCopy, "t", "", 0)} {
			err := take(name, from)
			want, _ := n.FSM().State().Table("t")
			got, _ := n.FSM().State().Table(name)
			if err != nil || tables.CopySignature(got) != tables.CopySignature(want) || got.Digest() != want.Digest() {
				t.Errorf("%s differs from %q: %v", name, entries, err)
			}
		}
	}
	opstest.Fill(t, n, opstest.Pairs())
	for _, from := range []*tables.Stepper{changes, n.NewStepperFor(tables.FlatCopy, "t", "", 0)} {
		text := fmt.Sprint(take("copy", from))
		if !strings.Contains(text, "sync copy --force") || strings.Contains(text, "import with") {
			t.Errorf("a step that removes all: %s", text)
		}
	}
}
