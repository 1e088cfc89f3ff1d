package postfix

import (
	"bufio"
	"fmt"
	"net/smtp"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// A relay is a Postfix beside an agent, with a sink for its mail.
type relay struct {
	*postfix
	agent     *kit.Agent
	agentFile string
	sink      *sink
	layout    fileLayout // see newFileSite
}

const agentSettings = "# written by hand\nlog_level = info\n"

// newRelay returns a relay that has not been started, and does not use its agent yet. files has the text of its tables, by type and name.
func newRelay(t *testing.T, settings, files map[string]string) *relay {
	t.Helper()
	kit.NeedPostfix(t)
	r := newRelayBeside(t, newAgent(t), settings, files)
	r.agent.AwaitReady(1)
	return r
}

// newRelayBeside is newRelay for a given agent. It starts that agent, but does not wait for it.
func newRelayBeside(t *testing.T, agent *kit.Agent, settings, files map[string]string) *relay {
	t.Helper()
	r := &relay{agent: agent, sink: newSink(t)}
	r.postfix = newPostfix(t, r.agent.Path("run"), r.sink.port)
	r.master.Stock = true
	r.collectLog()
	for _, name := range []string{"virtual_alias_maps", "relay_recipient_maps", "smtpd_sender_restrictions", "relocated_maps"} {
		delete(r.settings, name)
	}
	delete(r.settings, "proxy_write_maps")
	r.settings["in_flow_delay"] = "0"
	for name, value := range settings {
		r.settings[name] = value
	}
	r.configure()
	for table, text := range files {
		typ, name, _ := strings.Cut(table, ":")
		r.write(r.path(name), text)
		switch {
		case name == "aliases":
			r.shell("postalias -c " + r.Config() + " " + typ + ":" + r.path(name))
		case typ == "lmdb" || typ == "hash":
			r.shell("postmap -c " + r.Config() + " " + typ + ":" + r.path(name))
		}
	}

	r.agentFile = filepath.Join(r.Dir, "postraft.cf")
	r.write(r.agentFile, agentSettings)
	r.agent.Args = append(r.agent.Args, "--config", r.agentFile, "--postfix-config", r.Config())
	r.agent.Start()
	return r
}

func (r *relay) path(name string) string {
	return filepath.Join(r.Config(), name)
}

func (r *relay) write(path, text string) {
	r.t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		r.t.Fatal(err)
	}
	aged(r.t, path)
}

func (r *relay) read(path string) string {
	r.t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		r.t.Fatal(err)
	}
	return string(text)
}

// files returns the text of all configuration files.
func (r *relay) files() string {
	added, _ := os.ReadFile(r.adoptFile()) // It exists only while the migration has settings for the agent.
	return r.read(r.path("main.cf")) + r.read(r.path("master.cf")) + r.read(r.agentFile) + string(added)
}

func (r *relay) adoptFile() string {
	return filepath.Join(r.Dir, "postraft-adopt.cf")
}

// apply runs adopt --apply, and fails the test unless it exits with the given status and prints all the wanted texts.
func (r *relay) apply(stdin, flags string, wantStatus int, want ...string) {
	r.t.Helper()
	args := append([]string{"adopt", "--apply", "--config-dir", r.Config()}, strings.Fields(flags)...)
	out, status := r.agent.Command(stdin, args...)
	r.t.Logf("adopt --apply %s:\n%s", flags, out)
	if status != wantStatus {
		r.t.Fatalf("exit status %d, want %d", status, wantStatus)
	}
	wantAll(r.t, out, want...)
}

func wantAll(t *testing.T, text string, want ...string) {
	t.Helper()
	for _, part := range want {
		if !strings.Contains(text, part) {
			t.Errorf("no %q in:\n%s", part, text)
		}
	}
}

