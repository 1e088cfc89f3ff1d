package postcmd_test

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"postraft/dict/base/testkit"
	"postraft/proxy"
	"postraft/proxy/postcmd"
)

// TestAtLeast ensures that versions are compared by number.
func TestAtLeast(t *testing.T) {
	for version, want := range map[string]bool{"3.5.25": false, "3.6.0": true, "3.11.6": true, "3.12-20260821": true,
		"2.11": false, "4.0": true, "": true} {
		if postcmd.AtLeast(version, 3, 6) != want {
			t.Errorf("%q", version)
		}
	}
}

// TestAskPostfix ensures that an instance is asked with its parameters expanded and overrides applied, whatever master.cf has.
func TestAskPostfix(t *testing.T) {
	t.Parallel() // A Postfix command that fails sleeps for a second.
	testkit.Slow(t)
	postconf, err := exec.LookPath("postconf")
	if err != nil {
		t.Skip("needs Postfix")
	}
	dir := t.TempDir()
	main := "compatibility_level = 2\nvirtual_alias_maps = proxy:raft:virtual\nmine = proxy:raft:mine\nqueue_directory = /q\n" +
		"proxy_write_maps = $mine\nsmtpd_recipient_restrictions = check_recipient_access { proxy:raft:access, timeout=3 }\n"
	if err := os.WriteFile(filepath.Join(dir, "main.cf"), []byte(main), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "master.cf"), []byte("-o typo\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"main.cf", "master.cf"} { // Postfix waits for a file that has just been written.
		if err := os.Chtimes(filepath.Join(dir, name), time.Time{}, time.Now().Add(-time.Hour)); err != nil {
			t.Fatal(err)
		}
	}
	i, err := postcmd.AskPostfix(context.Background(), postconf, dir, []string{"relay_domains=proxy:raft:relay"})
	if err != nil {
		t.Fatal(err)
	}
	read, write := proxy.ParseApproval(i.ReadMaps), proxy.ParseApproval(i.WriteMaps)
	for _, table := range []string{"raft:virtual", "raft:access", "raft:relay", "unix:passwd.byname"} {
		if !read.Allows(table) {
			t.Errorf("%s is not approved by %q", table, i.ReadMaps)
		}
	}
	if !write.Allows("raft:mine") || write.Allows("raft:virtual") || i.QueueDirectory != "/q" || i.MailOwner == "" ||
		!postcmd.AtLeast(i.MailVersion, 3, 4) {
		t.Errorf("%+v", i)
	}
	if _, err := postcmd.AskPostfix(context.Background(), postconf, "/nonexistent", nil); err == nil {
		t.Error("an instance that is not there was asked without an error")
	}
}
