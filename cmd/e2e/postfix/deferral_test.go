package postfix

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// TestFrontEnd_Deferrals ensures that the agent knows whether a lookup was deferred since Postfix
// last reloaded, whoever has deferred it, and even if the agent has restarted since.
func TestFrontEnd_Deferrals(t *testing.T) {
	f := newFixture(t, nil)
	wantDeferrals := func(what string, want int) {
		t.Helper()
		within(t, 20*time.Second, what, func() error {
			got := f.agent.frontEnds.Deferrals()
			if len(got) != want || want > 0 && got[0].ConfigDir != f.config() {
				return fmt.Errorf("deferrals: %+v, want %d of %s", got, want, f.config())
			}
			return nil
		})
	}
	lookUp := func(table, wantStatus string) {
		t.Helper()
		within(t, 20*time.Second, "a lookup in "+table, func() error {
			client := f.client("proxymap")
			defer client.close()
			reply, err := client.ask("request", "lookup", "table", table, "flags", "0", "key", "absent")
			if err != nil || reply[0] != wantStatus {
				return fmt.Errorf("reply %q, %v; want the status %s", reply, err, wantStatus)
			}
			return nil
		})
	}
	lookUp("raft:virtual", noKey)
	wantDeferrals("no report before an outage", 0)

	f.agent.stop()
	lookUp("raft:virtual", retry)
	f.agent.start()
	wantDeferrals("a report without another lookup", 1)

	f.control("reload")
	wantDeferrals("no report after a reload", 0)
	lookUp("raft:virtual", noKey)
	wantDeferrals("no report from the next front end", 0)

	// The agent itself defers lookups in a table that does not exist.
	record := filepath.Join(f.dir, "q/pid/postraft.proxymap")
	if err := os.Truncate(record, 0); err != nil {
		t.Fatal(err)
	}
	f.agent.mu.Lock()
	delete(f.agent.tables, "senders")
	f.agent.mu.Unlock()
	lookUp("raft:senders", retry)
	wantDeferrals("a report of what the agent has deferred", 1)
	within(t, 20*time.Second, "the record of the front end", func() error {
		text, err := os.ReadFile(record)
		if !strings.HasSuffix(string(text), "\n") {
			return fmt.Errorf("%q, %v", text, err)
		}
		return nil
	})
	f.agent.stop()
	f.agent.start()
	lookUp("raft:virtual", noKey)
	wantDeferrals("a report after a restart of the agent", 1)
	f.quiet("panic:", "throttling")
}
