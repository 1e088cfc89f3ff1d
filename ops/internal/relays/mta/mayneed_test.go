package mta_test

import (
	"os"
	"path/filepath"
	"testing"

	"postraft/ops/internal/opstest"
	"postraft/ops/internal/relays/mta"
)

// TestHost_MayNeedTable ensures that a table is ruled out only if a known configuration does not name it anywhere.
func TestHost_MayNeedTable(t *testing.T) {
	list := filepath.Join(t.TempDir(), "domains")
	if err := os.WriteFile(list, []byte("example.com\nproxy:raft:listed\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	mainCF := "alias_maps =\nname = virtual\nvirtual_alias_maps = proxy:raft:$name, hash:/local\n" +
		"canonical_maps = unionmap:{proxy:raft:member}\nrelay_domains = " + list + "\n"
	masterCF := opstest.SiteMasterCF + "587 inet n - n - - smtpd -o smtpd_sender_login_maps=proxy:raft:logins\n"
	dir := opstest.PostfixConfig(t, mainCF, masterCF)
	withoutList := opstest.PostfixConfig(t, "alias_maps =\nrelay_domains = "+list+".missing\n", opstest.SiteMasterCF)
	var host mta.Host
	host.Configure(mta.Settings{ConfigDir: dir})
	// Without this, a slow machine would leave the first answers in doubt.
	for _, known := range []string{dir, withoutList} {
		instance, err := host.OpenDir(t.Context(), known)
		if err != nil {
			t.Fatal(err)
		}
		instance.Close()
	}

	for table, want := range map[string]bool{
		"raft:virtual": true,
		"raft:member":  true,
		"raft:logins":  true,
		"raft:listed":  true,
		"raft:virtaul": false,
		"raft:virt":    false,
		"hash:/local":  false,
	} {
		if got := host.MayNeedTable(dir, table); got != want {
			t.Errorf("%s: got %v", table, got)
		}
	}
	for _, doubtful := range []string{"", t.TempDir(), withoutList} {
		if !host.MayNeedTable(doubtful, "raft:virtaul") {
			t.Errorf("a table is ruled out for the instance in %q", doubtful)
		}
	}
}
