package clitest

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"postraft/cmd/internal/kit"
)

// OwnRun gives the test, and the processes that it starts, an empty /run that nobody else sees. It can mount more.
func OwnRun(t *testing.T) {
	t.Helper()
	runtime.LockOSThread() // never unlocked: the thread ends with the test, and what is mounted here with the thread
	if err := unix.Unshare(unix.CLONE_FS | unix.CLONE_NEWNS); err != nil {
		t.Skipf("this user may not make namespaces: %v", err)
	}
	kit.Must(t, unix.Mount("", "/", "", unix.MS_PRIVATE|unix.MS_REC, ""))
	kit.Must(t, unix.Mount("tmpfs", "/run", "tmpfs", 0, "mode=755"))
}

// onOwnHostVariable is set in the process that OnOwnHost starts.
const onOwnHostVariable = "TEST_ON_OWN_HOST"

// OnOwnHost calls body with an empty /run, the host name mx.test, and no network but loopback. Namespaces belong to threads, but body may
// use several goroutines. So the test runs again in a new process, and calls body only there. body must not skip the test.
func OnOwnHost(t *testing.T, body func()) {
	t.Helper()
	if os.Getenv(onOwnHostVariable) != "" {
		body()
		return
	}
	if _, err := exec.LookPath("ip"); err != nil {
		t.Skip("needs ip(8)")
	}
	programs := filepath.Dir(kit.Program(t, "postraft"))
	OwnRun(t)
	kit.Must(t, unix.Unshare(unix.CLONE_NEWNET|unix.CLONE_NEWUTS))
	kit.Must(t, unix.Sethostname([]byte("mx.test")))
	kit.Must(t, exec.Command("ip", "link", "set", "lo", "up").Run())

	onlyThisTest := "^" + strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^") + "$"
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run", onlyThisTest)
	child.Env = append(os.Environ(), onOwnHostVariable+"=1", asPostraft+"=", "TEST_BUILT_PROGRAMS="+programs)
	output, err := child.CombinedOutput()
	if err != nil || !bytes.Contains(output, []byte("--- PASS: "+t.Name())) {
		t.Fatalf("the test has not passed in its own process: %v\n%s", err, output)
	}
}
