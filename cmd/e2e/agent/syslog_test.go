package agent

import (
	"fmt"
	"log/syslog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"postraft/cluster/trust"
	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// withDev names a directory that a child, which has its mounts for itself, shall see as /dev.
const withDev = "TEST_WITH_DEV"

// devices are what a process may want of /dev.
var devices = []string{"null", "urandom"}

// mountDev puts a directory in the place of /dev, with the true devices in it.
func mountDev(dir string) {
	must := func(err error) {
		if err != nil {
			panic(fmt.Sprintf("mount %s on /dev: %v", dir, err))
		}
	}
	must(unix.Mount("", "/", "", unix.MS_PRIVATE|unix.MS_REC, ""))
	for _, name := range devices {
		must(unix.Mount(filepath.Join("/dev", name), filepath.Join(dir, name), "", unix.MS_BIND, ""))
	}
	if strings.HasPrefix(dir, "/dev/shm/") { // the other files of the test are there too
		must(os.MkdirAll(filepath.Join(dir, "shm"), 0o755))
		must(unix.Mount("/dev/shm", filepath.Join(dir, "shm"), "", unix.MS_BIND, ""))
	}
	must(unix.Mount(dir, "/dev", "", unix.MS_BIND|unix.MS_REC, ""))
}

// ownMounts starts a process with mounts of its own, as root or as a user who may be root for itself.
func ownMounts() *syscall.SysProcAttr {
	if os.Geteuid() == 0 {
		return &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNS}
	}
	return &syscall.SysProcAttr{
		Cloneflags:  syscall.CLONE_NEWNS | syscall.CLONE_NEWUSER,
		UidMappings: []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Geteuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getegid(), Size: 1}},
	}
}

// A devLog is a /dev/log that keeps what it is sent.
type devLog struct {
	mu   sync.Mutex
	said []string
}

func newDevLog(t *testing.T, path string) *devLog {
	t.Helper()
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	d := &devLog{}
	done := make(chan struct{})
	go func() {
		defer close(done)
		buf := make([]byte, 64<<10)
		for {
			n, err := conn.Read(buf)
			if err != nil {
				return
			}
			d.mu.Lock()
			d.said = append(d.said, string(buf[:n]))
			d.mu.Unlock()
		}
	}()
	t.Cleanup(func() { conn.Close(); <-done })
	return d
}

func (d *devLog) lines() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return append([]string(nil), d.said...)
}

// ownDev returns a directory for an agent, and one in it that the agent shall see as /dev.
func ownDev(t *testing.T) (dir, dev string) {
	t.Helper()
	probe := exec.Command("true")
	probe.SysProcAttr = ownMounts()
	if err := probe.Run(); err != nil {
		t.Skipf("this user cannot have mounts of its own: %v", err)
	}
	dir = kit.ShortDir(t)
	dev = filepath.Join(dir, "dev")
	if err := os.Mkdir(dev, 0o755); err != nil {
		t.Fatal(err)
	}
	for _, name := range devices {
		clitest.WriteFile(t, filepath.Join(dev, name), nil)
	}
	return dir, dev
}

// startWithSyslog starts an agent that logs to the syslog in dev.
func startWithSyslog(t *testing.T, dir, dev string) *kit.Child {
	t.Helper()
	secret, conf := filepath.Join(dir, "secret"), filepath.Join(dir, "postraft.cf")
	clitest.WriteFile(t, secret, []byte(trust.NewSecret()))
	clitest.WriteFile(t, conf, []byte("syslog = yes\nvoters = 3\nvoters = 5\n"))
	return clitest.StartChildWith(t, ownMounts(), []string{withDev + "=" + dev}, "agent", "--config", conf, "--name", "n1", "--http",
		"", "--bootstrap-expect", "1", "--data-dir", filepath.Join(dir, "data"), "--run-dir", filepath.Join(dir, "run"),
		"--secret-file", secret, "--bind", testkit.FreePort(t), "--gossip", testkit.FreePort(t))
}

// TestSyslog_DevLog ensures that an agent with --syslog writes each line to /dev/log in the facility of mail, at its
// level and under its name and pid, and nothing to standard error.
func TestSyslog_DevLog(t *testing.T) {
	t.Parallel()
	dir, dev := ownDev(t)
	said := newDevLog(t, filepath.Join(dev, "log"))
	c := startWithSyslog(t, dir, dev)
	const info, warning = syslog.LOG_MAIL | syslog.LOG_INFO, syslog.LOG_MAIL | syslog.LOG_WARNING
	form := regexp.MustCompile(fmt.Sprintf(`^<[0-9]+>[A-Z][a-z]{2} [ 0-9]{2} [0-9:]{8} postraft\[%d\]: level=`, c.Cmd.Process.Pid))
	testkit.Eventually(t, "the log has the start and the warning", func() error {
		all := strings.Join(said.lines(), "")
		for _, want := range []string{`level=INFO msg="agent started"`, `level=WARN msg=configuration`, "voters overrides line 2"} {
			if !strings.Contains(all, want) {
				return fmt.Errorf("there is no %q in %s", want, all)
			}
		}
		return nil
	})
	for _, line := range said.lines() {
		want := fmt.Sprintf("<%d>", info)
		if strings.Contains(line, "level=WARN") {
			want = fmt.Sprintf("<%d>", warning)
		}
		if !form.MatchString(line) || !strings.HasPrefix(line, want) && !strings.Contains(line, "level=ERROR") {
			t.Errorf("line %q, want it to begin with %s", line, want)
		}
	}
	if code, _ := c.End(syscall.SIGTERM); code != 0 || c.Out.String() != "" {
		t.Errorf("exit %d, standard error %q", code, c.Out.String())
	}
}

// TestSyslog_Missing ensures that an agent starts without syslog, logs to standard error meanwhile, and goes over to syslog as
// soon as that runs.
func TestSyslog_Missing(t *testing.T) {
	t.Parallel()
	dir, dev := ownDev(t)
	c := startWithSyslog(t, dir, dev)
	n := clitest.NewCLI(t, filepath.Join(dir, "run"))
	n.WaitFor("the agent is ready", func(s map[string]any) bool { return s["ready"] == true })
	awaitStart(t, c) // This also shows that standard error has the log.
	const warning = "WARNING: syslog: logging to standard error, since "
	if out := n.OK("status"); !strings.Contains(out, warning) {
		t.Errorf("there is no warning in\n%s", out)
	}
	said := newDevLog(t, filepath.Join(dev, "log"))
	testkit.Eventually(t, "the warning is gone", func() error {
		if out := n.OK("status"); strings.Contains(out, warning) {
			return fmt.Errorf("status: %s", out)
		}
		return nil
	})
	c.Cmd.Process.Signal(syscall.SIGHUP)
	testkit.Eventually(t, "syslog has what is logged", func() error {
		if all := strings.Join(said.lines(), ""); !strings.Contains(all, "configuration reloaded") {
			return fmt.Errorf("syslog has %q", all)
		}
		return nil
	})
}
