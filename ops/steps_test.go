package ops

import (
	"bufio"
	"net/http"
	"net/http/httptest"
	"testing"

	"postraft/dict/testkit"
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
