package chaos

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"postraft/cmd/internal/kit"
	apiclient "postraft/ops/client"
)

// A node is one agent of the cluster, with its disk, network namespace and clock.
type node struct {
	name    string
	number  int // from 0
	dir     string
	binary  string
	args    []string
	sandbox *kit.Thread
	disk    *disk // nil if the data directory is a plain directory
	clock   clock
	log     *os.File

	mu      sync.Mutex
	process *kit.Process
	frozen  bool     // by SIGSTOP
	mayEnd  bool     // the process may end without a violation
	outages []outage // times at which the node need not answer
}

// An outage is a time in which a node need not answer. until is zero while it lasts.
type outage struct{ from, until time.Time }

func (n *node) runDir() string  { return filepath.Join(n.dir, "run") }
func (n *node) dataDir() string { return filepath.Join(n.dir, "data") }

func (n *node) socket(service string) string { return filepath.Join(n.runDir(), service) }

// replyTimeout is much longer than the limits that session checks.
const replyTimeout = 25 * time.Second

// proxymap returns a client of one of the agent's sockets. Unlike Postfix it repeats no request, so each write is sent only once.
func (n *node) proxymap(service string) *kit.Proxymap {
	return &kit.Proxymap{Socket: n.socket(service), Timeout: replyTimeout}
}

// admin returns a client of the agent's operator API.
func (n *node) admin(timeout time.Duration) *apiclient.Client {
	return apiclient.New(n.socket("admin.sock"), timeout)
}

// start starts the agent, unless it runs already.
func (n *node) start() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.process != nil {
		return nil
	}
	if n.disk != nil {
		n.disk.dropCache()
	}
	cmd := exec.Command(n.binary, n.args...)
	cmd.Stderr = n.log
	cmd.Env = append(os.Environ(), clockVariable+"="+n.clock.path, "GOTRACEBACK=all", "GORACE=halt_on_error=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	p, err := kit.StartProcess(n.sandbox, cmd)
	if err != nil {
		return fmt.Errorf("start %s: %w", n.name, err)
	}
	n.process, n.frozen, n.mayEnd = p, false, false
	n.endOutageLocked()
	return nil
}

// beginOutageLocked begins an outage, endOutageLocked ends it half a second later: earlier requests may still be answered late.
func (n *node) beginOutageLocked() {
	if k := len(n.outages); k == 0 || !n.outages[k-1].until.IsZero() {
		n.outages = append(n.outages, outage{from: time.Now()})
	}
}

func (n *node) endOutageLocked() {
	if k := len(n.outages); k > 0 && n.outages[k-1].until.IsZero() {
		n.outages[k-1].until = time.Now().Add(500 * time.Millisecond)
	}
	if len(n.outages) > 64 {
		n.outages = n.outages[32:]
	}
}

// hadOutage reports whether an outage overlaps the time between from and until.
func (n *node) hadOutage(from, until time.Time) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, o := range n.outages {
		if o.from.Before(until) && (o.until.IsZero() || o.until.After(from)) {
			return true
		}
	}
	return false
}

// running returns the process, nil if the agent does not run.
func (n *node) running() *kit.Process {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.process
}

// end sends a signal and waits for the end of the process.
func (n *node) end(s syscall.Signal, timeout time.Duration) error {
	n.mu.Lock()
	p := n.process
	n.mayEnd = true
	n.beginOutageLocked()
	n.mu.Unlock()
	if p == nil {
		return nil
	}
	err := p.Cmd.Process.Signal(s)
	if err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("signal %v to %s: %w", s, n.name, err)
	}
	return n.waitForEnd(timeout)
}

// waitForEnd waits until the process has ended, after a signal or after the node has left the cluster.
func (n *node) waitForEnd(timeout time.Duration) error {
	n.mu.Lock()
	p := n.process
	n.mayEnd = true
	n.mu.Unlock()
	if p == nil {
		return nil
	}
	if err := p.Wait(timeout); err != nil {
		return fmt.Errorf("%s: %w", n.name, err)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.process, n.frozen = nil, false
	n.beginOutageLocked()
	return nil
}

// kill ends the process at once. It first ends the disk's faults, because a process cannot end during a file operation that
// hangs.
func (n *node) kill() error {
	if n.disk != nil {
		n.disk.setBehavior(diskBehavior{})
	}
	return n.end(syscall.SIGKILL, 20*time.Second)
}

// freeze stops the process with SIGSTOP. thaw continues it.
func (n *node) freeze() error { return n.hold(syscall.SIGSTOP, true) }
func (n *node) thaw() error   { return n.hold(syscall.SIGCONT, false) }

func (n *node) hold(s syscall.Signal, frozen bool) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.process == nil || n.frozen == frozen {
		return nil
	}
	if frozen {
		n.beginOutageLocked()
	} else {
		n.endOutageLocked()
	}
	n.frozen = frozen
	return n.process.Cmd.Process.Signal(s)
}

// endedUnexpectedly reports whether the process has ended unexpectedly, and how.
func (n *node) endedUnexpectedly() (how string, ended bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.process == nil || n.mayEnd || !n.process.HasExited() {
		return "", false
	}
	return fmt.Sprint(n.process.Err()), true
}

// wipe empties the disk. The process must have ended.
func (n *node) wipe() error {
	if n.disk != nil {
		return n.disk.wipe()
	}
	return errors.Join(os.RemoveAll(n.dataDir()), os.MkdirAll(n.dataDir(), 0o700))
}

func (n *node) close() error {
	err := n.kill()
	if n.disk != nil {
		err = errors.Join(err, n.disk.unmount())
	}
	n.sandbox.Close()
	return errors.Join(err, n.log.Close())
}
