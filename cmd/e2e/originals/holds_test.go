package originals

// These cases of TestScripts have each reason for which a version is held, and each way in which a hold ends. TestHeldVersion_BouncesNothing
// has what a sender sees meanwhile.

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
)

func holdScripts() []script {
	return []script{
		{name: "unreadable for a while", run: editUnreadableFile},
		{name: "only root can read it", kind: "passwords", run: editAsRoot},
		{name: "only root can see it", kind: "hidden", run: editAsRoot},
		{name: "postmap instead of postalias", kind: "aliases", run: useWrongBuilder},
		{name: "an unsupported rule", kind: "pcre", run: addUnsupportedRule},
		{name: "rules in doubtful order", kind: "pcre", run: addCondition},
		{name: "no base", run: loseBase},
		{name: "other writers", run: letOthersWrite},
		{name: "a watched file on another relay", run: editBesideWatchedFile, needsRelays: true},
		{name: "the policy on problems", run: violatePolicy},
		{name: "a first alias to a command", kind: "aliases", run: addCommandAlias},
		{name: "a full disk", run: revertOnFullDisk, needsRelays: true},
		{name: "a detour", kind: "transport", run: addDetour},
		{name: "a large clean-up", run: cleanUp},
		{name: "a package's default", kind: "aliases", run: installDefaultFile},
		{name: "a broken postmap", run: breakDatabase},
		{name: "a backup on one relay", run: restoreOneRelay},
		{name: "a backup that was never copied", run: restoreUncopiedVersion},
	}
}

func editUnreadableFile(f, _ *files) {
	f.chmod(privateMode)
	f.edit(f.numbered(5))
	f.awaitWarning("is held")
	f.chmod(publicMode)
	f.awaitNoWarning()
	f.wantMerged(f.numbered(5))
}

// editAsRoot changes a value without changing the size of the file.
func editAsRoot(f, _ *files) {
	f.edit(f.text.with(f.key(1), f.value(9)))
	held := f.wantHeld(api.HeldUnreadable, f.numbered(4))
	wantKeys(f.t, held.Changed, f.key(1))
	if output, _ := f.relay.command(f.t, "merge", f.path); strings.Contains(output, f.value(9)) {
		f.t.Errorf("merge shows a private value:\n%s", output)
	}
	f.wantMerged(f.text, "--force")
	f.wantMerged(f.text)
	f.awaitNoWarning()
}

func wantKeys(t *testing.T, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("the report has the keys %q, want %q", got, want)
	}
}

func useWrongBuilder(f, _ *files) {
	f.run("", "postmap", f.name())
	f.wantHeld(api.HeldUnreadable, f.text)
	f.awaitWarning("is held", "newaliases")
	f.build()
	f.wantMerged(f.text)
	f.awaitNoWarning()
}

// addUnsupportedRule appends line 7.
func addUnsupportedRule(f, _ *files) {
	f.replaceText(f.format(f.text) + `/\p{Han}/ REJECT` + "\n")
	f.wantHeld(api.HeldUnreadable, f.text)
	f.awaitWarning("is held", "line 7")
}

// addCondition puts the rules of the file under an IF, while the table has got another rule, which may or may not belong there.
func addCondition(f, _ *files) {
	imported := filepath.Join(f.t.TempDir(), "rules")
	kit.WriteSettled(f.t, imported, f.format(f.numbered(5)))
	f.postraft("table", "import", f.table, imported, "--type", "pcre", "--force")

	f.replaceText("if /^host/\n" + f.format(f.text) + "endif\n")
	f.wantHeld(api.HeldUnordered, f.numbered(5))
	f.wantMerged(f.numbered(5).with("if", "/^host/"), "--force")
}

