package apply

import (
	"sync/atomic"
	"testing"
	"time"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/api"
)

// TestRelay_AwaitMirror ensures that the wait ends with the agent's first attempt to write the mirror, and not before.
func TestRelay_AwaitMirror(t *testing.T) {
	const target = "hash:/m/t"
	earlier := time.Now().Add(-time.Hour)
	later := time.Now().Add(time.Hour)
	for name, test := range map[string]struct {
		first     api.MirrorState
		second    api.MirrorState
		wantError string
	}{
		"written":                    {second: api.MirrorState{Target: target, Current: true}},
		"written from a stale table": {second: api.MirrorState{Target: target, Stale: true}},
		"failed":                     {second: api.MirrorState{Target: target, Error: "disk full", FailedAt: later}, wantError: "disk full"},
		"written after an old failure": {
			first:  api.MirrorState{Error: "no directory", FailedAt: earlier},
			second: api.MirrorState{Target: target, Current: true},
		},
		"failed again": {
			first:     api.MirrorState{Error: "no directory", FailedAt: earlier},
			second:    api.MirrorState{Target: target, Error: "disk full", FailedAt: later},
			wantError: "disk full",
		},
		"not configured": {second: api.MirrorState{Target: "hash:/other"}, wantError: "does not have this setting"},
	} {
		var requests atomic.Int32
		agent := adopttest.ScriptedAgent(t, func(string) any {
			if requests.Add(1) == 1 {
				test.first.Target = target
				return api.Status{Mirrors: []api.MirrorState{test.first}}
			}
			return api.Status{Mirrors: []api.MirrorState{test.second}}
		})
		relay := &Relay{config: Config{Agent: agent}}
		err := relay.verifyAgent(t.Context(), &plan.Plan{Tables: []*plan.Table{{Mirror: target}}})
		adopttest.WantError(t, name, err, test.wantError)
		if requests.Load() != 2 {
			t.Errorf("%s: the status was read %d times", name, requests.Load())
		}
	}
}

// TestRelay_MayBeUsedElsewhere ensures that a source is retired only if it is certain that no other relay uses its table.
func TestRelay_MayBeUsedElsewhere(t *testing.T) {
	for name, test := range map[string]struct {
		relays api.Relays
		want   bool
	}{
		"only this relay": {relays: api.Relays{Groups: []api.RelayGroup{{Nodes: []string{"mx1"}, Tables: []string{"t"}}}}},
		"another table":   {relays: api.Relays{Groups: []api.RelayGroup{{Nodes: []string{"mx2"}, Tables: []string{"u"}}}}},
		"another relay":   {relays: api.Relays{Groups: []api.RelayGroup{{Nodes: []string{"mx2"}, Tables: []string{"t"}}}}, want: true},
	} {
		relay := &Relay{Host: &observe.Host{}, config: Config{Agent: adopttest.ScriptedAgent(t, func(string) any { return test.relays })}}
		relay.Host.Agent.Status.Name = "mx1"
		if got := relay.mayBeUsedElsewhere(t.Context(), "t"); got != test.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