// flow sends messages until stop is called, and fails the test unless each one is accepted.
func (r *relay) flow(recipient string) (stop func()) {
	stopCh := make(chan struct{})
	var sender sync.WaitGroup
	sender.Go(func() {
		pace := time.NewTicker(100 * time.Millisecond)
		defer pace.Stop()
		for {
			if reply, err := r.send(recipient, "flow"); err != nil || !strings.HasPrefix(reply, "250") {
				r.t.Errorf("a message during the migration: %q, %v", reply, err)
			}
			select {
			case <-stopCh:
				return
			case <-pace.C:
			}
		}
	})
	stop = sync.OnceFunc(func() {
		close(stopCh)
		sender.Wait()
	})
	r.t.Cleanup(stop)
	return stop
}

// session opens an SMTP session, whose smtpd(8) keeps its tables until the returned function has tried a recipient.
func (r *relay) session() (finish func(recipient string)) {
	r.t.Helper()
	client, err := smtp.Dial(fmt.Sprintf("127.0.0.1:%d", r.smtp))
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { client.Close() })
	if err := client.Mail("a@sender.test"); err != nil {
		r.t.Fatal(err)
	}
	return func(recipient string) {
		r.t.Helper()
		if err := client.Rcpt(recipient); err != nil {
			r.t.Errorf("RCPT TO:<%s> in a session from before the switch: %v", recipient, err)
		}
		client.Quit()
	}
}

// TestAdoptApply ensures that one command migrates a relay and one migrates it back, while no message is refused and no session
// is cut off. Each table gets the form that suits it, and a run that stops halfway is finished by the next.
func TestAdoptApply(t *testing.T) {
	t.Parallel()
	r := newRelay(t, map[string]string{
		"virtual_alias_maps":     "lmdb:$config_directory/virtual",
		"relay_recipient_maps":   "proxy:lmdb:$config_directory/recipients",
		"alias_maps":             "lmdb:$config_directory/aliases",
		"alias_database":         "lmdb:$config_directory/aliases",
		"local_recipient_maps":   "proxy:unix:passwd.byname $alias_maps",
		"body_checks":            "regexp:$config_directory/body",
		"postscreen_access_list": "cidr:$config_directory/clients",
	}, map[string]string{
		"lmdb:virtual":    "# ticket 1\ninfo@alias.test box@relay.test\n",
		"lmdb:recipients": "box@relay.test x\nother@relay.test x\n",
		"lmdb:aliases":    "# the operators\nops: box@relay.test\nvoid: /dev/null\n",
		"regexp:body":     "# spam\n/^lottery/ REJECT\n",
		"cidr:clients":    "192.0.2.0/24 reject\n",
	})
	r.start()
	before := r.files()
	stop := r.flow("info@alias.test")

	r.apply("no\n", "", 64, "a mirror in body_checks, because about 270 lookups", "a mirror in alias_maps, because local(8) refuses")
	if r.files() != before || r.agent.Must("", "table", "list", "--json") != "[]\n" {
		t.Fatal("something was changed without consent")
	}

	finish := r.session()
	r.apply("yes\n", "--wait 100ms", 0, "remain approved", "will reach all relays")
	finish("other@relay.test")
	r.apply("", "--yes", 0, "An earlier run has not finished")
	mirrors := filepath.Join(r.agent.Dir, "data-mirrors")
	migrated := r.files()
	wantAll(t, migrated, "virtual_alias_maps = proxy:raft:virtual", "relay_recipient_maps = proxy:raft:recipients",
		"alias_maps = proxy:raft:aliases", "-o alias_maps=lmdb:"+mirrors, ".stamp},regexp:"+mirrors, ".stamp,cidr:"+mirrors, agentSettings+"# Written")
	if strings.Contains(migrated, "proxy_read_maps") {
		t.Errorf("an approval is left:\n%s", migrated)
	}
	r.apply("", "", 0, "nothing to change")
	wantAll(t, r.agent.Must("", "adopt", "--config-dir", r.Config()), "There is nothing to change")
	wantAll(t, r.agent.Must("", "adopt", "--leave", "--config-dir", r.Config()), "alias_maps = lmdb:$config_directory/aliases")
	if r.files() != migrated {
		t.Error("a repetition has changed the configuration")
	}

	if reply, _ := r.send("info@alias.test", "lottery"); !strings.HasPrefix(reply, "550") {
		t.Errorf("the mirrored body check: %q", reply)
	}
	r.agent.Must("", "put", "virtual", "new@alias.test", "box@relay.test", "--note", "ticket 2")
	r.agent.Must("", "put", "recipients", "box@relay.test", "x", "--note", "only a note")
	r.agent.Must("", "put", "clients", "198.51.100.7", "reject", "--note", "ticket 3")
	r.agent.Must("", "put", "aliases", "sales", "box@relay.test")
	r.wantRcpt("a@sender.test", "new@alias.test", "250")
	r.write(r.path("aliases"), r.read(r.path("aliases"))+"forgotten: box@relay.test\n")
	testkit.Eventually(t, "the warning about the alias file", func() error {
		if out, _ := r.agent.Command("", "status"); !strings.Contains(out, "newaliases") {
			return fmt.Errorf("status says: %s", out)
		}
		return nil
	})

	finish = r.session()
	r.apply("", "--leave --yes --wait 100ms", 75, "keep the agent running")
	finish("new@alias.test")
	r.apply("", "--leave --yes", 0, "original tables again")
	r.agent.End(syscall.SIGTERM)
	for _, recipient := range []string{"new@alias.test", "sales@local.test", "other@relay.test"} {
		r.wantRcpt("a@sender.test", recipient, "250")
	}
	stop()

	if after := r.files(); after != before {
		t.Errorf("the configuration is\n%s\nit was\n%s", after, before)
	}
	wantAll(t, r.read(r.path("virtual")), "# ticket 1\ninfo@", "# ticket 2\nnew@")
	wantAll(t, r.read(r.path("recipients")), "# only a note\nbox@")
	wantAll(t, r.read(r.path("clients")), "# ticket 3\n198.51.100.7")
	wantAll(t, r.read(r.path("aliases")), "# the operators\nops:", "sales:")
	if left, _ := filepath.Glob(mirrors + "/*"); len(left) > 0 {
		t.Errorf("mirrors are left: %q", left)
	}
	r.quiet("panic:", "fatal:", "throttling", "status=deferred", "status=bounced", "to approve this table")
}

