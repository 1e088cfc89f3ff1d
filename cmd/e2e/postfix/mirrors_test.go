package postfix

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// newMailboxRelay returns a relay with each kind of table that needs a mirror. It has not been started.
func newMailboxRelay(t *testing.T) *relay {
	t.Helper()
	kit.NeedPostfix(t)
	nobody := kit.LookupAccount(t, "nobody")
	r := newRelay(t, map[string]string{
		"virtual_mailbox_domains":        "box.test",
		"recipient_delimiter":            "+-",
		"virtual_mailbox_maps":           "lmdb:$config_directory/boxes",
		"virtual_uid_maps":               fmt.Sprint("static:", nobody.UID),
		"virtual_gid_maps":               fmt.Sprint("static:", nobody.GID),
		"virtual_delivery_status_filter": "regexp:$config_directory/statuses",
		"alias_maps":                     "lmdb:$config_directory/aliases",
		"local_recipient_maps":           "proxy:unix:passwd.byname $alias_maps",
		"local_transport":                "local",
		"mydestination":                  "texthash:$config_directory/own",
		"myorigin":                       "local.test",
		"relay_domains":                  "lmdb:$config_directory/domains",
		"mynetworks":                     "cidr:$config_directory/networks",
		"body_checks":                    "regexp:$config_directory/body",
		"smtpd_relay_restrictions":       "permit_mynetworks, reject_unauth_destination",
	}, map[string]string{
		"lmdb:boxes":      "ann@box.test ann/\n",
		"lmdb:aliases":    "team: departed, forwarder, team@relay.test\nforwarder: forwarder\n",
		"lmdb:domains":    "relay.test OK\n",
		"cidr:networks":   "192.0.2.0/24 OK\n",
		"regexp:statuses": "/^2/ 2.0.0 filed by the site\n",
		"texthash:own":    "local.test OK\n",
		"regexp:body":     "/^lottery/ REJECT\n",
	})
	base := filepath.Join(r.Dir, "mail")
	if err := os.Mkdir(base, 0o755); err != nil {
		t.Fatal(err)
	}
	nobody.Own(t, base)
	r.settings["virtual_mailbox_base"] = base
	return r
}

func (r *relay) mirrorDir() string {
	return filepath.Join(r.Agent.Dir, "data-mirrors")
}

// wantDelivery waits until a line of the mail log has the given status for a recipient.
func (r *relay) wantDelivery(recipient, status string) {
	r.t.Helper()
	r.AwaitLog("to=<"+recipient+">", "status="+status)
}

func (r *relay) mustSend(recipient string) {
	r.t.Helper()
	if reply, err := r.Send(recipient, "hello"); !strings.HasPrefix(reply, "250") {
		r.t.Fatalf("a message for %s: %q, %v", recipient, reply, err)
	}
}

// TestMirrors_Migration ensures that the mirrors of a migrated relay keep the guarantees.
func TestMirrors_Migration(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := newMailboxRelay(t)
	r.start()
	r.apply("", "--yes", 0)
	r.checkMirrorGuarantees()
	r.checkUnknownMailbox()
}

// checkUnknownMailbox sends mail to aliases whose mailboxes do not exist. It bounces while the table is current, and waits on standby
// and while the table is stale.
func (r *relay) checkUnknownMailbox() {
	r.Agent.Must("", "put", "aliases", "typo", "ann.x@box.test")
	r.Agent.Must("", "put", "aliases", "unsynced", "newer@box.test")
	r.Agent.Must("", "put", "aliases", "early", "new@box.test", "--wait-all")
	r.mustSend("typo@local.test")
	r.wantDelivery("ann.x@box.test", "bounced (unknown user")

	r.Agent.End(syscall.SIGTERM)
	r.mustSend("early@local.test")
	r.wantDelivery("new@box.test", "deferred (unknown user")

	r.Agent.Args = append(r.Agent.Args, "--watch-file", "boxes="+r.File("missing"))
	r.Agent.Start()
	r.AwaitLog("the agent is back")
	r.mustSend("unsynced@local.test")
	r.wantDelivery("newer@box.test", "deferred (unknown user")
}

