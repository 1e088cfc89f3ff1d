package observe_test

import (
	"runtime"
	"testing"

	"golang.org/x/sys/unix"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/observe"
)

// TestRead_NumericHostname ensures that the settings have their defaults on a host whose name makes "postconf -d" fail.
func TestRead_NumericHostname(t *testing.T) {
	t.Parallel() // A Postfix command that fails sleeps for a second.
	instance := adopttest.NewPostfix(t)
	runtime.LockOSThread() // The thread is never unlocked, so it ends with the test, and so does its namespace.
	if err := unix.Unshare(unix.CLONE_NEWUTS); err != nil {
		t.Skipf("this user may not make namespaces: %v", err)
	}
	if err := unix.Sethostname([]byte("730615")); err != nil {
		t.Fatal(err)
	}

	settings, err := observe.Read(t.Context(), instance.Run)
	if err != nil {
		t.Fatal(err)
	}
	if got := settings.Value("myorigin"); got != "mx.test" {
		t.Errorf("myorigin is %q, want the myhostname of main.cf", got)
	}
}
