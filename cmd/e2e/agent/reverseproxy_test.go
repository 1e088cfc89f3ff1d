package agent

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/tables"
)

// A proxiedCluster is three nodes behind nginx, which sends each request to the next node.
type proxiedCluster struct {
	reverseProxy
	nodes []*clitest.Node
	name  string // of the configuration; also the prefix of its tables and tokens
	token string // may write
}

// TestReverseProxy ensures that commands, scripts, browsers and other clusters can use a cluster through nginx, both with its
// defaults and as the manual configures it.
func TestReverseProxy(t *testing.T) {
	t.Parallel()
	if _, err := os.Stat(nginxProgram); err != nil {
		t.Skipf("needs nginx: %v", err)
	}
	files := testkit.NewCA(t).Issue("postraft", nil)
	apis := []string{testkit.FreePort(t), testkit.FreePort(t), testkit.FreePort(t)}
	secretFile := filepath.Join(t.TempDir(), "proxy-secret")
	clitest.WriteFile(t, secretFile, []byte(proxySecret+"\n"))
	flags := func(i int, more ...string) []string {
		more = append(more, "--api-user-header", "X-Forwarded-User", "--api-proxy-secret-file", secretFile)
		return append(more, "--name", fmt.Sprint("n", i+1), "--api", apis[i], "--api-cert", files.Cert, "--api-key", files.Key)
	}
	// Nonvoters lag like any follower, and spare the test the elections of a busy machine.
	leader := clitest.StartAgent(t, flags(0)...)
	nodes := []*clitest.Node{
		leader,
		clitest.JoinAgent(t, leader, flags(1, "--nonvoter")...),
		clitest.JoinAgent(t, leader, flags(2, "--nonvoter")...),
	}
	for _, node := range nodes {
		awaitStart(t, node.Child)
	}

	var clusters []*proxiedCluster
	for name, site := range map[string]string{"plain": plainSite, "documented": documentedSite(t)} {
		c := &proxiedCluster{reverseProxy: startNginx(t, site, apis, files.CA), nodes: nodes, name: name}
		c.token = c.newToken(t, "writer")
		clusters = append(clusters, c)
		t.Run(name+"/new tokens", c.testNewTokens)
		t.Run(name+"/keys", c.testKeys)
		t.Run(name+"/watch", c.testWatch)
		if name == "documented" {
			t.Run(name+"/pages", c.testPages)
		}
		t.Run(name+"/console", c.testConsole)
		t.Run(name+"/large import", c.testLargeImport)
	}
	t.Run("source", func(t *testing.T) { testSources(t, clusters) })
	t.Run("login", func(t *testing.T) { testProxyLogin(t, clusters[0], apis, files.CA) })
	t.Run("wrong tokens", clusters[0].testWrongTokens)

	nodes[1].End(syscall.SIGKILL)
	for _, c := range clusters {
		for i := range nodes {
			leader.OK(c.command(t, "put", c.name, "k", fmt.Sprint(i))...)
		}
	}
	nodes[0].End(syscall.SIGKILL)
	nodes[2].End(syscall.SIGKILL)
	for _, c := range clusters {
		err := c.client(c.token).Put(t.Context(), c.name, []byte("k"), []byte("v"), false)
		if !api.HasKind(err, api.UnknownOutcome) || !strings.Contains(err.Error(), "502") {
			t.Errorf("%s: without any agent, a change returns: %v", c.name, err)
		}
	}
}

func (c *proxiedCluster) newToken(t *testing.T, name string) string {
	t.Helper()
	return strings.TrimSpace(c.nodes[0].In(t).Run("token", "create", c.name+"-"+name, "--write").Out)
}

func (c *proxiedCluster) client(token string) *client.Client {
	return client.NewRemote(c.url, token, c.fingerprint, testkit.Patience)
}

// command adds the flags that send a command through the proxy.
func (c *proxiedCluster) command(t *testing.T, args ...string) []string {
	tokenFile := filepath.Join(t.TempDir(), "token")
	clitest.WriteFile(t, tokenFile, []byte(c.token))
	return append(args, "--api", c.url, "--api-fingerprint", c.fingerprint, "--token-file", tokenFile)
}

