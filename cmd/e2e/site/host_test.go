package site

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"postraft/dict/base/testkit"
)

// A host is a freshly installed machine with Postfix and postraft: a set of namespaces whose first process is testdata/boot.
// The kernel ends all its processes and mounts with that process.
type host struct {
	t       *testing.T
	name    string
	pid     int    // of the first process
	destroy func() // may be called more than once
}

// bootHost starts a host without a network. programs is the directory with the programs to install.
func bootHost(t *testing.T, name, programs string) *host {
	t.Helper()
	boot := exec.Command("bash", "testdata/boot", name, t.TempDir(), programs)
	boot.Env = []string{searchPath}
	boot.Stderr = os.Stderr
	boot.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: unix.CLONE_NEWNS | unix.CLONE_NEWNET | unix.CLONE_NEWPID | unix.CLONE_NEWUTS,
	}
	stdin, err := boot.StdinPipe()
	must(t, err)
	stdout, err := boot.StdoutPipe()
	must(t, err)
	must(t, boot.Start())

	h := &host{t: t, name: name, pid: boot.Process.Pid}
	h.destroy = sync.OnceFunc(func() {
		stdin.Close()
		boot.Wait()
	})
	t.Cleanup(h.destroy)
	if _, err := bufio.NewReader(stdout).ReadString('\n'); err != nil {
		t.Fatalf("boot %s: %v", name, err)
	}
	return h
}

const searchPath = "PATH=/usr/sbin:/usr/bin:/sbin:/bin"

// try runs a shell script as root on the host, and returns its standard output and standard error.
func (h *host) try(script string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), testkit.LongPatience)
	defer cancel()
	cmd := exec.CommandContext(ctx, "nsenter", "--target", strconv.Itoa(h.pid), "--mount", "--net", "--pid", "--uts", "sh", "-ec", script)
	cmd.Env = []string{searchPath}
	cmd.WaitDelay = testkit.Patience
	output, err := cmd.CombinedOutput()
	if err != nil {
		return string(output), fmt.Errorf("on %s: %s: %w\n%s", h.name, script, err, output)
	}
	return string(output), nil
}

// run formats a script, runs it, and ends the test if it fails.
func (h *host) run(format string, args ...any) string {
	h.t.Helper()
	output, err := h.try(fmt.Sprintf(format, args...))
	must(h.t, err)
	return output
}

// runFile runs a script from testdata.
func (h *host) runFile(name string) {
	h.t.Helper()
	script, err := os.ReadFile("testdata/" + name)
	must(h.t, err)
	h.run("%s", script)
}

// path returns the name under which the test reaches a file of the host.
func (h *host) path(file string) string {
	return fmt.Sprintf("/proc/%d/root%s", h.pid, file)
}

func (h *host) read(file string) string {
	h.t.Helper()
	content, err := os.ReadFile(h.path(file))
	must(h.t, err)
	return string(content)
}

func (h *host) write(file, content string) {
	h.t.Helper()
	must(h.t, os.WriteFile(h.path(file), []byte(content), 0o640))
}

// dialSMTP connects to a port of the host from one of its loopback addresses, which works during a partition too.
func (h *host) dialSMTP(client, port string) (conn net.Conn, err error) {
	namespace, err := os.Open(fmt.Sprintf("/proc/%d/ns/net", h.pid))
	if err != nil {
		return nil, err
	}
	defer namespace.Close()

	var thread sync.WaitGroup
	thread.Go(func() {
		runtime.LockOSThread() // The thread stays locked, so that it ends with the goroutine.
		err = unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET)
		if err != nil {
			return
		}
		dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(client)}}
		conn, err = dialer.Dial("tcp4", "127.0.0.1:"+port)
	})
	thread.Wait()
	return conn, err
}

// await waits until check returns nil. Its checks start programs or send mail, so it repeats them only twice a second.
func await(t *testing.T, what string, check func() error) {
	t.Helper()
	pace := time.Tick(500 * time.Millisecond)
	testkit.Within(t, testkit.LongPatience, what, func() error {
		if t.Failed() {
			t.FailNow()
		}
		err := check()
		if err != nil {
			<-pace
		}
		return err
	})
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
