package tmp

import (
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"postraft/dict/testkit"
)

// fetch returns the body of a page that must be there.
func fetch(t *testing.T, url string) string {
	t.Helper()
	resp, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s %v %s", url, resp.Status, err, b)
	}
	return string(b)
}

// TestHTTP_OfAnAgent ensures that an agent shows its metrics where it is told to, and no keys and values.
func TestHTTP_OfAnAgent(t *testing.T) {
	t.Parallel()
	address := testkit.FreePort(t)
	socket := filepath.Join(shortDir(t), "proxywrite")
	n := startAgent(t, "--http", address, "--proxywrite-socket", socket, "--approve-all-raft", "--mail-version", "3.7")
	n.ok("table", "create", "t")
	n.ok("put", "t", "user@example.com", "value@example.com")
	p := dialProxymap(t, socket)
	p.lookup("raft:t", "user@example.com")
	p.lookup("raft:t", "nobody@example.com")
	p.lookup("raft:missing", "k")
	body := fetch(t, "http://"+address+"/metrics")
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
		if page := fetch(t, "http://"+address+"/"); strings.Contains(body, hidden) || strings.Contains(page, hidden) {
			t.Errorf("%s is shown", hidden)
		}
	}
	if got := fetch(t, "http://"+address+"/readyz"); !strings.HasPrefix(got, "ready\n") {
		t.Errorf("readyz: %s", got)
	}
}