// TestAdoptApply_Restores ensures that all files are restored if Postfix cannot use the raft tables, and that no mail is affected.
func TestAdoptApply_Restores(t *testing.T) {
	t.Parallel()
	r := newRelay(t, map[string]string{
		"virtual_alias_maps":   "lmdb:$config_directory/virtual",
		"body_checks":          "regexp:$config_directory/body",
		"local_recipient_maps": "",
	}, map[string]string{
		"lmdb:virtual": "info@alias.test box@relay.test\n",
		"regexp:body":  "/^lottery/ REJECT\n",
	})
	r.start()
	before := r.files()
	r.flow("info@alias.test")

	r.apply("", "--yes --mirror-dir "+r.Config(), 78, "cannot configure the agent", "was restored")
	if err := os.Remove(filepath.Join(r.agent.Path("run"), "handoff.sock")); err != nil {
		t.Fatal(err)
	}
	r.apply("", "--yes", 78, "cannot prepare Postfix", "was restored")

	if after := r.files(); after != before {
		t.Errorf("the configuration is\n%s\nit was\n%s", after, before)
	}
	if _, err := os.Stat(r.path("postraft.adopted")); err == nil {
		t.Error("postraft.adopted is left")
	}
	wantAll(t, r.agent.Must("", "status", "--json"), `"mirrors": []`)
}

// TestAdoptApply_NewRelay ensures that a relay is connected although its alias file differs, and that it gets the raft tables and
// mirrors that its main.cf already names.
func TestAdoptApply_NewRelay(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := newRelay(t, map[string]string{"alias_maps": "lmdb:$config_directory/aliases"},
		map[string]string{"lmdb:aliases": "postmaster: root\n"})
	r.settings["virtual_alias_maps"] = "proxy:raft:virtual"
	r.settings["proxy_read_maps"] = "$local_recipient_maps"
	r.settings["body_checks"] = "regexp:" + filepath.Join(r.agent.Dir, "data-mirrors", "body@etc")
	r.agent.Must("postmaster: other@relay.test\n", "table", "import", "aliases", "-", "--type", "aliases")
	r.agent.Must("/^lottery/ REJECT\n", "table", "import", "body", "-", "--type", "regexp")
	r.configure()
	r.apply("", "--yes", 65, "needs the raft table virtual")

	r.agent.Must("info@alias.test box@relay.test\n", "table", "import", "virtual", "-")
	r.apply("", "--yes", 0, "differs from the raft table aliases", "Postfix is not running")
	r.Start()
	r.apply("", "--json", 0, `"changed": false`, `"verified": true`)
	r.wantRcpt("a@sender.test", "info@alias.test", "250")
	if reply, _ := r.send("info@alias.test", "lottery"); !strings.HasPrefix(reply, "550") {
		t.Errorf("the mirrored body check: %q", reply)
	}
	wantAll(t, r.files(), "alias_maps = lmdb:$config_directory/aliases")
}