func (r *relay) checkMirrorGuarantees() {
	r.checkLagDefers()

	// Members who have left must bounce, or local(8) would not forward to the others.
	r.mustSend("team@local.test")
	r.wantDelivery("team@relay.test", "sent")

	r.checkStandaloneSMTP()
	r.checkNoReloadNeeded()
}

// checkLagDefers adds recipients while the agent cannot write its mirrors.
func (r *relay) checkLagDefers() {
	r.shell("chmod 555 " + r.mirrorDir())
	r.Agent.Must("", "put", "domains", "new.test", "OK")
	r.Agent.Must("", "put", "aliases", "sales", "sales@relay.test")
	r.Agent.Must("", "put", "aliases", "dev-team", "dev@relay.test")
	out, status := r.Agent.Command("", "put", "boxes", "bob@box.test", "bob/", "--force", "--wait-all", "--timeout", "2s")
	if status != 75 || !strings.Contains(out, "mirror not written") {
		r.t.Errorf("--wait-all exits %d: %s", status, out)
	}
	r.wantRcpt("a@sender.test", "a@new.test", "250")
	r.wantRcpt("a@sender.test", "none@box.test", "550")
	r.wantRcpt("a@sender.test", "none@local.test", "550")
	for _, recipient := range []string{"bob@box.test", "Bob-news@box.test", "Sales@local.test", "Dev-Team@local.test"} {
		r.mustSend(recipient)
		r.wantDelivery(recipient, "deferred (unknown user")
	}

	r.shell("chmod 755 " + r.mirrorDir())
	r.wantDelivery("bob@box.test", "sent (filed by the site)")
	r.wantDelivery("sales@relay.test", "sent")
	r.wantDelivery("dev@relay.test", "sent")
	r.quiet("status=bounced", "fatal:", "unsupported dictionary type")
}

// checkStandaloneSMTP runs smtpd(8) as "sendmail -bs" does for an ordinary user. sendmail(1) itself would refuse this instance.
func (r *relay) checkStandaloneSMTP() {
	nobody := kit.LookupAccount(r.t, "nobody")
	ctx, cancel := context.WithTimeout(r.t.Context(), time.Minute)
	defer cancel()
	sendmail := exec.CommandContext(ctx, filepath.Join(r.Dir, "sbin", "smtpd"), "-S")
	sendmail.Env = []string{"MAIL_CONFIG=" + r.Config()}
	sendmail.SysProcAttr = nobody.ProcessAttributes()
	sendmail.Stdin = strings.NewReader("HELO app\r\nQUIT\r\n")
	if out, err := sendmail.CombinedOutput(); !strings.Contains(string(out), "250 ") {
		r.t.Errorf("sendmail -bs: %q, %v", out, err)
	}
}

// checkNoReloadNeeded changes pattern tables that running processes have read. Nothing reloads this Postfix.
func (r *relay) checkNoReloadNeeded() {
	r.wantRcpt("a@sender.test", "a@far.test", "554")
	out := r.Agent.Must("", "put", "networks", "127.0.0.1", "OK", "--wait-all")
	r.wantRcpt("a@sender.test", "a@far.test", "250")

	out += r.Agent.Must("/^prize/ REJECT\n", "table", "import", "body", "-", "--force", "--wait-all")
	if reply, _ := r.Send("ann@box.test", "prize"); !strings.HasPrefix(reply, "550") {
		r.t.Errorf("the new body check: %q", reply)
	}
	if out += r.Agent.Must("", "status"); strings.Contains(out, "reload") {
		r.t.Errorf("a reload is asked for:\n%s", out)
	}
}

