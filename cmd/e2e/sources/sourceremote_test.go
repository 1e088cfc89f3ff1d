package sources

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// TestSource_OtherCluster ensures that a partner's relay follows tables of a site through changes, imports and failures.
func TestSource_OtherCluster(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	apis := []string{testkit.FreePort(t), testkit.FreePort(t), testkit.FreePort(t)}
	site := clitest.StartAgent(t, "--api", apis[2])
	dying := clitest.JoinAgent(t, site, "--name", "n2", "--nonvoter", "--api", apis[0])
	hanging := clitest.JoinAgent(t, site, "--name", "n3", "--nonvoter", "--api", apis[1])
	size := testkit.Size(100, 1_000_000)
	load := func(table, text string, args ...string) {
		t.Helper()
		if r := site.RunIn(text, append([]string{"table", "import", table, "-", "--force"}, args...)...); r.Code != 0 {
			t.Fatalf("%+v", r)
		}
	}
	users := func(count int, value string) string {
		var text strings.Builder
		for i := range count {
			fmt.Fprintf(&text, "u%d@%c.example %s\n", i, 'a'+i%2, value)
		}
		return text.String()
	}
	load("users", users(size, "first"))
	load("nets", "10.0.0.0/8 OK\n", "--type", "cidr")
	write := func(name, more string, args ...string) (from, token string) {
		token = strings.TrimSpace(site.Run(append([]string{"token", "create", name}, args...)...).Out)
		text := "\ufefftoken = " + token + "\r\n" + more
		for i, n := range []*clitest.Node{dying, hanging, site} {
			text += fmt.Sprintf("url = https://%s\r\nfingerprint = %s\r\n", apis[i], n.Object("status")["api_fingerprint"])
			n.OK("token", "list") // waits until the relay has the token
		}
		path := filepath.Join(site.Dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return "postraft:" + path, token
	}
	all, token := write("all", "")
	part, _ := write("part", "table = users\n", "--domain", "a.example")
	partner := clitest.StartAgent(t, "--source", "users="+all, "--source", "nets="+all, "--source", "part="+part, "--source-interval", "1s")
	has := func(table, key, want string) {
		t.Helper()
		testkit.Eventually(t, table+" has "+key+" "+want, func() error {
			if r := partner.Run("get", "--local", table, key); strings.TrimSpace(r.Out) != want || r.Code > 1 {
				return fmt.Errorf("%+v", r)
			}
			return nil
		})
	}
	warns := func(text string) {
		t.Helper()
		partner.WaitFor("it warns: "+text, func(s map[string]any) bool { return strings.Contains(fmt.Sprint(s["warnings"]), text) })
	}
	change := func(what string) {
		t.Helper()
		began := time.Now()
		value := fmt.Sprint(began.UnixNano())
		site.OK("put", "users", "new@b.example", value)
		site.OK("put", "users", "new@a.example", value)
		has("users", "new@a.example", value)
		has("part", "new@a.example", value)
		t.Log(what, time.Since(began))
	}
	has("users", "u1@b.example", "first")
	has("part", "u0@a.example", "first")
	has("nets", "10.1.1.1", "OK")
	if out := partner.OK("source", "check", part); strings.Count(out, fmt.Sprintf(" %d ", size/2)) != 3 {
		t.Errorf("source check: %s", out)
	}
	change("a change")
	has("part", "u1@b.example", "")
	has("part", "new@b.example", "")
	site.OK("delete", "users", "u0@a.example")
	has("part", "u0@a.example", "")
	load("nets", "10.1.0.0/16 REJECT\n10.0.0.0/8 OK\n", "--type", "cidr")
	has("nets", "10.1.1.1", "REJECT")

	load("users", users(size, "second"))
	has("users", "u0@a.example", "second") // the first key
	if partner.Object("table", "info", "users")["digest"] != site.Object("table", "info", "users")["digest"] {
		t.Error("only a part of the import has arrived")
	}
	has("part", "u0@a.example", "second")

	dying.End(syscall.SIGKILL)
	change("a relay is dead")
	kit.Suspend(t, hanging.Cmd.Process.Pid)
	change("a relay hangs")
	hanging.End(syscall.SIGKILL)
	if count := strings.Count(partner.Out.String(), "table imported"); count != 4 {
		t.Errorf("%d whole tables came, want the first three and the new rules:\n%s", count, &partner.Out)
	}
	if r := partner.Run("source", "check", part); r.Code != 1 || strings.Count(r.Out, "cannot reach an agent") != 2 {
		t.Errorf("source check with dead relays: %+v", r)
	}
	partner.OK("put", "--force", "users", "u1@b.example", "own")
	has("users", "u1@b.example", "second")

	load("users", users(10, "third"))
	warns("source sync users --force")
	has("users", "u1@b.example", "second")
	partner.OK("source", "sync", "users", "--force")
	partner.OK("source", "sync", "part", "--force")
	change("after the guard")

	site.Run("table", "drop", "nets", "--yes") // warns of the dead relays
	warns("create it there")
	site.OK("token", "revoke", "all")
	site.OK("put", "users", "u1@b.example", "secret")
	warns("revoked")
	site.End(syscall.SIGKILL)
	warns("table part is not synchronized")
	has("nets", "10.1.1.1", "REJECT")
	has("users", "u1@b.example", "third")
	has("part", "u0@a.example", "third")
	if strings.Contains(partner.Out.String()+site.Out.String()+partner.OK("source", "list"), token) {
		t.Error("the token is shown")
	}
}

// TestSource_LaggingRelay ensures that a relay that has missed changes is not believed, even if no other one answers.
func TestSource_LaggingRelay(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	apis := []string{testkit.FreePort(t), testkit.FreePort(t)}
	site := clitest.StartAgent(t, "--api", apis[0])
	args := []string{"--name", "n2", "--nonvoter", "--api", apis[1]}
	lagging := clitest.JoinAgent(t, site, args...)
	site.RunIn("key old\n", "table", "import", "t", "-")
	path := filepath.Join(site.Dir, "site.cf")
	text := fmt.Sprintf("url = https://%s, https://%s\nfingerprint = %s\n  %s\ntoken = %s", apis[0], apis[1],
		site.Object("status")["api_fingerprint"], lagging.Object("status")["api_fingerprint"], site.Run("token", "create", "p").Out)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	lagging.OK("get", "t", "key")
	lagging.End(syscall.SIGTERM)
	site.OK("put", "t", "key", "new")
	partner := clitest.StartAgent(t, "--source", "t=postraft:"+path)
	partner.OK("source", "sync", "t")
	site.End(syscall.SIGKILL)
	clitest.StartChild(t, nil, lagging.Cmd.Args[1:]...)
	lagging.WaitFor("it serves its old table", func(map[string]any) bool { return lagging.Run("get", "t", "key").Out == "old\n" })
	partner.Fails(cli.ExitTempFail, []string{"may lack recent changes"}, "source", "sync", "t")
	if got := partner.OK("get", "t", "key"); got != "new\n" {
		t.Errorf("the partner has %q", got)
	}
}

// TestSource_RemoteFile ensures that --check-config names each mistake in the file of another cluster, and never the token.
func TestSource_RemoteFile(t *testing.T) {
	t.Parallel()
	c, path := clitest.NewCLI(t, kit.ShortDir(t)), filepath.Join(t.TempDir(), "site.cf")
	for text, want := range map[string]string{
		"url = http://127.0.0.1:1\ntoken = p.SECRET":   "line 1: url: want https",
		"url = https://p.SECRET@127.0.0.1:1":           "line 1: url: want https",
		"url = https://127.0.0.1:1\n token = p.SECRET": "on its own line",
		"url = https://127.0.0.1:1\np.SECRET":          "line 2: want NAME = VALUE",
		"fingerprint = p.SECRET":                       "64 hexadecimal",
		"token = p.SECRET\u200b":                       "invisible character",
		"token = p.SECRET":                             "needs the settings url and token",
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		r := c.Run("agent", "--check-config", "--config", os.DevNull, "--data-dir", c.RunDir, "--source", "t=postraft:"+path)
		if said := fmt.Sprint(r); r.Code != cli.ExitConfig || !strings.Contains(said, want) || strings.Contains(said, "SECRET") {
			t.Errorf("%q: %s, want %q", text, said, want)
		}
	}
}

// TestSource_OtherClusterIsStale ensures that the copy of a table is stale while its original is, and until it has the missing entries.
func TestSource_OtherClusterIsStale(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	feed := filepath.Join(t.TempDir(), "feed")
	clitest.WriteFile(t, feed, []byte("ann@example.com OK\n"))
	address := testkit.FreePort(t)
	site := clitest.StartAgent(t, "--api", address, "--source", "{users=command:/bin/cat "+feed+"}", "--source-interval", "1s")
	token := strings.TrimSpace(site.Run("token", "create", "partner").Out)
	link := filepath.Join(site.Dir, "site.cf")
	text := fmt.Sprintf("token = %s\nurl = https://%s\nfingerprint = %s\n", token, address, site.Object("status")["api_fingerprint"])
	kit.Must(t, os.WriteFile(link, []byte(text), 0o600))
	partner := clitest.StartAgent(t, "--source", "users=postraft:"+link)
	isCurrent := func(status map[string]any) bool {
		return status["stale_tables"] == nil && strings.Contains(fmt.Sprint(status["tables"]), "users")
	}
	partner.WaitFor("the first copy", isCurrent)

	kit.Must(t, os.Remove(feed))
	partner.WaitFor("a stale copy", func(status map[string]any) bool {
		return strings.Contains(fmt.Sprint(status["stale_tables"]), "it is stale in the cluster")
	})

	clitest.WriteFile(t, feed+".new", []byte("ann@example.com OK\nnew@example.com OK\n"))
	kit.Must(t, os.Rename(feed+".new", feed))
	partner.WaitFor("the recovery", isCurrent)
	partner.OK("get", "--local", "users", "new@example.com")
}
