package agent

import (
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/proxy/postcmd"
)

// A demo is a running "postraft dev --demo".
type demo struct {
	clitest.CLI // for n1

	dir       string
	process   *kit.Child
	loginLink string
	console   string // URL without a path
}

// startDemo starts a one-node demo and waits until it has printed its instructions.
func startDemo(t *testing.T, dir string, env []string, args ...string) demo {
	t.Helper()
	args = append([]string{"dev", "--demo", "--dir", dir, "--nodes", "1"}, args...)
	t.Cleanup(func() { showLogsAfterFailure(t, dir) })
	process := clitest.StartChild(t, env, args...)
	// The demo allows its nodes 30 s to start, and then loads its tables, so the usual patience would end before its own.
	testkit.Within(t, testkit.LongPatience, "the demo has started", func() error { return process.Said("Ctrl-C") })

	link := regexp.MustCompile(`(http://127\.0\.0\.1:\d+)/demo/\w+`).FindStringSubmatch(process.Out.String())
	if link == nil {
		t.Fatal("the demo has printed no login link")
	}
	return demo{
		CLI:       clitest.NewCLI(t, filepath.Join(dir, "n1", "run")),
		dir:       dir,
		process:   process,
		loginLink: link[0],
		console:   link[1],
	}
}

// showLogsAfterFailure prints the logs of a demo's agents. The demo's errors only refer to them, and they are deleted with the test's files.
func showLogsAfterFailure(t *testing.T, dir string) {
	if !t.Failed() {
		return
	}
	logs, err := filepath.Glob(filepath.Join(dir, "*", "agent.log"))
	kit.Must(t, err)
	for _, path := range logs {
		t.Logf("%s:\n%s", path, clitest.ReadFile(t, path))
	}
}

// startNewDemo starts a demo on free ports.
func startNewDemo(t *testing.T, dir string, env ...string) demo {
	t.Helper()
	return startDemo(t, dir, env, "--base-port", strconv.Itoa(testkit.FreePorts(t, 5)))
}

// route traces a message, and removes what differs between two demos: their directory and the times of changes.
func (d demo) route(message string) clitest.Result {
	result := d.Run(append([]string{"route"}, strings.Fields(message)...)...)
	result.Out = strings.ReplaceAll(result.Out, d.dir, "DIR")
	result.Out = regexp.MustCompile(`\d+-\d+-\d+T[\d:]+`).ReplaceAllString(result.Out, "TIME")
	return result
}

// A browser is an HTTP client that keeps cookies.
type browser struct {
	t      *testing.T
	client *http.Client
}

func newBrowser(t *testing.T) browser {
	t.Helper()
	jar, err := cookiejar.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	return browser{t: t, client: &http.Client{Jar: jar}}
}

// expect follows the redirects of a request, and fails unless the final page contains the text.
func (b browser) expect(method, address, text string) {
	b.t.Helper()
	request, err := http.NewRequestWithContext(b.t.Context(), method, address, nil)
	if err != nil {
		b.t.Fatal(err)
	}
	response, err := b.client.Do(request)
	if err != nil {
		b.t.Fatal(err)
	}
	defer response.Body.Close()
	page, err := io.ReadAll(response.Body)
	if err != nil {
		b.t.Fatal(err)
	}
	if !strings.Contains(string(page), text) {
		b.t.Errorf("%s %s: the page lacks %q:\n%s", method, address, text, page)
	}
}

// TestDemo_LoginLink ensures that only the link of the current run logs in, and that a restart keeps the user's changes.
func TestDemo_LoginLink(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	const loginForm = `name="token"`
	dir := kit.ShortDir(t)
	first := startNewDemo(t, dir)
	trace := first.console + "/?" + url.Values{"address": {"sales@example.com"}}.Encode()

	b := newBrowser(t)
	b.expect("GET", trace, loginForm)
	b.expect("GET", first.loginLink+"X", "not valid")
	b.expect("GET", trace, loginForm)
	b.expect("GET", first.loginLink, "/logout")
	b.expect("GET", trace, "carol@example.com")
	b.expect("GET", first.console+"/changes", "dave@example.com")
	newBrowser(t).expect("GET", trace, loginForm)

	b.expect("POST", first.console+"/logout", loginForm)
	b.expect("GET", trace, loginForm)
	b.expect("GET", first.loginLink, "/logout")

	first.OK("put", "virtual_alias", "sales@example.com", "erin@example.com")
	if code, _ := first.process.End(syscall.SIGTERM); code != 0 {
		t.Fatalf("exit code %d after SIGTERM", code)
	}

	second := startDemo(t, dir, nil)
	b.expect("GET", trace, loginForm)
	b.expect("GET", first.loginLink, "not valid")
	b.expect("GET", second.loginLink, "/logout")
	b.expect("GET", trace, "erin@example.com")
	second.process.End(syscall.SIGTERM)
}

