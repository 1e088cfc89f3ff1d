package cluster

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/ops/opstest"
)

// TestRemote_Token ensures that a token is never sent in clear.
func TestRemote_Token(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("the token was sent in clear: %v", r.Header)
	}))
	defer server.Close()
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("name.secret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	clitest.NewCLI(t, t.TempDir()).Fails(cli.ExitUsage, []string{"want https://HOST:PORT"},
		"get", "t", "k", "--api", server.URL, "--token-file", file)
}

// TestRemote_Environment ensures that the agent's setting api can be in the environment, also of the commands that ask this
// agent.
func TestRemote_Environment(t *testing.T) {
	for _, args := range [][]string{
		{"agent", "--check-config", "--data-dir", t.TempDir()},
		{"status", "--timeout", "100ms", "--run-dir", t.TempDir()},
	} {
		var out, err opstest.Log
		config := cli.Config{Stdout: &out, Stderr: &err, Environ: []string{"POSTRAFT_API=127.0.0.1:7953"}}
		code := cli.Run(t.Context(), args, config)
		if code == cli.ExitUsage || args[0] == "agent" && !strings.Contains(out.String(), "api = 127.0.0.1:7953") {
			t.Errorf("%v: exit code %d: %s%s", args, code, &out, &err)
		}
	}
}
