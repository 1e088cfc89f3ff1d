package bans

import (
	"log/slog"
	"path/filepath"
	"testing"
	"time"

	"postraft/ops/api"
	"postraft/ops/host/task"
	"postraft/ops/opstest"
	"postraft/ops/service"
	"postraft/ops/service/auth"
	"postraft/ops/source/sourcesync"
	"postraft/ops/tables"
)

// TestSubmitOrQueue_Callers ensures that only an operator's change enters the queue, which commits with all rights, and that no dry run does.
func TestSubmitOrQueue_Callers(t *testing.T) {
	t.Parallel()
	node := opstest.NewNode(t, nil)
	core := service.New(service.Config{Node: node.Node, Sources: sourcesync.New(sourcesync.Config{})})
	queue := OpenQueue(filepath.Join(t.TempDir(), "bans.json"), &task.Warnings{Logger: slog.New(slog.DiscardHandler)})
	queue.stop() // A change that enters the queue stays there, and its caller does not wait.
	h := handlers{queue: queue}

	for name, test := range map[string]struct {
		caller     auth.Caller
		options    service.WriteOptions
		wantQueued bool
	}{
		"operator":        {caller: auth.Operator(), wantQueued: true},
		"dry run":         {caller: auth.Operator(), options: service.WriteOptions{DryRun: true}},
		"writer":          {caller: auth.Holder(api.Token{Name: "w", Write: true})},
		"administrator":   {caller: auth.Holder(api.Token{Name: "a", Write: true, Admin: true, Manage: true})},
		"owner of table":  {caller: auth.Holder(api.Token{Name: "t", Write: true, Tables: []string{"t"}})},
		"owner of domain": {caller: auth.Holder(api.Token{Name: "d", Write: true, Domains: []string{"example.com"}})},
	} {
		ban := &Terms{Value: "REJECT", Start: time.Now(), Duration: time.Hour}
		for action, terms := range map[string]*Terms{"ban": ban, "unban": nil} {
			change := Change{Table: "t", Key: []byte("ann@example.com"), Jail: tables.Jail{Name: "sasl", Host: "mx1"}, Terms: terms}
			// The cluster may refuse a token, but only a change that bypasses the queue can be refused.
			reply, err := h.submitOrQueue(t.Context(), core.Session(test.caller), change, test.options)
			if reply.Queued != test.wantQueued {
				t.Errorf("%s, %s: got %+v, %v; want Queued = %v", name, action, reply, err, test.wantQueued)
			}
		}
	}
}
