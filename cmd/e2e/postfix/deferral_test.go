package postfix

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// TestFrontEnd_Deferrals ensures that the agent knows whether a lookup was deferred since Postfix
// last reloaded, whoever has deferred it, and even if the agent has restarted since.
func TestFrontEnd_Deferrals(t *testing.T) {
	f := newFixture(t, nil)
	wantDeferrals := func(what string, want int) {
		t.Helper()
		testkit.Eventually(t, what, func() error {
			got := f.agent.frontEnds.Deferrals()
			if len(got) != want || want > 0 && got[0].ConfigDir != f.Config() {
				return fmt.Errorf("deferrals: %+v, want %d of %s", got, want, f.Config())
			}
			return nil
		})
	}
	lookUp := func(table, wantStatus string) {
		t.Helper()
		testkit.Eventually(t, "a lookup in "+table, func() error {
			client := f.Proxymap("proxymap")
			defer client.Close()
			reply, err := client.Ask("request", "lookup", "table", table, "flags", "0", "key", "absent")
			if err != nil || reply[0] != wantStatus {
				return fmt.Errorf("reply %q, %v; want the status %s", reply, err, wantStatus)
			}
			return nil
		})
	}
	lookUp("raft:virtual", kit.StatusNoKey)
	wantDeferrals("no report before an outage", 0)

	f.agent.stop()
	lookUp("raft:virtual", kit.StatusRetry)
	f.agent.start()
	wantDeferrals("a report without another lookup", 1)

	f.Reload()
	wantDeferrals("no report after a reload", 0)
	lookUp("raft:virtual", kit.StatusNoKey)
	wantDeferrals("no report from the next front end", 0)

	// The agent itself defers lookups in a table that does not exist.
	record := filepath.Join(f.Dir, "q/pid/postraft.proxymap")
	if err := os.Truncate(record, 0); err != nil {
		t.Fatal(err)
	}
	f.agent.mu.Lock()
	delete(f.agent.tables, "senders")
	f.agent.mu.Unlock()
	lookUp("raft:senders", kit.StatusRetry)
	wantDeferrals("a report of what the agent has deferred", 1)
	beforeSecondLookup := time.Now()
	lookUp("raft:senders", kit.StatusRetry)
	if got := f.agent.frontEnds.Deferrals(); len(got) != 1 || got[0].Last.Before(beforeSecondLookup) {
		t.Errorf("deferrals: %+v, want the last one after %v", got, beforeSecondLookup)
	}
	testkit.Eventually(t, "the record of the front end", func() error {
		text, err := os.ReadFile(record)
		if !strings.HasSuffix(string(text), "\n") {
			return fmt.Errorf("%q, %v", text, err)
		}
		return nil
	})
	f.agent.stop()
	f.agent.start()
	lookUp("raft:virtual", kit.StatusNoKey)
	wantDeferrals("a report after a restart of the agent", 1)
	f.quiet("panic:", "throttling")
}
