package postcmd_test

import (
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"

	"postraft/dict/base/testkit"
	"postraft/proxy/postcmd"
)

// TestAskDefaults_AnyHostname ensures that the defaults are the same on a host whose name makes "postconf -d" fail.
func TestAskDefaults_AnyHostname(t *testing.T) {
	t.Parallel()
	testkit.Slow(t)
	if _, err := os.Stat(postcmd.PostfixCommand("postconf")); err != nil {
		t.Skip("needs Postfix")
	}
	runtime.LockOSThread() // The thread is never unlocked, so it ends with the test, and so does its namespace.
	if err := unix.Unshare(unix.CLONE_NEWUTS); err != nil {
		t.Skipf("this user may not make namespaces: %v", err)
	}
	askOn := func(hostname string) map[string]string {
		t.Helper()
		if err := unix.Sethostname([]byte(hostname)); err != nil {
			t.Fatal(err)
		}
		defaults, err := postcmd.AskDefaults(t.Context(), "postconf")
		if err != nil {
			t.Fatalf("on the host %q: %v", hostname, err)
		}
		delete(defaults, "process_id")
		return defaults
	}

	want := askOn("mx.example.com")
	for _, name := range []string{"myhostname", "mydomain", "mynetworks"} {
		delete(want, name)
	}
	if !filepath.IsAbs(want["config_directory"]) || want["proxy_read_maps"] == "" {
		t.Fatalf("the defaults are %v", want)
	}
	// Only postconf itself finds the last name invalid.
	for _, hostname := range []string{"730615", "192.0.2.1", "2001:db8::1", "mx.example.com.", "(none)", "", "büro"} {
		if got := askOn(hostname); !maps.Equal(got, want) {
			t.Errorf("on the host %q, the defaults are\n%v\nwant\n%v", hostname, got, want)
		}
	}
}
