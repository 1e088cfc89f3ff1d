package apiv1_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"postraft/dict/base/testkit"
	"postraft/ops/api/stepstream"
	"postraft/ops/opstest"
	"postraft/ops/server/apiv1"
	"postraft/ops/server/gate"
	"postraft/ops/tables"
)

// A slowSource delivers its step only after releaseCh is closed.
type slowSource struct {
	step      tables.Step
	releaseCh chan struct{}
}

func (s slowSource) Next() (tables.Step, error) {
	<-s.releaseCh
	return s.step, nil
}

// TestSteps_SlowWork ensures that a client hears from a relay that is still computing a step, and gets the step afterwards.
func TestSteps_SlowWork(t *testing.T) {
	t.Parallel()
	sent, err := opstest.NewNode(t, nil).NewStepperFor(tables.FlatCopy, "t", "", 0).Next(nil)
	if err != nil {
		t.Fatal(err)
	}
	source := slowSource{step: sent, releaseCh: make(chan struct{})}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, httpReq *http.Request) {
		r := &gate.Request{Request: httpReq, Writer: w}
		step, _ := apiv1.NextStep(r, source)
		apiv1.WriteStep(r, step, nil)
	}))
	defer server.Close()

	resp, err := (&http.Client{Timeout: testkit.Patience}).Get(server.URL)
	close(source.releaseCh)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	got, err := stepstream.NewStepReader(resp.Body).Next()
	if err != nil || got.Put.Digest() != sent.Put.Digest() {
		t.Errorf("%+v, %v", got, err)
	}
}
