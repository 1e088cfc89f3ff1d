package tables

import (
	"context"
	"net"
	"net/http"
	"net/http/httputil"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
	"postraft/ops/api"
)

// TestSnapshotRestore_SendsOnce ensures that a restore which asks no question uploads its file once, and still warns of each problem.
func TestSnapshotRestore_SendsOnce(t *testing.T) {
	t.Parallel()
	n := startMailSite(t, kit.ShortDir(t))
	createUsedTable(t, n, "aliases")
	n.Run("put", "aliases", "info@example.com", "eve@example.com")
	backup := filepath.Join(t.TempDir(), "backup")
	n.OK("snapshot", "save", backup)
	n.OK("put", "recipients", "eve@example.com", "OK")
	counted, uploads := countUploads(t, n)

	restored := counted.Run("snapshot", "restore", backup, "--yes")
	if restored.Code != cli.ExitOK || strings.Count(restored.Err, "leads to eve@example.com") != 1 {
		t.Errorf("want one warning about the alias: %+v", restored)
	}
	if uploads.Load() != 1 {
		t.Errorf("the file was sent %d times", uploads.Load())
	}

	n.OK("put", "recipients", "eve@example.com", "OK")
	n.OK("table", "set", "aliases", "--on-problem", "refuse")
	refused := counted.Run("snapshot", "restore", backup, "--yes")
	if refused.Code != cli.ExitData || strings.Count(refused.Err, "warning: aliases") != 1 {
		t.Errorf("want a refusal with one warning about the alias: %+v", refused)
	}
	n.OK("get", "recipients", "eve@example.com")
}

// countUploads returns commands that reach an agent through a proxy, and the number of snapshots that they have sent.
func countUploads(t *testing.T, n *clitest.Node) (clitest.CLI, *atomic.Int64) {
	runDir := kit.ShortDir(t)
	listener, err := net.Listen("unix", filepath.Join(runDir, api.AdminSocket))
	if err != nil {
		t.Fatal(err)
	}
	uploads := &atomic.Int64{}
	transport := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("unix", filepath.Join(n.RunDir, api.AdminSocket))
	}}
	server := &http.Server{Handler: &httputil.ReverseProxy{
		Transport: transport,
		Rewrite: func(r *httputil.ProxyRequest) {
			if strings.HasPrefix(r.In.URL.Path, "/v1/snapshot") {
				uploads.Add(1)
			}
			r.Out.URL.Scheme = "http"
			r.Out.URL.Host = "agent"
		},
	}}
	go server.Serve(listener)
	t.Cleanup(func() {
		server.Close()
		transport.CloseIdleConnections()
	})
	return clitest.NewCLI(t, runDir), uploads
}
