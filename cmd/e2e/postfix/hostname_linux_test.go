package postfix

// Postfix's programs refuse to run on a host whose name is only a number, unless main.cf sets myhostname. So every Postfix command that
// postraft runs on such a host needs the site's value of myhostname.

import (
	"runtime"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// TestAdopt_NumericHostname ensures that a migration, lookups and a revert work on a host named 730615. newRelay sets myhostname.
func TestAdopt_NumericHostname(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	kit.NeedPostfix(t)
	kit.Program(t, "postraft") // Build the program now, while the compiler still sees the real host name.

	// A UTS namespace gives this thread its own host name.
	// All processes that this goroutine starts inherit the namespace. The thread is never unlocked, so it ends with the test.
	runtime.LockOSThread()
	if err := unix.Unshare(unix.CLONE_NEWUTS); err != nil {
		t.Skipf("this user may not make namespaces: %v", err)
	}
	kit.Must(t, unix.Sethostname([]byte("730615")))

	r := newRelay(t, map[string]string{
		"virtual_alias_maps": "lmdb:$config_directory/virtual",
		"header_checks":      "regexp:$config_directory/headers",
	}, map[string]string{
		"lmdb:virtual":   "info@alias.test box@relay.test\n",
		"regexp:headers": "/^Subject: spam/ REJECT\n",
	})
	r.Start()
	r.wantRcpt("a@sender.test", "info@alias.test", "250")
	original := r.files()

	// After the migration, Postfix and the commands of postraft see a new alias.
	r.mustAdopt(adoptRun{flags: "--yes"})
	r.Agent.Must("", "put", "virtual", "new@alias.test", "box@relay.test")
	r.wantRcpt("a@sender.test", "new@alias.test", "250")
	r.wantRcpt("a@sender.test", "unknown@alias.test", "550")
	wantAll(t, r.Agent.Must("", "route", "new@alias.test"), "box@relay.test")
	if status := r.Agent.Must("", "status", "--verbose"); strings.Contains(status, "postconf") {
		t.Errorf("the status is:\n%s", status)
	}

	// After the revert, the new alias works without the agent, and the configuration is as it was.
	r.mustAdopt(adoptRun{flags: "--yes --leave"})
	r.Agent.End(syscall.SIGTERM)
	r.wantRcpt("a@sender.test", "new@alias.test", "250")
	if got := r.files(); got != original {
		t.Errorf("the configuration is\n%s\nbut it was\n%s", got, original)
	}
	r.quiet("unable to use my own hostname") // The mail log must not contain this error.
}