// loseBase needs a put, without which the agent would take the base from the raft table.
func loseBase(f, _ *files) {
	f.put(f.key(5), f.value(5))
	f.wantMerged(f.numbered(5))
	stored, err := filepath.Glob(f.relay.Agent.Path("data/adopted-" + f.table + "*"))
	kit.Must(f.t, err)
	for _, path := range stored {
		kit.Must(f.t, os.Remove(path))
	}

	f.edit(f.text.with(f.key(6), f.value(6)))
	f.wantHeld(api.HeldNoBase, f.numbered(5))
	f.wantMerged(f.numbered(6), "--force")
}

func letOthersWrite(f, _ *files) {
	f.chmod(0o666)
	f.edit(f.numbered(5))
	f.wantHeld(api.HeldOtherWriters, f.numbered(4))
	f.awaitWarning("is held", "other than root", f.key(5))
	f.chmod(publicMode)
	f.wantMerged(f.numbered(5))
}

func editBesideWatchedFile(first, second *files) {
	first.postraft(append(first.relay.ApplyArgs("--repair", "--watch", first.table), "--yes")...)
	first.relay.backdateMainCF()
	testkit.Eventually(second.t, "the second relay to know the owner", func() error {
		described, err := second.relay.admin.Configuration(second.t.Context())
		if len(described.Watchers[first.table]) == 0 {
			return fmt.Errorf("the watchers are %v, %v", described.Watchers, err)
		}
		return nil
	})

	second.edit(second.numbered(5))
	second.wantHeld(api.HeldOtherOwner, second.numbered(4))
	second.wantMerged(second.numbered(4), "--discard")
}

func violatePolicy(f, _ *files) {
	const sales = "sales@alias.test"
	f.postraft("table", "set", f.table, "--on-problem", "refuse")
	f.edit(f.text.with(sales, "nobody@alias.test"))
	f.wantHeld(api.HeldRefused, f.numbered(4))
	f.wantEditMerged(f.text.with(sales, "ann@away.test"))
}

func addCommandAlias(f, _ *files) {
	f.edit(f.numbered(5).with("tickets", `"|/usr/bin/tickets --new"`))
	held := f.wantHeld(api.HeldRefused, f.numbered(4))
	wantKeys(f.t, held.Added, f.key(5), "tickets")
	f.wantMerged(f.text, "--force")
}

// revertOnFullDisk would lose the revert if the agent committed an edit that it cannot store.
func revertOnFullDisk(_, f *files) {
	original := f.text
	free := f.relay.editOnFullDisk(func() { f.edit(f.numbered(5).without(f.key(1))) })
	f.edit(original)
	free()
	f.wantMerged(original)
	f.wantEditMerged(f.numbered(5))
}

// addDetour lets the second relay hand the mail of a domain to the first.
func addDetour(first, second *files) {
	second.edit(second.text.with("relay.test", "relay:["+first.relay.hostname()+"]"))
	second.wantHeld(api.HeldLoop, second.numbered(4))
	second.wantEditMerged(second.numbered(4))
}

// cleanUp needs one --force on one relay.
func cleanUp(first, second *files) {
	first.edit(first.numbered(1))
	held := first.wantHeld(api.HeldLostMost, first.numbered(4))
	wantKeys(first.t, held.Deleted, first.key(2), first.key(3), first.key(4))
	first.awaitWarning("is held", "more than half", first.key(2))

	first.edit(first.text.with(first.key(5), first.value(5)))
	second.edit(first.text)
	second.wantHeld(api.HeldLostMost, first.numbered(4))
	first.wantMerged(first.text, "--force")
	second.wantMerged(first.text)
	second.awaitNoWarning()
}

// installDefaultFile ends with an edit of the new file, which is merged once that file has been discarded.
func installDefaultFile(f, _ *files) {
	f.edit(entries{"postmaster": "root@away.test"})
	f.wantHeld(api.HeldLostMost, f.numbered(4))
	f.wantMerged(f.numbered(4), "--discard")
	f.awaitNoWarning()
	f.edit(f.text.with(f.key(5), f.value(5)))
	f.wantMerged(f.numbered(5))
}

func breakDatabase(f, _ *files) {
	f.copyDatabase(f.numbered(2), time.Now())
	f.wantHeld(api.HeldTextHasKeys, f.numbered(4))

	// The same loss is an edit once the text confirms it.
	f.wantEditMerged(f.numbered(2))
}

