package postfix

// The relays in this file have the two tables of Mailman 3. It writes them with the mode 660 in a directory with the mode 770, renames them
// into place, and runs postmap(1) as its own user.

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// newListRelays returns running relays that have not been migrated, and whose agents form a cluster. All have the given lists.
func newListRelays(t *testing.T, count int, lists ...string) []*relay {
	kit.NeedPostfix(t)
	var relays []*relay
	for _, agent := range kit.NewCluster(t, kit.ClusterConfig{Size: count, Program: kit.Program(t, "postraft")}) {
		agent.RunAs("nobody")
		r := newRelayBeside(t, agent, nil, nil)
		r.Mkdir("lists", listUser, 0o770)
		r.settings["relay_domains"] = "hash:" + r.Path("lists/domains")
		r.settings["relay_recipient_maps"] = "hash:" + r.Path("lists/addresses")
		r.settings["transport_maps"] = "hash:" + r.Path("lists/addresses")
		r.configure()
		r.writeLists(lists...)
		r.Start()
		relays = append(relays, r)
	}
	for _, r := range relays {
		r.Agent.AwaitReady(count)
	}
	return relays
}

// writeLists takes the steps of the list manager. Like Mailman, it repeats a domain for each of its lists.
func (r *relay) writeLists(lists ...string) {
	r.t.Helper()
	texts := map[string]string{}
	for _, list := range lists {
		name, domain, _ := strings.Cut(list, "@")
		texts["domains"] += fmt.Sprintf(`%s %[1]s\n`, domain)
		for _, suffix := range []string{"", "-bounces", "-owner", "-request"} {
			texts["addresses"] += fmt.Sprintf(`%s%s@%s discard:\n`, name, suffix, domain)
		}
	}
	for _, table := range []string{"addresses", "domains"} {
		r.asListManager(fmt.Sprintf(`umask 007; printf '# AUTOMATICALLY GENERATED\n%s' >%s.new; mv %[2]s.new %[2]s; postmap -c %s hash:%[2]s`,
			texts[table], table, r.Config()))

		// Postfix compares whole seconds, and would miss a version that follows the previous one as quickly as in these tests.
		unique := time.Now().Add(time.Duration(time.Now().UnixMilli()%1e6) * time.Second)
		kit.Must(r.t, os.Chtimes(r.Path("lists/"+table+".db"), unique, unique))
	}
}

// checkLists returns an error unless smtpd(8) accepts mail for the open lists, and rejects that for some closed ones in the same domain.
func (r *relay) checkLists(open, closed []string) error {
	for _, list := range slices.Concat(open, closed) {
		want := "550"
		if slices.Contains(open, list) {
			want = "250"
		}
		if reply, err := r.Rcpt("a@sender.test", list); err != nil || !strings.HasPrefix(reply, want) {
			return fmt.Errorf("%s gets %q, %v; want %s", list, reply, err, want)
		}
	}
	return nil
}

// awaitPublished waits until the raft table has an address, as Postfix sees it.
func (r *relay) awaitPublished(address string) {
	r.t.Helper()
	testkit.Eventually(r.t, "the import of "+address, func() error {
		if out, status := r.postmap("-q", address, "raft:addresses"); status != 0 {
			return fmt.Errorf("postmap exits %d: %s", status, out)
		}
		return nil
	})
}

// TestAdoptWatch_ListManager runs a list manager on the first of two relays. The invariants are:
//
//  1. The first relay answers as plain Postfix does, without a pause.
//  2. The second relay follows each change, also the removal of most entries.
//  3. The health check passes on both.
//  4. The way back restores the configurations byte for byte.
func TestAdoptWatch_ListManager(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	relays := newListRelays(t, 2, "a@one.test")
	first, second := relays[0], relays[1]
	before := first.files() + second.files()
	first.apply("", "--yes --watch addresses --watch domains", 0, "stays in use, published as raft:domains")
	wantAll(t, first.files(), "relay_domains = "+first.settings["relay_domains"], "transport_maps = "+first.settings["transport_maps"])
	second.apply("", "--yes", 0)
	wantAll(t, second.files(), "relay_domains = proxy:raft:domains", "transport_maps = proxy:raft:addresses")

	most := []string{"b@one.test", "c@one.test", "d@one.test", "e@one.test", "f@one.test"}
	for _, step := range []struct {
		open, closed []string
		addsDomain   bool
	}{
		{open: []string{"a@one.test"}, closed: most},
		{open: append([]string{"a@one.test"}, most...)},
		{open: []string{"a@one.test"}, closed: most},
		{open: []string{"a@one.test", "a@two.test"}, closed: []string{"b@two.test"}, addsDomain: true},
	} {
		first.writeLists(step.open...)
		written := time.Now()
		if !step.addsDomain { // trivial-rewrite(8) looks for changes of its files only every ten seconds.
			kit.Must(t, first.checkLists(step.open, step.closed))
		}
		testkit.Eventually(t, "the second relay", func() error { return second.checkLists(step.open, step.closed) })
		t.Logf("the second relay has followed within %v", time.Since(written))
		testkit.Eventually(t, "the first relay", func() error { return first.checkLists(step.open, step.closed) })
		for _, r := range relays {
			r.Agent.Must("", "status", "--check")
			r.wantNoRepair()
		}
	}
	first.awaitPublished("a@two.test")
	first.Agent.Must("", "check", "--strict")
	forced := second.Agent.Must("", "put", "addresses", "x@one.test", "discard:", "--expires", "1h", "--force")
	wantAll(t, forced, "n1 will not see this change")
	first.apply("", "--yes", 0, "There was nothing to change")
	if info, err := os.Stat(first.Path("lists/addresses")); err != nil || info.Mode().Perm() != 0o660 {
		t.Errorf("the list manager's text has another mode: %v, %v", info, err)
	}

	second.apply("", "--leave --yes", 0, "the raft table addresses is filled from a watched file on n1")
	first.apply("", "--leave --yes", 0)
	if sources := first.Agent.Must("", "source", "list"); strings.Contains(sources, "watch_file") {
		t.Errorf("no relay uses the tables any more, but the cluster misses their files:\n%s", sources)
	}
	if after := first.files() + second.files(); after != before {
		t.Errorf("after the way back, the configurations are\n%s\nwant\n%s", after, before)
	}
}

