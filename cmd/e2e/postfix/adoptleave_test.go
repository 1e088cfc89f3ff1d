package postfix

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// TestAdopt_Leave ensures that a site goes back to its own tables with the entries that the raft tables have by then, that
// Postfix answers after each line of the way, and that it needs no agent in the end.
func TestAdopt_Leave(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	kit.NeedPostfix(t)
	n := newAgent(t)
	n.Start()
	n.AwaitReady(1)
	s := newSink(t)
	p := newPostfix(t, n.Path("run"), s.port)
	p.master.Stock = true
	files := map[string]string{
		"hash:virtual":    "one@alias.test box1@relay.test\nstays@alias.test box1@relay.test\n",
		"lmdb:recipients": "box1@relay.test x\nbox2@relay.test x\n",
		"cidr:clients":    "192.0.2.0/24 REJECT\n",
	}
	for name, value := range map[string]string{
		"virtual_alias_maps":        "hash:$config_directory/virtual",
		"relay_recipient_maps":      "proxy:lmdb:" + p.Config() + "/recipients",
		"smtpd_client_restrictions": "permit_sasl_authenticated, check_client_access cidr:$config_directory/clients",
		"smtpd_sender_restrictions": "", "relocated_maps": "", "proxy_write_maps": "",
		"default_process_limit": "1", // no second smtpd that is still starting while main.cf changes
	} {
		p.settings[name] = value
	}
	p.configure()
	tool := func(name string, args ...string) string {
		t.Helper()
		out, status := kit.Command(t, "", kit.PostfixCommand(name), append([]string{"-c", p.Config()}, args...)...)
		if status > 1 || strings.Contains(out, "fatal:") {
			t.Fatalf("%s %q: exit status %d\n%s", name, args, status, out)
		}
		return out
	}
	// query ignores standard error, where Debian's Postfix 3.11 warns about every hash table.
	query := func(key, table string) string {
		t.Helper()
		out, err := exec.CommandContext(t.Context(), kit.PostfixCommand("postmap"), "-c", p.Config(), "-q", key, table).Output()
		if err != nil {
			t.Fatalf("postmap -q %s %s: %v\n%s", key, table, err, tool("postmap", "-q", key, table))
		}
		return string(out)
	}
	for table, text := range files {
		typ, file, _ := strings.Cut(table, ":")
		path := filepath.Join(p.Config(), file)
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		if typ != "cidr" {
			tool("postmap", typ+":"+path)
		}
	}
	p.start()
	aged(t, filepath.Join(p.Config(), "main.cf"))
	configuration := func() string { return tool("postconf", "-n") + tool("postconf", "-M") }
	tool("postfix", "check") // From Debian 13 on, the first check also fills the chroot, and lists those files.
	before, complaints := configuration(), tool("postfix", "check")
	lines := func(args ...string) []string {
		t.Helper()
		out := n.Must("", append([]string{"adopt", "--config-dir", p.Config(), "--lines", "change"}, args...)...)
		return strings.Split(strings.TrimSpace(out), "\n")
	}
	p.shell(lines("--yes")...)
	if now := configuration(); strings.Count(now, "proxy:raft:") < 3 || !strings.Contains(now, "postraft_proxymap") {
		t.Fatalf("not adopted:\n%s", now)
	}
	p.wantRcpt("a@sender.test", "one@alias.test", "250")
	p.wantRcpt("a@sender.test", "new@alias.test", "550")
	n.Must("", "put", "virtual", "new@alias.test", "box2@relay.test")
	n.Must("", "delete", "virtual", "one@alias.test")
	n.Must("", "put", "clients", "198.51.100.7", "REJECT", "--expires", "1h")
	n.Must("", "put", "clients", "198.51.100.8", "REJECT")

	tool("postconf", "-Fe", "proxymap/unix/command=postraft_proxymap -n proxymap --passthrough proxymap-local --run-dir "+
		n.Path("run")) // the same options in another order
	adopted := configuration()
	plan := n.Must("", "adopt", "--leave", "--config-dir", p.Config())
	if !strings.Contains(plan, "1 entry added, 0 changed, 1 removed") {
		t.Errorf("the plan says\n%s", plan)
	}
	if out, status := n.Command("", "adopt", "--leave", "--config-dir", p.Config(), "--lines", "change"); status != 65 {
		t.Errorf("lines without files: exit status %d, %s", status, out)
	}
	leave := lines("--leave", "--yes")
	if configuration() != adopted {
		t.Error("--leave --yes has changed the configuration")
	}
	for i, line := range leave {
		p.shell(line)
		// Shortly after a change, the postconf of Postfix 3.10 and 3.11 expands $config_directory to the default directory.
		aged(t, filepath.Join(p.Config(), "main.cf"))
		table := strings.TrimSpace(tool("postconf", "-hx", "virtual_alias_maps"))
		if got := query("new@alias.test", table); got != "box2@relay.test\n" {
			t.Fatalf("after line %d, %s: %s answers %q", i, line, table, got)
		}
	}
	if now := configuration(); now != before {
		t.Errorf("the configuration is\n%s\nit was\n%s", now, before)
	}
	n.End(syscall.SIGTERM)
	p.wantRcpt("a@sender.test", "new@alias.test", "250")
	p.wantRcpt("a@sender.test", "stays@alias.test", "250")
	p.wantRcpt("a@sender.test", "one@alias.test", "550")
	rules, err := os.ReadFile(filepath.Join(p.Config(), "clients"))
	if string(rules) != "198.51.100.8\tREJECT\n192.0.2.0/24 REJECT\n" {
		t.Errorf("the rules are %q, %v", rules, err)
	}
	if out := tool("postfix", "check"); out != complaints {
		t.Errorf("postfix check says\n%s\nbefore\n%s", out, complaints)
	}
	kept, err := filepath.Glob(filepath.Join(p.Config(), "virtual.2*Z"))
	if err != nil || len(kept) != 1 {
		t.Fatalf("former files: %q, %v", kept, err)
	}
	if got := query("one@alias.test", "hash:"+kept[0]); got != "box1@relay.test\n" {
		t.Errorf("%s answers %q", kept[0], got)
	}
	p.quiet("panic:", "throttling", "fatal:")
}
