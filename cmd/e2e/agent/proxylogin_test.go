package agent

import (
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

const proxySecret = "0123456789abcdef0123456789abcdef"

// loginExample returns a shipped login for nginx. It first creates the private file with the command in the example's comment.
func loginExample(t *testing.T, name string) string {
	dir := kit.ShortDir(t)
	secret := filepath.Join(dir, "secret")
	included := filepath.Join(dir, "secret.conf")
	paths := strings.NewReplacer("/etc/postraft/proxy-secret", secret, "/etc/nginx/postraft-secret.conf", included)
	clitest.WriteFile(t, secret, []byte(proxySecret+"\n"))

	command := regexp.MustCompile(`\(umask .*`).Find(clitest.ReadFile(t, "../../../ops/dist/nginx/"+name))
	kit.Must(t, exec.Command("sh", "-c", paths.Replace(string(command))).Run())
	info, err := os.Stat(included)
	kit.Must(t, err)
	if info.Mode() != 0o600 {
		t.Errorf("%s: the file with the secret has the mode %v", name, info.Mode())
	}
	return paths.Replace(nginxExample(t, name))
}

// testOAuth2Login ensures that the example for oauth2-proxy logs a user in, and passes none of the client's forwarding headers on.
func testOAuth2Login(t *testing.T, browser *http.Client, user string, apis []string, relaysCA string) {
	const fromClient = "192.0.2.9"
	headers := strings.Fields("X-Real-IP X-Forwarded-For X-Forwarded-Host X-Forwarded-Proto X-Forwarded-Uri X-Auth-Request-Redirect Forwarded")
	fakeOAuth2Proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(fmt.Sprint(r.Header), fromClient) {
			t.Errorf("%s has received a header of the client: %v", r.URL, r.Header)
		}
		w.Header().Set("X-Auth-Request-Email", user)
	}))
	defer fakeOAuth2Proxy.Close()

	example := strings.NewReplacer(
		"http://127.0.0.1:4180", fakeOAuth2Proxy.URL,
		"proxy_set_header X-Auth-Request-Email", "proxy_set_header X-Forwarded-User", // the api_user_header of these agents
	).Replace(loginExample(t, "oauth2-login.conf"))
	split := strings.Index(example, "# Add these locations")
	site := strings.Replace(documentedSite(t), "location /postraft/ {", example[split:]+"location /postraft/ {\n"+example[:split], 1)
	base := strings.TrimSuffix(startNginx(t, site, apis, relaysCA).url, "/postraft")

	for _, path := range []string{"/postraft/tables", "/oauth2/start"} {
		request, err := http.NewRequest("GET", base+path, nil)
		kit.Must(t, err)
		for _, name := range headers {
			request.Header.Set(name, fromClient)
		}
		reply, err := browser.Do(request)
		kit.Must(t, err)
		reply.Body.Close()
		if reply.StatusCode != http.StatusOK {
			t.Errorf("%s: %s", path, reply.Status)
		}
	}
}

// testProxyLogin logs in at nginx as the manual configures it. open is a proxy to the same nodes that passes all headers on.
func testProxyLogin(t *testing.T, open *proxiedCluster, apis []string, relaysCA string) {
	passwords := filepath.Join(t.TempDir(), "htpasswd")
	clitest.WriteFile(t, passwords, []byte("anna@example.com:{PLAIN}anna\nben:{PLAIN}ben\n"))
	login := strings.ReplaceAll(loginExample(t, "password-login.conf"), "/etc/nginx/htpasswd", passwords)
	site := strings.Replace(documentedSite(t), "location /postraft/ {", "location /postraft/ {\n"+login, 1)
	proxy := startNginx(t, site, apis, relaysCA)

	admin := open.nodes[0].In(t)
	admin.OK("token", "create", "anna@example.com", "--write")
	admin.OK("token", "create", "boss", "--write", "--admin")
	admin.Run("table", "create", "login")

	browser := &http.Client{
		Timeout:       testkit.Patience,
		Transport:     &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	// Every request claims to be from the boss.
	wants := func(status int, user, method, url, form string) string {
		t.Helper()
		request, err := http.NewRequest(method, url, strings.NewReader(form))
		if err != nil {
			t.Fatal(err)
		}
		request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		request.Header.Set("X-Forwarded-User", "boss")
		if strings.HasPrefix(user, "Bearer ") {
			request.Header.Set("Authorization", user)
		} else if password, _, _ := strings.Cut(user, "@"); user != "" {
			request.SetBasicAuth(user, password)
		}
		reply, err := browser.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		defer reply.Body.Close()
		page, err := io.ReadAll(reply.Body)
		if err != nil || reply.StatusCode != status {
			t.Errorf("%s %s as %q: status %d, want %d: %v %s", method, url, user, reply.StatusCode, status, err, page)
		}
		return string(page)
	}

	for range open.nodes {
		clitest.Has(t, wants(200, "anna@example.com", "GET", proxy.url+"/", ""), "anna@example.com")
	}
	wants(303, "anna@example.com", "POST", proxy.url+"/tables/login/entry", "key=k&value=v")
	clitest.Has(t, admin.OK("history", "login", "k"), "(anna@example.com)")
	wants(403, "anna@example.com", "GET", proxy.url+"/people", "")
	clitest.Has(t, wants(403, "ben", "GET", proxy.url+"/", ""), "no token has that name")
	for _, base := range []string{proxy.url, open.url, "https://" + apis[0]} {
		wants(401, "", "GET", base+"/v1/tokens", "")
	}

	testOAuth2Login(t, browser, "anna@example.com", apis, relaysCA)

	// A script passes the login of the proxy, and has only the rights of its own token.
	wants(200, "Bearer "+open.token, "GET", proxy.url+"/v1/tables", "")
	wants(403, "Bearer "+open.token, "GET", proxy.url+"/v1/tokens", "")
	wants(401, "Bearer wrong", "GET", proxy.url+"/v1/tokens", "")

	admin.OK("token", "set", "anna@example.com", "--admin")
	wants(200, "anna@example.com", "GET", proxy.url+"/people", "")

	// A node also knows of a use on another one.
	admin.OK("token", "create", "ben")
	wants(200, "ben", "GET", proxy.url+"/", "")
	for _, node := range open.nodes {
		testkit.Eventually(t, "the use of the token is known", func() error {
			for line := range strings.Lines(node.In(t).OK("token", "list")) {
				if strings.HasPrefix(line, "ben ") && strings.HasSuffix(line, "Z\n") {
					return nil
				}
			}
			return fmt.Errorf("%s lists no use", node.RunDir)
		})
	}
}