// TestAdoptApply_TypeIsGone ensures that a site whose database type was removed is migrated from the source text, and back to
// another type.
func TestAdoptApply_TypeIsGone(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	kit.NeedPostfix(t)
	if !kit.IsPostfixPlugin(t, "lmdb") {
		t.Skip("lmdb is not a plugin of this Postfix")
	}
	r := newRelay(t, map[string]string{
		"relay_recipient_maps": "lmdb:$config_directory/recipients",
		"alias_maps":           "lmdb:$config_directory/aliases",
	}, map[string]string{
		"lmdb:recipients": "Box@relay.test x\n",
		"lmdb:aliases":    "ops: box@relay.test,root\n",
	})
	r.settings["meta_directory"] = r.Config()
	r.configure()

	r.apply("", "--yes", 0, "this Postfix has no type lmdb", "all answers are equal")
	wantAll(t, r.files(), "relay_recipient_maps = proxy:raft:recipients", "aliases:aliases=hash:")
	r.apply("", "--leave --yes", 0, "no longer has its type lmdb")
	wantAll(t, r.files(), "relay_recipient_maps = hash:"+r.path("recipients"), "alias_maps = hash:"+r.path("aliases"))
	r.shell("postmap -c "+r.Config()+" -q box@relay.test hash:"+r.path("recipients"),
		"postalias -c "+r.Config()+" -q ops hash:"+r.path("aliases"))
}

// applyAndKill starts adopt --apply, and kills it when it announces its stage with this number, counted from 1.
func (r *relay) applyAndKill(stage int, flags ...string) {
	r.t.Helper()
	args := append([]string{"adopt", "--apply", "--yes", "--config-dir", r.Config(), "--run-dir", r.agent.Path("run")}, flags...)
	cmd := exec.CommandContext(r.t.Context(), kit.Program(r.t, "postraft"), args...)
	cmd.Stderr = r.t.Output()
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		r.t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		r.t.Fatal(err)
	}
	defer cmd.Wait()
	defer cmd.Process.Kill()
	for lines := bufio.NewScanner(stdout); lines.Scan(); {
		if strings.HasPrefix(lines.Text(), "Next: ") {
			stage--
		}
		if stage == 0 {
			return
		}
	}
	r.t.Fatal("the migration has fewer stages")
}

// TestAdoptApply_Killed ensures that mail flows after a migration was killed in any stage, and that the same command finishes it.
func TestAdoptApply_Killed(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := newRelay(t, map[string]string{
		"virtual_alias_maps": "proxy:lmdb:$config_directory/virtual",
		"header_checks":      "regexp:$config_directory/headers",
	}, map[string]string{
		"lmdb:virtual":   "info@alias.test box@relay.test\n",
		"regexp:headers": "/^Subject: spam/ REJECT\n",
	})
	r.master.SMTPOpts = " -o smtpd_sender_restrictions=check_sender_access,lmdb:$config_directory/virtual"
	r.start()
	before := r.files()
	r.flow("info@alias.test")

	name := "--name=lmdb:" + r.path("virtual") + "=renamed"
	for _, stage := range []int{1, 2, 3, 4, 5} {
		r.applyAndKill(stage, name)
		r.apply("", "--yes "+name, 0)
		wantAll(t, r.files(), "virtual_alias_maps = proxy:raft:renamed", "check_sender_access,proxy:raft:renamed", "headers=regexp:")
		r.applyAndKill(stage, "--leave")
		r.apply("", "--yes --leave", 0)
		if after := r.files(); after != before {
			t.Fatalf("killed in stage %d: the configuration is\n%s\nit was\n%s", stage, after, before)
		}
	}
	r.quiet("panic:", "fatal:", "throttling", "status=deferred", "to approve this table")
}

