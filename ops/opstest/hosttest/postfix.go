package hosttest

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"postraft/proxy/postcmd"
)

// SiteMainCF is a main.cf that gives each role to a raft table of that name.
const SiteMainCF = `compatibility_level = 3.6
myhostname = mx.example.com
myorigin = example.com
mydestination =
mynetworks = 127.0.0.0/8
alias_maps =
local_recipient_maps =
recipient_delimiter = +
virtual_alias_maps = proxy:raft:aliases
relay_domains = proxy:raft:domains
relay_recipient_maps = proxy:raft:recipients
transport_maps = proxy:raft:transport
smtpd_restriction_classes = insiders
insiders = permit_mynetworks, reject
smtpd_client_restrictions = check_client_access proxy:raft:clients
smtpd_sender_restrictions = check_sender_access proxy:raft:access
header_checks = proxy:raft:headers
proxy_read_maps = $virtual_alias_maps $relay_domains $relay_recipient_maps $transport_maps $header_checks
  proxy:raft:clients proxy:raft:access
`

// SiteMasterCF is the master.cf for SiteMainCF.
const SiteMasterCF = `smtp inet n - n - - smtpd
pickup unix n - n 60 1 pickup
cleanup unix n - n - 0 cleanup
qmgr unix n - n 300 1 qmgr
rewrite unix - - n - - trivial-rewrite
proxymap unix - - n - 1 postraft_proxymap
smtp unix - - n - - smtp
relay unix - - n - - smtp
error unix - - n - - error
retry unix - - n - - error
mailman unix - n n - - pipe user=nobody argv=/bin/true
`

// PostfixConfig returns a configuration directory with these files. It skips a test that cannot run because this machine
// has no Postfix.
func PostfixConfig(t testing.TB, mainCF, masterCF string) string {
	t.Helper()
	_, err := os.Stat(postcmd.PostfixCommand("postconf"))
	if err != nil {
		t.Skip("needs Postfix")
	}

	dir := ShortDir(t)
	WriteOldFile(t, filepath.Join(dir, "main.cf"), mainCF, 0o644)
	WriteOldFile(t, filepath.Join(dir, "master.cf"), masterCF, 0o644)
	return dir
}

// WriteOldFile writes a file that seems an hour old, because the programs of Postfix wait for one that has just been written.
func WriteOldFile(t testing.TB, path, text string, mode os.FileMode) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), mode); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(path, mode); err != nil { // whatever the umask
		t.Fatal(err)
	}
	old := time.Now().Add(-time.Hour)
	if err := os.Chtimes(path, old, old); err != nil {
		t.Fatal(err)
	}
}
