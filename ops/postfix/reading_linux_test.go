package postfix_test

import (
	"runtime"
	"testing"

	"golang.org/x/sys/unix"

	"postraft/ops/opstest/hosttest"
	"postraft/ops/postfix"
)

// TestReading_RenamedHost ensures that the default of myhostname follows the name of the host. A Reading is the result of reading main.cf
// and master.cf. Renew must return a new Reading after each rename, and the same Reading if nothing has changed.
func TestReading_RenamedHost(t *testing.T) {
	dir := hosttest.PostfixConfig(t, "compatibility_level = 3.6\n", hosttest.SiteMasterCF)

	// Only this thread sees the new host names. It stays locked, so that Go ends it with the test instead of reusing it.
	runtime.LockOSThread()
	if err := unix.Unshare(unix.CLONE_NEWUTS); err != nil {
		t.Skipf("this user may not make namespaces: %v", err)
	}

	reading := &postfix.Reading{Dir: dir}
	for _, name := range []string{"mx1.example.com", "relay1.example.com", "relay1.example.org"} {
		if err := unix.Sethostname([]byte(name)); err != nil {
			t.Fatal(err)
		}
		reading = reading.Renew(t.Context())
		if reading.Fault != nil {
			t.Fatalf("the configuration cannot be read: %v", reading.Fault)
		}
		if got := reading.LastGoodOrPresent().Parameters["myhostname"]; got != name {
			t.Errorf("myhostname is %s, want %s", got, name)
		}
		if reading.Renew(t.Context()) != reading {
			t.Errorf("on %s, the files were read again although nothing had changed", name)
		}
	}
}
