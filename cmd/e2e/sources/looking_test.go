package sources

import (
	"strings"
	"testing"

	"postraft/cmd/internal/kit"
)

// TestLooking_DefersNoMail ensures that a lookup which fails in a trace fails neither for Postfix nor for the next trace. MariaDB refuses to
// compare a latin1 column with a Polish letter, and the process that has sent the query then avoids the server for a minute.
func TestLooking_DefersNoMail(t *testing.T) {
	t.Parallel()
	r := startSQLRelay(t)
	r.sql.Exec("ALTER TABLE box CONVERT TO CHARACTER SET latin1")
	r.Adopt("--except", "relay_recipient_maps")
	kit.Must(t, r.send("ann@example.com", "250"))

	if out, _ := r.Agent.Command("", "route", "micha\u0142@example.com"); !strings.Contains(out, "deferred") {
		t.Fatalf("the lookup has not failed:\n%s", out)
	}
	if out := r.Agent.Must("", "route", "ann@example.com"); !strings.Contains(out, "accepted") {
		t.Errorf("the next trace:\n%s", out)
	}
	kit.Must(t, r.send("ann@example.com", "250"))
	kit.Must(t, r.send("nobody@example.com", "550"))
	r.AwaitLog("postraft-lookup/proxymap")
	for line := range strings.Lines(r.Log()) {
		if strings.Contains(line, "query failed") && !strings.Contains(line, "postraft-lookup/") {
			t.Errorf("a process that serves mail has sent the query: %s", line)
		}
	}
}