// TestMirrors_Upgrade ensures that check suggests, and adopt makes, the upgrade of a relay that version 1.2.0 has migrated, that
// both follow a later edit of main.cf, and that the way back still finds the originals.
func TestMirrors_Upgrade(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := newMailboxRelay(t)
	r.settings["header_checks"] = "static:DUNNO" // The stamp for body_checks then stands in nested_header_checks.
	r.configure()
	original := r.Read("main.cf")
	r.migrateAsVersion120()
	r.wantCheck("virtual_mailbox_maps has the mirror", "local_recipient_maps has the mirror", "relay_domains has the mirror",
		"sendmail -bs fails", "body_checks needs a reload", "adopt --apply --repair")

	stop := r.flow("ann@box.test")
	r.apply("", "--yes", 0)
	stop()
	r.quiet("status=deferred")
	upgraded := r.files()
	r.apply("", "--yes --no-mirrors", 0)
	if again := r.files(); again != upgraded {
		t.Errorf("a second run has changed\n%s\ninto\n%s", upgraded, again)
	}
	if out, _ := r.Agent.Command("", "check"); strings.Contains(out, "adopt") || strings.Contains(out, ".stamp") {
		t.Errorf("check after the upgrade:\n%s", out)
	}
	r.checkMirrorGuarantees()
	r.Agent.Must("", "put", "aliases", "dangling", "gone@box.test", "--wait-all")
	route, _ := r.Agent.Command("", "route", "dangling@local.test")
	wantAll(t, route, "then bounces")

	addList := strings.NewReplacer("alias_maps = ", "alias_maps = inline:{list=list@relay.test}, ")
	r.write(r.File("main.cf"), addList.Replace(r.Read("main.cf")))
	r.wantCheck("local/unix/alias_maps in master.cf lacks")
	r.apply("", "--yes --repair", 0)
	r.mustSend("list@local.test")
	r.wantDelivery("list@relay.test", "sent")

	r.apply("", "--yes --leave", 0)
	if got := r.Read("main.cf"); got != addList.Replace(original) {
		t.Errorf("main.cf after the way back:\n%s", got)
	}
	left, _ := filepath.Glob(r.mirrorDir() + "/*")
	if len(left) > 0 || strings.Contains(r.files(), r.mirrorDir()) {
		t.Errorf("mirrors are left: %q\n%s", left, r.files())
	}
}

// migrateAsVersion120 starts the relay with the configuration and the record that version 1.2.0 wrote.
func (r *relay) migrateAsVersion120() {
	r.shell("mkdir "+r.mirrorDir(), "chown --reference "+r.Agent.Path("run")+"/admin.sock "+r.mirrorDir())
	record := "mynetworks cidr:$config_directory/networks=networks\n"
	r.settings["mynetworks"] = "proxy:raft:networks"
	r.Agent.Must("", "table", "import", "networks", r.File("networks"), "--type", "cidr")

	settings := agentSettings + "mirror =\n"
	for _, m := range []struct{ param, table, raftType, prefix string }{
		{param: "virtual_mailbox_maps", table: "boxes", raftType: "hash"},
		{param: "alias_maps", table: "aliases", raftType: "aliases", prefix: "aliases:"},
		{param: "relay_domains", table: "domains", raftType: "hash"},
		{param: "body_checks", table: "body", raftType: "regexp"},
	} {
		r.Agent.Must("", "table", "import", m.table, r.File(m.table), "--type", m.raftType)
		original := r.settings[m.param]
		mirror := strings.Replace(original, "$config_directory", r.mirrorDir(), 1) + "@etc"
		r.settings[m.param] = mirror
		record += fmt.Sprintf("mirror %s=%s\n%s %s=%[2]s\n", mirror, m.table, m.param, original)
		settings += fmt.Sprintf("    %s%s=%s\n", m.prefix, m.table, mirror)
	}
	r.write(r.File("postraft.adopted"), record)
	r.write(r.agentFile, settings)
	r.Agent.End(syscall.SIGTERM)
	r.Agent.Start()
	r.Agent.AwaitReady(1)
	r.Agent.Must("", "put", "domains", "old.test", "OK", "--wait-all", "--timeout", "1m")
	r.master.Stock = false
	r.start()
}

// wantCheck waits until check prints all the texts.
func (r *relay) wantCheck(texts ...string) {
	r.t.Helper()
	testkit.Eventually(r.t, "the findings of check", func() error {
		out, _ := r.Agent.Command("", "check")
		for _, text := range texts {
			if !strings.Contains(out, text) {
				return fmt.Errorf("no %q in:\n%s", text, out)
			}
		}
		return nil
	})
}
