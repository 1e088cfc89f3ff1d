package agent

import (
	"crypto/tls"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/opstest"
)

const nginxProgram = "/usr/sbin/nginx"

// nginxMain is the main configuration. It has the settings of Debian's that affect a proxy, and otherwise only keeps nginx in one
// process and one directory.
const nginxMain = `
daemon off;
master_process off;
pid nginx.pid;
events {}
http {
    sendfile on;
    gzip on;
    access_log off;
    client_body_temp_path body;
    proxy_temp_path proxy;
    fastcgi_temp_path fastcgi;
    uwsgi_temp_path uwsgi;
    scgi_temp_path scgi;
    include site.conf;
}
`

// plainSite is the least that an operator can write, with all of nginx's defaults. The placeholders are those of the manual.
const plainSite = `
upstream postraft {
    server mx1.example.com:7953;
    server mx2.example.com:7953;
    server mx3.example.com:7953;
}
server {
    listen 443 ssl;
    ssl_certificate     /etc/nginx/mail.example.com.pem;
    ssl_certificate_key /etc/nginx/mail.example.com.key;
    location /postraft/ {
        proxy_pass https://postraft/;
    }
}
`

// documentedSite returns the nginx configuration that the packages ship.
func documentedSite(t *testing.T) string {
	return nginxExample(t, "postraft.conf")
}

// nginxExample returns one of the shipped files for nginx, without its opening comment.
func nginxExample(t *testing.T, name string) string {
	_, example, _ := strings.Cut(string(clitest.ReadFile(t, "../../../ops/dist/nginx/"+name)), "\n\n")
	return example
}

// A reverseProxy is a running nginx.
type reverseProxy struct {
	url         string // of the API and the console, without the final slash
	fingerprint string
}

// startNginx runs nginx in front of three APIs until the test ends. It replaces the addresses and files in site.
func startNginx(t *testing.T, site string, apis []string, relaysCA string) reverseProxy {
	t.Helper()
	dir := t.TempDir()
	address := testkit.FreePort(t)
	files := testkit.NewCA(t).Issue("mail", nil)
	site = strings.NewReplacer(
		"mx1.example.com:7953", apis[0],
		"mx2.example.com:7953", apis[1],
		"mx3.example.com:7953", apis[2],
		"listen 443", "listen "+address,
		"/etc/nginx/mail.example.com.pem", files.Cert,
		"/etc/nginx/mail.example.com.key", files.Key,
		"/etc/nginx/relays-ca.pem", relaysCA,
		"proxy_connect_timeout 2s", "proxy_connect_timeout 60s", // The machine may be busy.
	).Replace(site)
	clitest.WriteFile(t, filepath.Join(dir, "site.conf"), []byte(site))
	clitest.WriteFile(t, filepath.Join(dir, "nginx.conf"), []byte(nginxMain))

	var log opstest.Log
	nginx := exec.CommandContext(t.Context(), nginxProgram, "-p", dir, "-c", "nginx.conf", "-e", "stderr")
	nginx.Stderr = &log
	if err := nginx.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		nginx.Wait()
		if t.Failed() {
			t.Logf("nginx:\n%s", log.String())
		}
	})
	testkit.Eventually(t, "nginx listens", func() error {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			return fmt.Errorf("%w: %s", err, log.String())
		}
		return conn.Close()
	})

	pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	if err != nil {
		t.Fatal(err)
	}
	return reverseProxy{
		url:         "https://" + address + "/postraft",
		fingerprint: api.Fingerprint(pair.Certificate[0]),
	}
}
