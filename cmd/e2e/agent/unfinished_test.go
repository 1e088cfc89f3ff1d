package agent

import (
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// TestAgent_UnfinishedRequests ensures that max_memory limits the proxymap requests which clients have begun but not finished. The agent
// must disconnect the client that has stalled longest, and still answer ordinary lookups, including that of a long header.
func TestAgent_UnfinishedRequests(t *testing.T) {
	t.Parallel()
	a := startCappedAgent(t, 128*megabyte)
	unfinished := "request\x00lookup\x00table\x00raft:t\x00key\x00" + strings.Repeat("x", 900_000)
	var stalled []net.Conn
	for range 16 { // These take twice what the agent allows.
		conn, err := net.Dial("unix", a.proxymap)
		kit.Must(t, err)
		defer conn.Close()
		kit.Must(t, conn.SetDeadline(time.Now().Add(testkit.Patience)))
		_, err = io.WriteString(conn, unfinished)
		kit.Must(t, err)
		stalled = append(stalled, conn)
	}
	if _, err := io.Copy(io.Discard, stalled[0]); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error("the first stalled client is still connected")
	}

	client := clitest.DialProxymap(t, a.proxymap)
	lookUp := func(key string) string {
		return client.Ask("request", "lookup", "table", "raft:t", "flags", "0", "key", key)
	}
	clitest.Has(t, lookUp("probe"), "status=0", "value=answered")
	clitest.Has(t, lookUp(strings.Repeat("x", 100_000)), "status=1")
}
