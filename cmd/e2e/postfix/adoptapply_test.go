package postfix

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"postraft/cmd/internal/kit"
	"postraft/cmd/internal/kit/sqlkit"
	"postraft/dict/base/testkit"
)

// A relay is a postfix with a running agent, the agent's configuration file, and a sink for its mail.
type relay struct {
	*postfix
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
	r.Agent.AwaitReady(1)
	return r
}

// newRelayBeside is newRelay for a given agent. It starts that agent, but does not wait for it.
func newRelayBeside(t *testing.T, agent *kit.Agent, settings, files map[string]string) *relay {
	t.Helper()
	r := &relay{sink: newSink(t)}
	r.postfix = newPostfix(t, agent.Path("run"), r.sink.port)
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
		r.write(r.File(name), text)
		switch {
		case name == "aliases":
			r.shell("postalias -c " + r.Config() + " " + typ + ":" + r.File(name))
		case typ == "lmdb" || typ == "hash":
			r.shell("postmap -c " + r.Config() + " " + typ + ":" + r.File(name))
		}
	}

	r.agentFile = filepath.Join(r.Dir, "postraft.cf")
	r.write(r.agentFile, agentSettings)
	agent.Args = append(agent.Args, "--config", r.agentFile)
	r.Attach(agent)
	agent.Start()
	return r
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
	return kit.ReadText(r.t, path)
}

// files returns the text of all configuration files.
func (r *relay) files() string {
	added, _ := os.ReadFile(r.adoptFile()) // It exists only while the migration has settings for the agent.
	return r.Read("main.cf") + r.Read("master.cf") + r.read(r.agentFile) + string(added)
}

func (r *relay) adoptFile() string {
	return filepath.Join(r.Dir, "postraft-adopt.cf")
}

