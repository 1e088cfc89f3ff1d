package postfix

import (
	"fmt"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// awaitRcpt waits until the reply for a recipient begins with a code.
func (r *relay) awaitRcpt(recipient, code string) {
	r.t.Helper()
	testkit.Within(r.t, testkit.LongPatience, code+" for "+recipient, func() error {
		reply, err := r.Rcpt("a@sender.test", recipient)
		if err != nil || !strings.HasPrefix(reply, code) {
			return fmt.Errorf("the reply is %q, %v", reply, err)
		}
		return nil
	})
}

// TestAdopt_MergesEdits ensures that a recipient is never rejected after postmap has added it, that the history shows the edit, and that a
// text without postmap only defers it.
func TestAdopt_MergesEdits(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := newAliasRelay(t)
	r.start()
	r.mustAdopt(adoptRun{flags: "--yes", wantOutput: "later edits of " + r.File("virtual") + " will reach all relays"})
	r.Agent.Must("", "put", "virtual", "team@alias.test", "box@relay.test")

	r.write(r.File("virtual"), infoAlias+workshopAlias)
	r.awaitStatus("nobody has run postmap on")
	r.wantRcpt("a@sender.test", "workshop@alias.test", "451")

	r.postmapVirtual()
	if reply, err := r.Rcpt("a@sender.test", "workshop@alias.test"); err != nil || strings.HasPrefix(reply, "5") {
		t.Errorf("right after postmap, the reply is %q, %v", reply, err)
	}
	r.awaitRcpt("workshop@alias.test", "250")
	r.wantRcpt("a@sender.test", "team@alias.test", "250")
	r.awaitRcpt("nobody@alias.test", "550")
	r.wantNoRepair()

	screen := clitest.NewCLI(t, r.Agent.Path("run")).RunOnTerminal("", "history", "virtual", "--limit", "1").Out
	wantAll(t, screen, "on n1", "added workshop@alias.test")
	wantAll(t, r.Agent.Must("", "history", "virtual", "--limit", "1"), "n1 (edit of "+r.File("virtual")+")")
	r.Agent.Must("", "undo", "virtual", "workshop@alias.test")
	r.awaitRcpt("workshop@alias.test", "550")

	// A mistake is merged, and reported. The undone line is no edit, and so stays undone.
	r.write(r.File("virtual"), infoAlias+workshopAlias+"sales@alias.test typo@alias.test\n")
	r.postmapVirtual()
	r.awaitCommand("check", 1, "typo@alias.test")
	r.awaitRcpt("workshop@alias.test", "550")
}

// TestAdopt_EditsCopiedWithRsync ensures that a site which edits on one relay and copies the files to the other answers as a relay with plain
// Postfix does.
func TestAdopt_EditsCopiedWithRsync(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	plain := newAliasRelay(t)
	plain.start()
	relays := newMigratedAliasRelays(t)
	editor := relays[0]

	const payroll = "payroll@alias.test "
	for round, text := range []string{
		infoAlias + workshopAlias + payroll + "former@relay.test\n",
		infoAlias + payroll + "ann@relay.test\n",
		infoAlias + workshopAlias + payroll + "former@relay.test\n",
	} {
		editor.write(editor.File("virtual"), text)
		editor.postmapVirtual()
		for _, r := range []*relay{plain, relays[1]} {
			r.shell("rsync -a " + editor.File("virtual") + " " + editor.File("virtual.lmdb") + " " + r.Config())
		}
		plain.replaceFrontEnds()

		for _, recipient := range []string{"info@alias.test", "workshop@alias.test", "payroll@alias.test", "nobody@alias.test"} {
			reply, err := plain.Rcpt("a@sender.test", recipient)
			if err != nil {
				t.Fatal(err)
			}
			for _, r := range relays {
				r.awaitRcpt(recipient, reply[:3])
			}
		}
		_, mailbox, _ := strings.Cut(strings.TrimSpace(text), payroll)
		for _, r := range append(relays, plain) {
			r.mustSend("payroll@alias.test")
			r.awaitDeliveries("payroll@alias.test", mailbox, 1+round/2)
		}
	}
	for _, r := range relays {
		r.wantNoRepair()
	}
}

// newMigratedAliasRelays returns two running relays of one cluster, which have migrated their table "virtual".
func newMigratedAliasRelays(t *testing.T) []*relay {
	settings := map[string]string{"virtual_alias_maps": "lmdb:$config_directory/virtual"}
	var relays []*relay
	for _, agent := range kit.NewCluster(t, kit.ClusterConfig{Size: 2, Program: kit.Program(t, "postraft")}) {
		relays = append(relays, newRelayBeside(t, agent, settings, map[string]string{"lmdb:virtual": infoAlias}))
	}
	for _, r := range relays {
		r.Agent.AwaitReady(len(relays))
		r.start()
		r.mustAdopt(adoptRun{flags: "--yes"})
	}
	return relays
}

// awaitDeliveries waits until the mail log has so many deliveries of mail for an alias to a mailbox.
func (r *relay) awaitDeliveries(alias, mailbox string, want int) {
	r.t.Helper()
	testkit.Eventually(r.t, "mail for "+alias+" to reach "+mailbox, func() error {
		if got := strings.Count(r.Log(), "to=<"+mailbox+">, orig_to=<"+alias+">"); got != want {
			return fmt.Errorf("the log has %d deliveries, want %d", got, want)
		}
		return nil
	})
}

// TestAdopt_MailRightAfterPostalias ensures that mail for a new local alias does not bounce if sendmail(1) follows postalias at once.
func TestAdopt_MailRightAfterPostalias(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	settings := map[string]string{"alias_maps": "lmdb:$config_directory/aliases", "local_transport": "local"}
	r := newRelay(t, settings, map[string]string{"lmdb:aliases": "ops: box@relay.test\n"})
	r.start()
	r.mustAdopt(adoptRun{flags: "--yes --only alias_maps"})

	r.write(r.File("aliases"), r.Read("aliases")+"reports: box@relay.test\n")
	r.shell("postalias -c "+r.Config()+" lmdb:"+r.File("aliases"), "echo Subject: report | sendmail -C "+r.Config()+" reports@local.test")
	testkit.Eventually(t, "the delivery of the report", func() error {
		r.Control("flush") // A slow merge defers the message.
		if !strings.Contains(r.Log(), "to=<box@relay.test>, orig_to=<reports@local.test>") {
			return fmt.Errorf("the log is:\n%s", r.Log())
		}
		return nil
	})
}
