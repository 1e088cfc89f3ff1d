package postfix_test

import (
	"runtime"
	"testing"

	"golang.org/x/sys/unix"

	"postraft/ops/internal/opstest"
	"postraft/ops/internal/postfix"
)

// TestReading_RenamedHost ensures that the defaults follow the name of the host, and that the files are not read again without a reason.
func TestReading_RenamedHost(t *testing.T) {
	dir := opstest.PostfixConfig(t, "compatibility_level = 3.6\n", opstest.SiteMasterCF)
	runtime.LockOSThread() // The thread is never unlocked, so it ends with the test, and takes its namespace along.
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
			t.Fatal(reading.Fault)
		}
		if got := reading.Best().Parameters["myhostname"]; got != name {
			t.Errorf("myhostname is %s, want %s", got, name)
		}
		if reading.Renew(t.Context()) != reading {
			t.Errorf("on %s, the files were read again although nothing had changed", name)
		}
	}
}