// restoreOneRelay ends with the same backup on the other relay, which makes it a revert.
func restoreOneRelay(first, second *files) {
	lastWeek := first.text
	thisWeek := first.numbered(5).without(first.key(1))
	first.wantEditMerged(thisWeek)
	second.wantEditMerged(thisWeek)

	// A relay learns the versions of the others on the same way as their warnings, and in the same order.
	first.writeText(thisWeek.with(first.key(6), first.value(6)))
	first.awaitWarningOn(second.relay, "postmap")

	second.restoreBackup(lastWeek)
	second.wantHeld(api.HeldRevert, thisWeek)
	second.awaitWarning("is held", first.relay.Agent.Name)

	first.restoreBackup(lastWeek)
	first.merge()
	first.awaitNoWarning()
	second.awaitNoWarning()
	second.wantMerged(lastWeek)
}

// restoreUncopiedVersion restores a version that the other relay has never had, because two edits have reached it in one copy.
func restoreUncopiedVersion(first, second *files) {
	yesterday := second.numbered(5)
	today := second.numbered(6)
	second.wantEditMerged(yesterday)
	second.wantEditMerged(today)
	first.wantEditMerged(today)

	// This warning arrives after the versions of its relay, as in restoreOneRelay.
	first.writeText(today.with(first.key(7), first.value(7)))
	first.awaitWarningOn(second.relay, "postmap")

	second.restoreBackup(yesterday)
	second.wantHeld(api.HeldRevert, today)
}

// TestHeldVersion_BouncesNothing ensures that an address is deferred, and not rejected, while only a held version or an unbuilt text has it.
func TestHeldVersion_BouncesNothing(t *testing.T) {
	t.Parallel()
	relays := newRelays(t, 1)
	r := relays[0]
	k := kindNamed("hash")
	f := r.addTable(k, k.numbered(4))
	migrate(relays)
	r.Start()
	const unknown = "nobody@alias.test"
	r.awaitReply(unknown, "550")

	t.Log("a large clean-up, with a new address")
	f.edit(f.numbered(1).with(f.key(5), f.value(5)))
	output, code := r.command(t, "merge")
	if code != 1 {
		t.Errorf("merge exits %d for a held version", code)
	}
	clitest.Has(t, output, f.path, f.key(2), f.key(5), "--force", "--discard")
	r.wantReply(f.key(5), "451")
	r.wantReply(f.key(2), "250")
	f.wantMerged(f.text, "--force")
	r.wantReply(f.key(5), "250")
	r.awaitReply(f.key(2), "550")

	t.Log("a script that no longer finds the table in main.cf, and so runs no postmap")
	f.writeText(f.text.with(f.key(6), f.value(6)))
	f.awaitWarning("postmap")
	r.wantReply(f.key(6), "451")
	f.build()
	f.wantMerged(f.text)
	r.wantReply(f.key(6), "250")
	r.awaitReply(unknown, "550")

	t.Log("a file that only root can read")
	f.chmod(privateMode)
	f.edit(f.text.with(f.key(7), f.value(7)))
	f.awaitWarning("is held")
	r.wantReply(f.key(7), "451")
	f.merge("--discard")
	r.awaitReply(f.key(7), "550")
}

func (r *relay) checkReply(recipient, code string) error {
	reply, err := r.Rcpt("someone@sender.test", recipient)
	if err != nil || !strings.HasPrefix(reply, code) {
		return fmt.Errorf("%s gets %q, %v; want %s", recipient, reply, err, code)
	}
	return nil
}

func (r *relay) wantReply(recipient, code string) {
	r.t.Helper()
	kit.Must(r.t, r.checkReply(recipient, code))
}

func (r *relay) awaitReply(recipient, code string) {
	r.t.Helper()
	testkit.Eventually(r.t, "the reply", func() error { return r.checkReply(recipient, code) })
}
