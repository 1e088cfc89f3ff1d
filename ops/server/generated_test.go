package server

import (
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"postraft/dict/base/testkit"
	"postraft/ops/api"
)

// TestOpenAPI_GeneratedClient ensures that oapi-codegen accepts openapi.json, and that its client compiles and understands the replies.
func TestOpenAPI_GeneratedClient(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("testdata/generated")); err != nil {
		t.Fatal(err)
	}
	description, err := filepath.Abs(descriptionFile)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(description, filepath.Join(dir, "openapi.json")); err != nil {
		t.Fatal(err)
	}
	runGo := func(args ...string) ([]byte, error) {
		cmd := exec.CommandContext(t.Context(), "go", args...)
		cmd.Dir = dir
		return cmd.CombinedOutput()
	}
	if output, err := runGo("mod", "download"); err != nil {
		t.Skipf("needs the modules of oapi-codegen: %v: %s", err, output)
	}
	if output, err := runGo("generate"); err != nil {
		t.Fatalf("generate the client: %v: %s", err, output)
	}

	// The proxy spares the program the test's certificate.
	local, r := newSiteDesk(t)
	target, err := url.Parse(r.url)
	if err != nil {
		t.Fatal(err)
	}
	proxy := httptest.NewServer(&httputil.ReverseProxy{
		Rewrite:   func(request *httputil.ProxyRequest) { request.SetURL(target) },
		Transport: r.http.Transport,
	})
	defer proxy.Close()
	secret := token(t, local, api.Token{Name: "generated", Write: true, Admin: true})
	if output, err := runGo("run", ".", proxy.URL, secret); err != nil {
		t.Errorf("run the client: %v: %s", err, output)
	}
}