// apply runs adopt --apply, and fails the test unless it exits with the given status and prints all the wanted texts.
func (r *relay) apply(stdin, flags string, wantStatus int, want ...string) {
	r.t.Helper()
	out, status := r.Agent.Command(stdin, r.ApplyArgs(strings.Fields(flags)...)...)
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
			if reply, err := r.Send(recipient, "flow"); err != nil || !strings.HasPrefix(reply, "250") {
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
	client, err := kit.DialSMTP(r.SMTP)
	kit.Must(r.t, err)
	r.t.Cleanup(client.Close)
	if reply, err := client.Transaction("EHLO localhost", "MAIL FROM:<a@sender.test>"); !strings.HasPrefix(reply, "250") {
		r.t.Fatalf("the start of a session: %q, %v", reply, err)
	}
	return func(recipient string) {
		r.t.Helper()
		defer client.Close()
		if reply, err := client.Command("RCPT TO:<" + recipient + ">"); !strings.HasPrefix(reply, "250") {
			r.t.Errorf("RCPT TO:<%s> in a session from before the switch: %q, %v", recipient, reply, err)
		}
		client.Command("QUIT")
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
	if r.files() != before || r.Agent.Must("", "table", "list", "--json") != "[]\n" {
		t.Fatal("something was changed without consent")
	}

	finish := r.session()
	r.apply("yes\n", "--wait 100ms", 0, "remain approved", "will reach all relays")
	finish("other@relay.test")
	r.apply("", "--yes", 0, "An earlier run has not finished")
	mirrors := filepath.Join(r.Agent.Dir, "data-mirrors")
	migrated := r.files()
	wantAll(t, migrated, "virtual_alias_maps = proxy:raft:virtual", "relay_recipient_maps = proxy:raft:recipients",
		"alias_maps = proxy:raft:aliases", "-o alias_maps=lmdb:"+mirrors, ".stamp},regexp:"+mirrors, ".stamp,cidr:"+mirrors, agentSettings+"# Written")
	if strings.Contains(migrated, "proxy_read_maps") {
		t.Errorf("an approval is left:\n%s", migrated)
	}
	r.apply("", "", 0, "nothing to change")
	wantAll(t, r.Agent.Must("", "adopt", "--config-dir", r.Config()), "There is nothing to change")
	wantAll(t, r.Agent.Must("", "adopt", "--leave", "--config-dir", r.Config()), "alias_maps = lmdb:$config_directory/aliases")
	if r.files() != migrated {
		t.Error("a repetition has changed the configuration")
	}

	if reply, _ := r.Send("info@alias.test", "lottery"); !strings.HasPrefix(reply, "550") {
		t.Errorf("the mirrored body check: %q", reply)
	}
	r.Agent.Must("", "put", "virtual", "new@alias.test", "box@relay.test", "--note", "ticket 2")
	r.Agent.Must("", "put", "recipients", "box@relay.test", "x", "--note", "only a note")
	r.Agent.Must("", "put", "clients", "198.51.100.7", "reject", "--note", "ticket 3")
	r.Agent.Must("", "put", "aliases", "sales", "box@relay.test")
	r.wantRcpt("a@sender.test", "new@alias.test", "250")
	r.write(r.File("aliases"), r.Read("aliases")+"forgotten: box@relay.test\n")
	testkit.Eventually(t, "the warning about the alias file", func() error {
		if out, _ := r.Agent.Command("", "status"); !strings.Contains(out, "postalias") {
			return fmt.Errorf("status says: %s", out)
		}
		return nil
	})

	finish = r.session()
	r.apply("", "--leave --yes --wait 100ms", 75, "keep the agent running")
	finish("new@alias.test")
	r.apply("", "--leave --yes", 0, "original tables again")
	r.Agent.End(syscall.SIGTERM)
	for _, recipient := range []string{"new@alias.test", "sales@local.test", "other@relay.test"} {
		r.wantRcpt("a@sender.test", recipient, "250")
	}
	stop()

	if after := r.files(); after != before {
		t.Errorf("the configuration is\n%s\nit was\n%s", after, before)
	}
	wantAll(t, r.Read("virtual"), "# ticket 1\ninfo@", "# ticket 2\nnew@")
	wantAll(t, r.Read("recipients"), "# only a note\nbox@")
	wantAll(t, r.Read("clients"), "# ticket 3\n198.51.100.7")
	wantAll(t, r.Read("aliases"), "# the operators\nops:", "sales:")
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
	if err := os.Remove(filepath.Join(r.Agent.Path("run"), "handoff.sock")); err != nil {
		t.Fatal(err)
	}
	r.apply("", "--yes", 78, "cannot prepare Postfix", "was restored")

	if after := r.files(); after != before {
		t.Errorf("the configuration is\n%s\nit was\n%s", after, before)
	}
	if _, err := os.Stat(r.File("postraft.adopted")); err == nil {
		t.Error("postraft.adopted is left")
	}
	wantAll(t, r.Agent.Must("", "status", "--json"), `"mirrors": []`)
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
	r.settings["body_checks"] = "regexp:" + filepath.Join(r.Agent.Dir, "data-mirrors", "body@etc")
	r.Agent.Must("postmaster: other@relay.test\n", "table", "import", "aliases", "-", "--type", "aliases")
	r.Agent.Must("/^lottery/ REJECT\n", "table", "import", "body", "-", "--type", "regexp")
	r.configure()
	r.apply("", "--yes", 65, "needs the raft table virtual")

	r.Agent.Must("info@alias.test box@relay.test\n", "table", "import", "virtual", "-")
	r.apply("", "--yes", 0, "differs from the raft table aliases", "Postfix is not running")
	r.Start()
	r.apply("", "--json", 0, `"changed": false`, `"verified": true`)
	r.wantRcpt("a@sender.test", "info@alias.test", "250")
	if reply, _ := r.Send("info@alias.test", "lottery"); !strings.HasPrefix(reply, "550") {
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
	wantAll(t, r.files(), "relay_recipient_maps = hash:"+r.File("recipients"), "alias_maps = hash:"+r.File("aliases"))
	r.shell("postmap -c "+r.Config()+" -q box@relay.test hash:"+r.File("recipients"),
		"postalias -c "+r.Config()+" -q ops hash:"+r.File("aliases"))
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

	name := "--name=lmdb:" + r.File("virtual") + "=renamed"
	for _, stage := range []int{1, 2, 3, 4, 5} {
		if !r.KillAdopt(stage, name) {
			t.Fatal("the migration has fewer stages")
		}
		r.apply("", "--yes "+name, 0)
		wantAll(t, r.files(), "virtual_alias_maps = proxy:raft:renamed", "check_sender_access,proxy:raft:renamed", "headers=regexp:")
		if !r.KillAdopt(stage, "--leave") {
			t.Fatal("the migration has fewer stages")
		}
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
	needSQL(t)
	server := sqlkit.StartPostgreSQL(t)
	server.Exec("CREATE TABLE t (k text PRIMARY KEY, v text); INSERT INTO t VALUES ('box@relay.test', 'x')")
	r := newRelay(t, map[string]string{"relay_recipient_maps": "proxy:pgsql:$config_directory/people"}, map[string]string{
		"pgsql:people": pgsqlTableFile(server),
	})
	r.start()
	r.flow("box@relay.test")

	r.apply("", "--yes --alias", 0)
	wantAll(t, r.read(r.adoptFile()), "source =\n    people=pgsql:", "alias =\n    pgsql:")
	server.Exec("INSERT INTO t VALUES ('new@relay.test', 'x')")
	r.Agent.Must("", "source", "sync", "people")
	r.wantRcpt("a@sender.test", "new@relay.test", "250")
	r.apply("", "--yes --alias", 0, "nothing to change")

	r.remove(r.adoptFile())
	r.Agent.Signal(syscall.SIGHUP)
	r.followWarning("lost the alias")
	wantAll(t, r.read(r.adoptFile()), "source =\n    people=pgsql:", "alias =\n    pgsql:")

	// The way back must not switch to a login that no longer works.
	working := r.Read("people")
	migrated := r.files()
	r.write(r.File("people"), strings.Replace(working, "user = mail", "user = retired", 1))
	r.apply("", "--yes --leave", 78, "does not work in place of the raft table people", "--force")
	if r.files() != migrated {
		t.Error("a way back that was refused has changed the configuration")
	}
	r.write(r.File("people"), working)

	r.apply("", "--yes --leave", 0)
	if left, _ := filepath.Glob(r.File("people.*")); len(left) > 0 || strings.Contains(r.files(), "people=") {
		t.Errorf("the copies %q are left, or the source in:\n%s", left, r.files())
	}
	if sources := r.Agent.Must("", "source", "list"); strings.Contains(sources, "people") {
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
	r.apply("", "--only lmdb:"+r.File("aliases"), 64, "raft:aliases and its mirror")

	r.Agent.End(syscall.SIGTERM)
	r.Agent.Args = append(r.Agent.Args, "--mirror", "")
	r.Agent.Start()
	r.Agent.AwaitReady(1)
	r.apply("", "--yes --only body_checks", 0, "a mirror would be faster in body_checks, but the agent's command line")
	testkit.Eventually(t, "the advice of check", func() error {
		if out, status := r.Agent.Command("", "check", "body"); status != 0 || !strings.Contains(out, "much faster with a mirror") {
			return fmt.Errorf("exit status %d: %s", status, out)
		}
		return nil
	})
}
