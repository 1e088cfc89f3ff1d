package postfix

import (
	"strings"
	"syscall"
	"testing"

	"postraft/dict/base/testkit"
)

// TestAdoptRecord_Purged ensures that the loss of the migration's own files is reported and repaired, also together with old templates.
func TestAdoptRecord_Purged(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := newMailboxRelay(t)
	r.configure()
	before := r.files()
	deploy := r.saveTemplates()
	r.apply("", "--yes --prefix mx_", 0)
	migrated := r.files()
	r.Agent.Must("", "put", "mx_boxes", "bob@box.test", "bob/")

	r.remove(r.File("postraft-lag.regexp"))
	r.followWarning("postraft-lag.regexp was deleted")

	r.remove(r.File("postraft.adopted"))
	deploy("main.cf", "master.cf")
	r.followWarning("postraft.adopted was deleted")
	r.wantFiles(migrated)

	r.remove(r.File("postraft.adopted"))
	deploy("main.cf", "master.cf")
	r.apply("", "--yes --leave", 0)
	r.wantFiles(before)
	r.wantNoRepair()
	r.Start()
	r.wantRcpt("a@sender.test", "bob@box.test", "250")
}

// TestAdoptRecord_FromTemplates ensures that a relay with migrated templates and old mirrors, but no record, follows later edits of
// main.cf, and that one piece of advice takes it all the way back.
func TestAdoptRecord_FromTemplates(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := newMailboxRelay(t)
	r.configure()
	originalMaster := r.Read("master.cf")
	r.apply("", "--yes", 0)
	templates := r.Read("main.cf") + r.Read("master.cf")

	r.Agent.End(syscall.SIGTERM)
	r.shell("rm " + r.adoptFile() + " " + r.Config() + "/postraft* " + r.Agent.Dir + "/data/adopted*")
	r.Agent.Start()
	r.Agent.AwaitReady(1)
	r.Agent.Must("", "put", "boxes", "bob@box.test", "bob/")
	r.apply("", "--yes", 0)
	wantAll(t, r.files(), templates)
	wantAll(t, r.read(r.mirrorDir()+"/boxes@etc"), "bob@box.test")

	addList := strings.NewReplacer("= proxy:raft:aliases", "= inline:{list=list@relay.test}, proxy:raft:aliases")
	r.write(r.File("main.cf"), addList.Replace(r.Read("main.cf")))
	r.followWarning("local/unix/alias_maps in master.cf lacks")

	refusal, _ := r.TryAdopt("--leave")
	_, destinations, _ := strings.Cut(refusal, "--name ")
	for destination := range strings.SplitSeq(destinations, "--name ") {
		if !strings.Contains(destination, ":"+r.Config()+"/") {
			t.Fatalf("a destination is outside the instance: %s", refusal)
		}
	}
	r.apply("", "--leave --yes --name "+destinations, 0)
	if got := r.Read("master.cf"); got != originalMaster {
		t.Errorf("master.cf after the way back:\n%s", got)
	}
	for _, leftover := range []string{"postraft-lag", "fast_flush_domains", r.mirrorDir()} {
		if strings.Contains(r.files(), leftover) {
			t.Errorf("%s is left in:\n%s", leftover, r.files())
		}
	}
	r.Start()
	r.mustSend("bob@box.test")
	r.wantDelivery("bob@box.test", "sent (filed by the site)")
}
