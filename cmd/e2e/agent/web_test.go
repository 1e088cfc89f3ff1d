package agent

import (
	"path/filepath"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// TestHTTP_OfAnAgent ensures that an agent shows its metrics where it is told to, and no keys and values.
func TestHTTP_OfAnAgent(t *testing.T) {
	t.Parallel()
	address := testkit.FreePort(t)
	socket := filepath.Join(kit.ShortDir(t), "proxywrite")
	n := clitest.StartAgent(t, "--http", address, "--proxywrite-socket", socket, "--approve-all-raft", "--mail-version", "3.7")
	awaitStart(t, n.Child)
	n.OK("table", "create", "t")
	n.OK("put", "t", "user@example.com", "value@example.com")
	p := clitest.DialProxymap(t, socket)
	p.Lookup("raft:t", "user@example.com")
	p.Lookup("raft:t", "nobody@example.com")
	p.Lookup("raft:missing", "k")
	body := clitest.Fetch(t, "http://"+address+"/metrics")
	for _, want := range []string{
		`postraft_ready 1`, `postraft_raft_state{state="leader"} 1`, `postraft_table_entries{table="t"} 1`,
		`postraft_lookups_total{result="hit",service="proxywrite",table="t"} 1`,
		`postraft_lookups_total{result="miss",service="proxywrite",table="t"} 1`,
		`postraft_lookups_total{result="retry",service="proxywrite",table="missing"} 1`,
		`postraft_lookup_duration_seconds_count 3`, `postraft_proxymap_connections{service="proxywrite"} 1`,
		`postraft_events_total{event="election"} 1`, `process_resident_memory_bytes `,
	} {
		if !strings.Contains(body, "\n"+want) {
			t.Errorf("there is no %s", want)
		}
	}
	for _, hidden := range []string{"user@example.com", "value@example.com"} {
		if page := clitest.Fetch(t, "http://"+address+"/"); strings.Contains(body, hidden) || strings.Contains(page, hidden) {
			t.Errorf("%s is shown", hidden)
		}
	}
	if got := clitest.Fetch(t, "http://"+address+"/readyz"); !strings.HasPrefix(got, "ready\n") {
		t.Errorf("readyz: %s", got)
	}
}
