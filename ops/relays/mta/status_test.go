package mta_test

import (
	"testing"

	"postraft/ops/opstest/hosttest"
	"postraft/ops/relays/mta"
)

// TestMayNeedTable ensures that a table is ruled out only if a known configuration does not name it anywhere.
func TestMayNeedTable(t *testing.T) {
	mainCF := "alias_maps =\nname = virtual\nvirtual_alias_maps = proxy:raft:$name, hash:/local\ncanonical_maps = unionmap:{proxy:raft:member}\n"
	masterCF := hosttest.SiteMasterCF + "587 inet n - n - - smtpd -o smtpd_sender_login_maps=proxy:raft:logins\n"
	dir := hosttest.PostfixConfig(t, mainCF, masterCF)
	var host mta.Host
	host.Configure(mta.Settings{ConfigDir: dir})
	// Without this, a slow machine would leave the first answers in doubt.
	if err := host.Renew(t.Context()); err != nil {
		t.Fatal(err)
	}

	for table, want := range map[string]bool{
		"raft:virtual": true,
		"raft:member":  true,
		"raft:logins":  true,
		"raft:\xff(":   false,
		"raft:virtaul": false,
		"raft:virt":    false,
		"hash:/local":  false,
	} {
		if got := mta.MayNeedTable(&host, dir, table); got != want {
			t.Errorf("%s: got %v", table, got)
		}
	}
	for _, doubtful := range []string{"", t.TempDir()} {
		if !mta.MayNeedTable(&host, doubtful, "raft:virtaul") {
			t.Errorf("a table is ruled out for the instance in %q", doubtful)
		}
	}
}