// testNewTokens uses each new token at once, and then a new table.
func (c *proxiedCluster) testNewTokens(t *testing.T) {
	for i := range 3 {
		remote := c.client(c.newToken(t, fmt.Sprint("new", i)))
		if _, err := remote.Status(t.Context()); err != nil {
			t.Errorf("token %d: %v", i, err)
		}
	}
	command := c.nodes[0].In(t)
	if result := command.RunIn("k v\n", c.command(t, "table", "import", c.name, "-")...); result.Code != cli.ExitOK {
		t.Fatalf("import: %+v", result)
	}
	if err := c.client(c.token).Put(t.Context(), c.name, []byte("k"), []byte("at once"), false); err != nil {
		t.Errorf("put into the new table: %v", err)
	}
}

// testWrongTokens ensures that the nodes catch up for strangers without writing to the log.
func (c *proxiedCluster) testWrongTokens(t *testing.T) {
	leader := c.nodes[0].In(t)
	// On a busy machine, a node may cause a write of its own, to get a proof of freshness.
	testkit.Eventually(t, "wrong tokens leave the log as it is", func() error {
		before := leader.Object("status")["last_log_index"]
		var requests sync.WaitGroup
		for range 6 {
			requests.Go(func() {
				if _, err := c.client("stranger.GUESS").Status(t.Context()); !api.HasKind(err, api.NoToken) {
					t.Errorf("a wrong token gets: %v", err)
				}
			})
		}
		requests.Wait()
		if after := leader.Object("status")["last_log_index"]; after != before {
			return fmt.Errorf("it has grown from %v to %v", before, after)
		}
		return nil
	})
}

// testKeys writes keys that a proxy would change if it normalized them as a path.
func (c *proxiedCluster) testKeys(t *testing.T) {
	remote := c.client(c.token)
	for _, key := range []string{"a//b", "a/../b", "..", "50% ?#;+@example.com"} {
		if err := remote.Put(t.Context(), c.name, []byte(key), []byte("v"), false); err != nil {
			t.Errorf("put %q: %v", key, err)
		}
		lookup, err := remote.Get(t.Context(), c.name, []byte(key), true, false)
		if err != nil || !lookup.Found || lookup.Key != key {
			t.Errorf("get %q: %+v, %v", key, lookup, err)
		}
	}
}

// testPages reads a list of two pages with the Go client, and checks that the link for scripts stays below the path of the proxy.
func (c *proxiedCluster) testPages(t *testing.T) {
	const entries = api.MaxPageSize + 1
	var text strings.Builder
	for i := range entries {
		fmt.Fprintf(&text, "k%d paged-value\n", i)
	}
	if result := c.nodes[0].In(t).RunIn(text.String(), c.command(t, "table", "import", "paged", "-")...); result.Code != cli.ExitOK {
		t.Fatalf("import: %+v", result)
	}
	hits := 0
	err := c.client(c.token).Find(t.Context(), "paged-value", []string{"paged"}, func(tables.Hit) error {
		hits++
		return nil
	})
	if err != nil || hits != entries {
		t.Errorf("the Go client has found %d of %d entries: %v", hits, entries, err)
	}

	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, c.url+"/v1/tables/paged/entries", nil)
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Authorization", "Bearer "+c.token)
	script := &http.Transport{TLSClientConfig: client.TLSConfig(c.fingerprint)}
	defer script.CloseIdleConnections()
	reply, err := script.RoundTrip(request)
	if err != nil {
		t.Fatal(err)
	}
	defer reply.Body.Close()
	clitest.Has(t, reply.Header.Get("Link"), "</postraft/v1/tables/paged/entries?after=")
}

// testWatch ensures that a single change arrives, although it does not fill a buffer.
func (c *proxiedCluster) testWatch(t *testing.T) {
	remote := c.client(c.token)
	if err := remote.Put(t.Context(), c.name, []byte("watched"), []byte("v"), false); err != nil {
		t.Fatal(err)
	}
	from := remote.Index() - 1
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()
	errArrived := errors.New("the change has arrived")
	err := remote.Watch(ctx, c.name, &from, func(tables.Event) error { return errArrived }, func(error) {})
	if !errors.Is(err, errArrived) {
		t.Errorf("the watch has ended without the change: %v", err)
	}
}

