package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"sync"
	"testing"

	"postraft/cluster"
	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
	"postraft/ops/api"
)

// TestWaitAll_NamesThoseThatLag ensures that a command which waits for all members says which of them do not show the change,
// and that the change is made.
//
// A real member is silent for only a few seconds before gossip declares it failed, and nobody waits for it after that. So the silent
// member is invented here. TestMembersAt_SilentMember in package cluster has a real one, on the simulated clock.
func TestWaitAll_NamesThoseThatLag(t *testing.T) {
	t.Parallel()
	node := clitest.StartAgent(t)
	for _, table := range []string{"changed", "deleted", "applied_once", "applied_twice"} {
		node.Must("k old\n", "table", "import", table, "-")
	}
	// Both directories equal their tables. The first "apply" of a directory still records that it has been applied, whereas the second
	// writes nothing at all. Both must wait, because a deployment script may be repeating a run that has timed out.
	newDir := writeTableDir(t, "applied_once", "k old\n")
	appliedDir := writeTableDir(t, "applied_twice", "k old\n")
	node.Must("", "apply", appliedDir)

	operator := withSilentMember(t, node)
	var commands sync.WaitGroup
	for _, args := range [][]string{
		{"put", "changed", "k", "new"},
		{"delete", "deleted", "k"},
		{"table", "import", "imported", "-"},
		{"apply", newDir},
		{"apply", appliedDir},
	} {
		// The commands run concurrently, because each waits for its whole timeout. That timeout must also suffice for the change itself.
		commands.Go(func() {
			result := operator.RunIn("k new\n", append(args, "--wait-all", "--timeout", "10s")...)
			want := []string{"the change is committed, but ", "silent (no answer)", "status --all --wait-index "}
			operator.Failed(result, cli.ExitTempFail, want, args...)
		})
	}
	commands.Wait()

	for table, want := range map[string]string{"changed": "new\n", "deleted": "", "imported": "new\n"} {
		if got := node.Run("get", table, "k").Out; got != want {
			t.Errorf("table %s has the value %q, want %q", table, got, want)
		}
	}
}

// writeTableDir returns a new directory for "apply", with the file of one table.
func writeTableDir(t *testing.T, table, content string) string {
	dir := t.TempDir()
	clitest.WriteFile(t, filepath.Join(dir, table), []byte(content))
	return dir
}

// withSilentMember returns a command line whose requests reach a node through a proxy with addSilentMember.
func withSilentMember(t *testing.T, node *clitest.Node) clitest.CLI {
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: "agent"})
	proxy.ModifyResponse = addSilentMember
	proxy.Transport = &http.Transport{
		DialContext: func(context.Context, string, string) (net.Conn, error) {
			return net.Dial("unix", node.Socket(api.AdminSocket))
		},
	}

	runDir := kit.ShortDir(t)
	listener, err := net.Listen("unix", filepath.Join(runDir, api.AdminSocket))
	kit.Must(t, err)
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: proxy}}
	server.Start()
	t.Cleanup(server.Close)
	return clitest.NewCLI(t, runDir)
}

// addSilentMember extends a list of members by one that is alive, but has not reported its progress.
func addSilentMember(response *http.Response) error {
	if response.Request.URL.Path != "/v1/members" {
		return nil
	}
	defer response.Body.Close()
	var members []cluster.Member
	if err := json.NewDecoder(response.Body).Decode(&members); err != nil {
		return err
	}
	body, err := json.Marshal(append(members, cluster.Member{Name: "silent", Alive: cluster.Alive}))
	if err != nil {
		return err
	}
	response.Body = io.NopCloser(bytes.NewReader(body))
	response.Header.Del("Content-Length")
	return nil
}