// TestAdoptApply_Source ensures that the agent gets the source of an SQL table and its alias, and that the way back leaves no password.
func TestAdoptApply_Source(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	server := newSQLServer(t, needSQL(t))
	server.run("CREATE TABLE t (k text PRIMARY KEY, v text); INSERT INTO t VALUES ('box@relay.test', 'x')")
	r := newRelay(t, map[string]string{"relay_recipient_maps": "proxy:pgsql:$config_directory/people"}, map[string]string{
		"pgsql:people": "hosts = unix:" + server.dir + "\nuser = mail\ndbname = postgres\nquery = SELECT v FROM t WHERE k = '%s'\n",
	})
	r.start()
	r.flow("box@relay.test")

	r.apply("", "--yes --alias", 0)
	wantAll(t, r.read(r.adoptFile()), "source =\n    people=pgsql:", "alias =\n    pgsql:")
	server.run("INSERT INTO t VALUES ('new@relay.test', 'x')")
	r.agent.Must("", "source", "sync", "people")
	r.wantRcpt("a@sender.test", "new@relay.test", "250")
	r.apply("", "--yes --alias", 0, "nothing to change")

	r.remove(r.adoptFile())
	r.agent.Signal(syscall.SIGHUP)
	r.followWarning("lost the alias")
	wantAll(t, r.read(r.adoptFile()), "source =\n    people=pgsql:", "alias =\n    pgsql:")

	// The way back must not switch to a login that no longer works.
	working := r.read(r.path("people"))
	migrated := r.files()
	r.write(r.path("people"), strings.Replace(working, "user = mail", "user = retired", 1))
	r.apply("", "--yes --leave", 78, "does not work in place of the raft table people", "--force")
	if r.files() != migrated {
		t.Error("a way back that was refused has changed the configuration")
	}
	r.write(r.path("people"), working)

	r.apply("", "--yes --leave", 0)
	if left, _ := filepath.Glob(r.path("people.*")); len(left) > 0 || strings.Contains(r.files(), "people=") {
		t.Errorf("the copies %q are left, or the source in:\n%s", left, r.files())
	}
	if sources := r.agent.Must("", "source", "list"); strings.Contains(sources, "people") {
		t.Errorf("the cluster misses the source:\n%s", sources)
	}
}

// TestAdoptApply_NoMirrors ensures that a table gets no mirror that would be unsafe or that the agent cannot have, and that check
// gives advice about a slow table without failing.
func TestAdoptApply_NoMirrors(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := newRelay(t, map[string]string{
		"alias_maps":    "lmdb:$config_directory/aliases",
		"header_checks": "pcre:$config_directory/headers",
		"body_checks":   "pcre:$config_directory/body",
	}, map[string]string{
		"lmdb:aliases": "list: \"|/usr/bin/list post\"\n",
		"pcre:headers": strings.Repeat("/^Subject: spam/ REJECT\n", 1000),
		"pcre:body":    "/^lottery/ REJECT\n",
	})
	r.apply("", "", 64, "it delivers to commands", "proxy:raft: in header_checks, because about 30 lookups")
	r.apply("", "--only lmdb:"+r.path("aliases"), 64, "raft:aliases and its mirror")

	r.agent.End(syscall.SIGTERM)
	r.agent.Args = append(r.agent.Args, "--mirror", "")
	r.agent.Start()
	r.agent.AwaitReady(1)
	r.apply("", "--yes --only body_checks", 0, "a mirror would be faster in body_checks, but the agent's command line")
	testkit.Eventually(t, "the advice of check", func() error {
		if out, status := r.agent.Command("", "check", "body"); status != 0 || !strings.Contains(out, "much faster with a mirror") {
			return fmt.Errorf("exit status %d: %s", status, out)
		}
		return nil
	})
}