// testLargeImport sends more than nginx accepts by default.
func (c *proxiedCluster) testLargeImport(t *testing.T) {
	var text strings.Builder
	for i := range 300 {
		fmt.Fprintf(&text, "k%d %s\n", i, strings.Repeat("x", 4000))
	}
	command := c.nodes[0].In(t)
	result := command.RunIn(text.String(), c.command(t, "table", "import", c.name+"-large", "-", "--dry-run")...)
	if c.name == "plain" {
		command.Failed(result, cli.ExitUsage, []string{"413", "client_max_body_size"})
	} else if result.Code != cli.ExitOK {
		t.Errorf("import: %+v", result)
	}
}

// testConsole logs in once, and then uses the console on all nodes as a browser does.
func (c *proxiedCluster) testConsole(t *testing.T) {
	jar, err := cookiejar.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	browser := &http.Client{
		Jar:       jar,
		Timeout:   testkit.Patience,
		Transport: &http.Transport{TLSClientConfig: client.TLSConfig(c.fingerprint)},
	}
	defer browser.CloseIdleConnections()

	page := visit(t, browser, c.url+"/tables/"+c.name+"/new", nil)
	visit(t, browser, page.link(t, `stylesheet" href="([^"]*)"`), nil)
	page = visit(t, browser, page.link(t, `action="([^"]*)"`), url.Values{"token": {c.newToken(t, "person")}})
	page = visit(t, browser, page.link(t, `action="([^"]*/entry)"`), url.Values{"key": {"typed"}, "value": {"v"}})
	clitest.Has(t, page.html, "Saved.")

	var pages string
	for range c.nodes {
		pages += visit(t, browser, page.url.String(), nil).html
	}
	clitest.Has(t, pages, "relay n1. You may", "relay n2. You may", "relay n3. You may")

	c.nodes[0].In(t).OK("token", "revoke", c.name+"-person")
	for range c.nodes {
		if after := visit(t, browser, page.url.String(), nil); after.url.Path != "/postraft/login" {
			t.Errorf("the session of a revoked token leads to %s", after.url)
		}
	}
}

// A webPage is a page that a browser shows, after all redirects.
type webPage struct {
	url  *url.URL
	html string
}

// visit loads a page, or sends a form if there are fields.
func visit(t *testing.T, browser *http.Client, address string, fields url.Values) webPage {
	t.Helper()
	method := http.MethodGet
	if fields != nil {
		method = http.MethodPost
	}
	request, err := http.NewRequest(method, address, strings.NewReader(fields.Encode()))
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	request.Header.Set("Origin", "https://"+request.URL.Host)
	request.Header.Set("Sec-Fetch-Site", "same-origin")
	reply, err := browser.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer reply.Body.Close()
	body, err := io.ReadAll(reply.Body)
	if err != nil || reply.StatusCode != http.StatusOK {
		t.Fatalf("%s %s: %s at %s, %v: %s", method, address, reply.Status, reply.Request.URL, err, body)
	}
	return webPage{url: reply.Request.URL, html: string(body)}
}

// link returns the absolute URL for the first group of a pattern in the page.
func (p webPage) link(t *testing.T, pattern string) string {
	t.Helper()
	match := regexp.MustCompile(pattern).FindStringSubmatch(p.html)
	if match == nil {
		t.Fatalf("%s has no %s: %s", p.url, pattern, p.html)
	}
	target, err := p.url.Parse(match[1])
	if err != nil {
		t.Fatal(err)
	}
	return target.String()
}

// testSources lets another cluster synchronize one table through each proxy.
func testSources(t *testing.T, clusters []*proxiedCluster) {
	var flags []string
	for _, c := range clusters {
		file := filepath.Join(t.TempDir(), "remote.cf")
		clitest.WriteFile(t, file, fmt.Appendf(nil, "url = %s\nfingerprint = %s\ntoken = %s\n", c.url, c.fingerprint, c.token))
		flags = append(flags, "--source", c.name+"=postraft:"+file)
	}
	partner := clitest.StartAgent(t, flags...)
	for _, c := range clusters {
		partner.Finds(c.name, "k", "at once")
		c.nodes[0].In(t).OK("put", c.name, "k", "later")
		partner.Finds(c.name, "k", "later")
	}
}