// TestAdoptWatch_RefusedWrites ensures that no way of writing succeeds if the watcher would revert it, or if the first relay would ignore it,
// and that an import can stand in for a missing file.
func TestAdoptWatch_RefusedWrites(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	relays := newListRelays(t, 2, "a@one.test")
	first, second := relays[0], relays[1]
	first.apply("", "--yes --watch addresses --watch domains", 0)
	second.settings["proxy_write_maps"] = "proxy:raft:addresses"
	second.configure()
	second.apply("", "--yes", 0)
	kit.AwaitCaughtUp(t, first.Agent, second.Agent)

	const newEntry = "new@one.test discard:\n"
	merge := []string{"table", "import", "addresses", "-", "--merge"}
	for _, args := range [][]string{merge, {"put", "addresses", "new@one.test", "discard:", "--expires", "1h"}} {
		out, status := second.Agent.Command(newEntry, args...)
		if status != cli.ExitUsage {
			t.Errorf("%q exits %d: %s", args, status, out)
		}
		wantAll(t, out, first.Path("lists/addresses"), "n1", "--force")
	}
	if out, status := second.postmap("-d", "a@one.test", "raft:addresses"); status == 0 || !strings.Contains(out, "delete error") {
		t.Errorf("postmap -d exits %d: %s", status, out)
	}
	second.Agent.Must("", "get", "addresses", "a@one.test")

	first.asListManager("rm addresses.db")
	testkit.Eventually(t, "an import to be allowed", func() error {
		if out, status := second.Agent.Command(newEntry, merge...); status != 0 {
			return fmt.Errorf("it exits %d: %s", status, out)
		}
		return nil
	})
}

// TestAdoptWatch_PublisherGoesBack ensures that the second relay defers unknown recipients once the first has gone back to plain Postfix,
// because the list manager may have added them since, and that "source forget" ends that.
func TestAdoptWatch_PublisherGoesBack(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	relays := newListRelays(t, 2, "a@one.test")
	first, second := relays[0], relays[1]
	first.apply("", "--yes --watch addresses --watch domains", 0)
	second.apply("", "--yes", 0)
	kit.AwaitCaughtUp(t, first.Agent, second.Agent)

	first.apply("", "--leave --yes", 0, "still used by n2", "postraft source forget addresses")
	first.writeLists("a@one.test", "b@one.test")
	testkit.Eventually(t, "the second relay to defer", func() error {
		if reply, err := second.Rcpt("a@sender.test", "b@one.test"); err != nil || !strings.HasPrefix(reply, "4") {
			return fmt.Errorf("the new list gets %q, %v", reply, err)
		}
		return nil
	})
	second.wantRcpt("a@sender.test", "a@one.test", "250")

	second.Agent.Must("", "source", "forget", "addresses")
	second.Agent.Must("", "source", "forget", "domains")
	testkit.Eventually(t, "the second relay to reject", func() error { return second.checkLists([]string{"a@one.test"}, []string{"b@one.test"}) })
}

