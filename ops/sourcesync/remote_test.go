package ops

import (
	"bufio"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"postraft/dict/testkit"
	"postraft/fsm"
	"postraft/ops/tables"
)

// TestSteps_SlowWork ensures that a client hears of a relay that still works on a step, and gets the step afterwards.
func TestSteps_SlowWork(t *testing.T) {
	t.Parallel()
	sent, err := newNode(t, nil).NewStepper("t", "", 0).Next()
	if err != nil {
		t.Fatal(err)
	}
	heardCh := make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		withSignsOfLife(w, func() { <-heardCh })
		writeStep(w, sent)
	}))
	defer server.Close()
	resp, err := (&http.Client{Timeout: testkit.Patience}).Get(server.URL)
	close(heardCh)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if got, err := readStep(bufio.NewReaderSize(resp.Body, 64<<10)); err != nil || got.Put.Digest() != sent.Put.Digest() {
		t.Errorf("%+v, %v", got, err)
	}
}

// TestSteps_ForcedEntries ensures that a copy takes the entries that the site has taken by force, but keeps its max-removal.
func TestSteps_ForcedEntries(t *testing.T) {
	t.Parallel()
	n := newNode(t, nil)
	take := func(name string, from *tables.Stepper) error {
		step, err := from.Next()
		if err != nil {
			return err
		}
		wire := httptest.NewRecorder()
		writeStep(wire, step)
		if step, err = readStep(bufio.NewReaderSize(wire.Body, 64<<10)); err != nil {
			return err
		}
		r, err := n.TakeStep(t.Context(), name, tables.ImportOptions{Way: fsm.WayServer}, step)
		return syncError(name, r.Was, r, err)
	}
	changes := n.NewStepper("t", "", 0)
	for i, entries := range [][]string{{"a", "1"}, {"a", ""}, {"", "x", "a", ""}, {"/^a$/", "OK", "10.0.0.0/8", "OK", "a", "1"}} {
		fill(t, n, pairs(entries...))
		for name, from := range map[string]*tables.Stepper{"copy": changes, fmt.Sprint("whole", i): n.NewStepper("t", "", 0)} {
			err := take(name, from)
			want, _ := n.FSM().State().Table("t")
			if got, _ := n.FSM().State().Table(name); err != nil || tables.Signature(got) != tables.Signature(want) {
				t.Errorf("%s differs from %q: %v", name, entries, err)
			}
		}
	}
	fill(t, n, pairs())
	for _, from := range []*tables.Stepper{changes, n.NewStepper("t", "", 0)} {
		text := fmt.Sprint(take("copy", from))
		if !strings.Contains(text, "sync copy --force") || strings.Contains(text, "import with") {
			t.Errorf("a step that removes all: %s", text)
		}
	}
}