// TestDemo_Route ensures that route follows the demo's main.cf, and gives the same answers with and without Postfix.
func TestDemo_Route(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	postconf := postcmd.PostfixCommand("postconf")
	if _, err := os.Stat(postconf); err != nil {
		t.Skipf("Postfix is not installed: %v", err)
	}
	with := startNewDemo(t, kit.ShortDir(t))

	clitest.OwnRun(t)
	if err := unix.Mount("tmpfs", "/usr/sbin", "tmpfs", 0, ""); err != nil {
		t.Fatal(err)
	}
	without := startNewDemo(t, kit.ShortDir(t), "PATH=/nonexistent")
	clitest.Has(t, with.process.Out.String(), "postmap -c")
	if printed := without.process.Out.String(); strings.Contains(printed, "postmap") || !strings.Contains(printed, "Read from") {
		t.Errorf("without Postfix, the demo must show a lookup and suggest no postmap:\n%s", printed)
	}

	expect := func(message, want string) {
		t.Helper()
		reference := with.route(message)
		if !strings.Contains(reference.Out, want) {
			t.Errorf("route %s: the result lacks %q: %+v", message, want, reference)
		}
		got := without.route(message)
		if got != reference {
			t.Errorf("route %s:\nwithout Postfix: %+v\nwith Postfix: %+v", message, got, reference)
		}
	}
	expect("info@example.com", "imap.example.com")
	expect("sales+offer@example.net", "carol+offer@example.com")
	expect("postmaster@example.com", "alice@example.com")
	expect("staff@lists.example.com", "lists2.example.com")
	expect("dave@example.com", "User unknown in relay recipient table")
	expect("ann@example.org", "Relay access denied")
	expect("info@example.com --from offers@spam.example", "We do not accept mail from this domain")
	expect("info@example.com --client 203.0.113.7", "Your network has sent spam")
	expect("info@example.com --client 203.0.113.25", "imap.example.com")

	for _, d := range []demo{with, without} {
		d.process.End(syscall.SIGTERM)
	}
}

// TestDemo_Advice ensures that check and status find nothing on the sample site, and that the advice of put --member takes nobody's mail
// away.
func TestDemo_Advice(t *testing.T) {
	t.Parallel()
	d := startNewDemo(t, kit.ShortDir(t))
	defer d.process.End(syscall.SIGTERM)
	if r := d.Run("check"); r.Code != 0 || r.Err != "" {
		t.Errorf("check: %+v", r)
	}
	if status := d.OK("status"); !strings.Contains(status, ": configured") && !strings.Contains(status, ": connected;") {
		t.Errorf("status doubts the connection of the sample site: %s", status)
	}
	if status := d.OK("status", "--json"); strings.Contains(status, `"obstacles"`) {
		t.Errorf("status predicts that an outage would stop mail: %s", status)
	}

	for address, want := range map[string]string{
		"new@example.com":   "to create that alias",
		"alice@example.com": "a new alias would take its mail away from alice@example.com",
		"abuse@example.com": "a new alias would take its mail away from alice@example.com",
	} {
		r := d.Run("put", "virtual_alias", address, "--member", "carol@example.com")
		if r.Code != cli.ExitNotFound || !strings.Contains(r.Err, want) {
			t.Errorf("%s: got %+v, want %q", address, r, want)
		}
	}

	r := d.Run("put", "virtual_alias", "alice@example.com", "--member", "carol@example.com")
	clitest.Has(t, r.Err, "postraft put virtual_alias alice@example.com 'alice@example.com, carol@example.com'")
}