// TestAdoptWatch_PutsFilesBack ensures that a relay whose main.cf has raft tables in place of the watched files keeps working, that --watch
// puts them back without losing an entry, and that repeating it restores what the agent has lost.
func TestAdoptWatch_PutsFilesBack(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := newListRelays(t, 1, "a@one.test")[0]
	before := r.files()
	r.shell("chmod -R o+rX " + r.Path("lists"))
	r.apply("", "--yes --force", 0)
	r.write(r.adoptFile(), r.read(r.adoptFile())+fmt.Sprintf("watch_file = addresses=%s domains=hash:%s\n",
		r.Path("lists/addresses"), r.Path("lists/domains")))
	kit.Must(t, r.Agent.Admin(testkit.LongPatience).Reload(t.Context()))
	r.asListManager("cp -p addresses new; echo b@one.test discard: >>new; mv new addresses")
	r.awaitPublished("b@one.test")

	const watch = "--yes --watch addresses --watch domains"
	r.apply("", watch, 65, "rebuild it with postmap")
	r.asListManager("postmap -c " + r.Config() + " hash:addresses")
	stop := r.flow("b@one.test")
	r.apply("", watch, 0)
	stop()
	wantAll(t, r.files(), "relay_domains = "+r.settings["relay_domains"], "addresses=hash:")
	if left, _ := os.ReadDir(r.mirrorDir()); len(left) > 0 || strings.Contains(r.files(), r.mirrorDir()) {
		t.Errorf("mirrors are left: %v\n%s", left, r.files())
	}
	r.wantNoRepair()

	r.shell("chmod -R go= " + r.Path("lists"))
	r.writeLists("a@one.test", "c@one.test")
	r.apply("", watch, 0, "an ACL now lets")
	r.awaitPublished("c@one.test")

	r.remove(r.adoptFile())
	kit.Must(t, r.Agent.Admin(testkit.LongPatience).Reload(t.Context()))
	r.writeLists("a@one.test", "d@one.test")
	r.followWarning("the agent does not watch")
	r.awaitPublished("d@one.test")

	r.apply("", "--leave --yes", 0)
	r.wantFiles(before)
}

// TestAdoptWatch_FileOwnsTable ensures that a late --watch names the entries that only the table has, that --replace discards them, and
// that the agent then undoes each change of the table except a temporary one. A large deletion is still subject to the policy for problems.
func TestAdoptWatch_FileOwnsTable(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	relays := newListRelays(t, 2, "a@one.test")
	for _, r := range relays {
		r.shell("chmod -R o+rX " + r.Path("lists"))
		r.apply("", "--yes --force", 0)
	}
	r := relays[0]
	r.Agent.Must("", "put", "addresses", "put@one.test", "discard:")
	r.writeLists("a@one.test", "b@one.test")
	r.apply("", "--yes --watch addresses", 65, "put@one.test", "--replace")
	r.apply("", "--yes --watch addresses --replace", 0, `deleted: "put@one.test"`)
	r.awaitPublished("b@one.test")
	r.writeLists("a@one.test", "c@one.test")
	r.awaitPublished("c@one.test")

	r.Agent.Must("", "put", "addresses", "x@one.test", "discard:", "--expires", "1h", "--force")
	r.Agent.Must("", "delete", "addresses", "c@one.test", "--force")
	r.awaitPublished("c@one.test")
	r.awaitPublished("x@one.test")

	r.writeLists("a@one.test", "b@one.test", "c@one.test", "d@one.test", "e@one.test", "f@one.test")
	r.awaitPublished("f@one.test")
	r.Agent.Must("", "table", "set", "addresses", "--on-problem", "refuse")
	r.asListManager("echo a@one.test missing: >addresses; postmap -c " + r.Config() + " hash:addresses")
	testkit.Eventually(t, "the refusal", func() error {
		if out := r.Agent.Must("", "status"); !strings.Contains(out, "cannot import") {
			return fmt.Errorf("the status is %s", out)
		}
		return nil
	})
	r.awaitPublished("f@one.test")
}

// TestAdoptWatch_LastInRecipientMaps has a watched file at the end of relay_recipient_maps. It ensures that adopt lets Postfix defer an
// unknown recipient while the agent is down, also after the loss of the empty table that this needs, and that the way back leaves no trace.
func TestAdoptWatch_LastInRecipientMaps(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := newListRelays(t, 1, "a@one.test")[0]
	r.write(r.File("people"), "ann@one.test OK\n")
	r.settings["relay_recipient_maps"] = "texthash:" + r.File("people") + " " + r.settings["relay_recipient_maps"]
	r.configure()
	before := r.files()
	r.apply("", "--yes --watch addresses --watch domains", 0, "lists/addresses, proxy:raft:last_relay_recipient")
	r.apply("", "--yes", 0, "There was nothing to change")

	r.Agent.Must("", "table", "drop", "last_relay_recipient", "--force", "--yes")
	testkit.Eventually(t, "the agent to create the table again", func() error {
		if out := r.Agent.Must("", "table", "list"); !strings.Contains(out, "last_relay_recipient") {
			return fmt.Errorf("the tables are %s", out)
		}
		return nil
	})

	kit.AwaitCaughtUp(t, r.Agent)
	r.Agent.End(syscall.SIGTERM)
	r.wantRcpt("a@sender.test", "a@one.test", "250")
	r.wantRcpt("a@sender.test", "new@one.test", "451")
	verdict, _ := r.Agent.Command("", "status", "--check")
	wantAll(t, verdict, "unknown recipients are deferred")
	r.Agent.Start()
	r.Agent.AwaitReady(1)

	// The agent may read only the databases, and not their texts.
	kit.AwaitCaughtUp(t, r.Agent)
	if problems := r.Agent.Must("", "check"); strings.Contains(problems, "permission denied") {
		t.Errorf("check complains about a watched table:\n%s", problems)
	}

	r.apply("", "--leave --yes", 0)
	r.wantFiles(before)
}
