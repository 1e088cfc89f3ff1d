package devcluster

import (
	"bytes"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"postraft/cluster/store"
	"postraft/dict/tablefile"
	"postraft/ops/api"
	"postraft/ops/client"
)

// stopTimeout is how long an agent may take to stop before it is killed. It is longer than
// the agent's own limit for a graceful shutdown.
const stopTimeout = 6 * time.Second

// A Node is one agent of a Cluster.
type Node struct {
	Name          string
	RunDir        string
	GossipAddress string // the address to join
	HTTPAddress   string // of the metrics and the status page; empty for the spare
	LogFile       string

	dir        string // holds all files of the node
	apiAddress string // of the HTTPS API and the console; empty except in a demo

	program string
	args    []string
	environ []string

	cmd    *exec.Cmd     // nil until the process has started
	doneCh chan struct{} // closed when the process has exited
}

// newNode returns a node with the arguments that all agents need. The caller adds those for the network.
func newNode(program, clusterDir, name string) *Node {
	dir := filepath.Join(clusterDir, name)
	n := &Node{
		Name:    name,
		RunDir:  filepath.Join(dir, "run"),
		LogFile: filepath.Join(dir, "agent.log"),
		dir:     dir,
		program: program,
		doneCh:  make(chan struct{}),
	}
	n.args = []string{
		"agent",
		"--config", os.DevNull, // The configuration of this host's real agent must not apply.
		"--name", name,
		"--data-dir", n.dataDir(),
		"--run-dir", n.RunDir,
		"--secret-file", secretFile(clusterDir),
		"--approve-all-raft",
		// These flags take lists, so a path with white space or commas needs braces.
		"--proxymap-socket", "{" + n.proxymapSocket() + "}",
		"--proxywrite-socket", "{" + n.proxywriteSocket() + "}",
	}
	return n
}

// newMember returns one of the nodes that form the cluster. The index counts from 0.
func newMember(program, clusterDir string, ports portRange, index int) *Node {
	n := newNode(program, clusterDir, "n"+strconv.Itoa(index+1))
	n.GossipAddress = ports.gossipAddress(index)
	n.HTTPAddress = ports.httpAddress(index)
	n.args = append(n.args,
		"--bind", ports.raftAddress(index),
		"--gossip", n.GossipAddress,
		"--http", n.HTTPAddress,
		"--bootstrap-expect", strconv.Itoa(ports.nodes))
	for other := range ports.nodes {
		if other != index {
			n.args = append(n.args, "--join", ports.gossipAddress(other))
		}
	}
	if ports.withConsole {
		n.apiAddress = ports.apiAddress(index)
		n.args = append(n.args, "--api", n.apiAddress)
	}
	return n
}

// newSpare returns a node that waits for "postraft join". Nobody needs its addresses in advance, so the kernel chooses its ports.
func newSpare(program, clusterDir string) (*Node, error) {
	addresses, err := unusedAddresses(2)
	if err != nil {
		return nil, err
	}
	n := newNode(program, clusterDir, "spare")
	n.GossipAddress = addresses[0]
	n.args = append(n.args, "--gossip", n.GossipAddress, "--bind", addresses[1], "--http", "")
	return n, nil
}

func (n *Node) dataDir() string {
	return filepath.Join(n.dir, "data")
}

func (n *Node) proxymapSocket() string {
	return filepath.Join(n.RunDir, "proxymap")
}

func (n *Node) proxywriteSocket() string {
	return filepath.Join(n.RunDir, "proxywrite")
}

// startArgs returns the arguments for the next start of the agent. A node that has left the cluster can only return as a new one.
func (n *Node) startArgs() []string {
	if store.Dir(n.dataDir()).Has(store.LeftMark) {
		return append(slices.Clone(n.args), "--reset")
	}
	return n.args
}

// start starts the agent. The node is sent to exitedCh when the process exits.
func (n *Node) start(exitedCh chan<- *Node) error {
	logFile, err := os.OpenFile(n.LogFile, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer logFile.Close() // the child has its own descriptor

	cmd := exec.Command(n.program, n.startArgs()...)
	cmd.Stdout = logFile
	cmd.Stderr = logFile
	cmd.Env = n.environ
	cmd.SysProcAttr = childAttributes()

	startedCh := make(chan error)
	go func() {
		// Pdeathsig fires when the thread that started the child exits, so that thread must be kept.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		err := cmd.Start()
		startedCh <- err
		if err != nil {
			return
		}
		cmd.Wait() // ExitStatus reports the result
		close(n.doneCh)
		exitedCh <- n
	}()
	if err := <-startedCh; err != nil {
		return err
	}
	n.cmd = cmd
	return nil
}

func (n *Node) client(timeout time.Duration) *client.Client {
	return client.New(filepath.Join(n.RunDir, api.AdminSocket), timeout)
}

// checkRunning returns nil if the agent answers on its admin socket.
func (n *Node) checkRunning(ctx context.Context) error {
	_, err := n.client(startTimeout).Status(ctx)
	return err
}

// checkReady returns nil if the node serves lookups and knows a leader, and otherwise the reason.
func (n *Node) checkReady(ctx context.Context) error {
	// The caller limits the time. On an overloaded host, every answer of a healthy agent can take several seconds.
	status, err := n.client(startTimeout).Status(ctx)
	switch {
	case err != nil:
		return err
	case !status.Ready:
		return errors.New(status.NotReady)
	case status.Leader == "":
		return errors.New("no leader yet")
	default:
		return nil
	}
}

// PID returns the process ID of a node that has been started.
func (n *Node) PID() int {
	return n.cmd.Process.Pid
}

// ExitStatus waits for the process to exit, and describes how it did, such as "exit status 1".
func (n *Node) ExitStatus() string {
	<-n.doneCh
	return n.cmd.ProcessState.String()
}

// AgentCommand returns the shell command that starts the agent.
func (n *Node) AgentCommand() string {
	return n.shellCommand(n.startArgs()...)
}

// ClientCommand returns the start of a shell command that talks to the agent.
func (n *Node) ClientCommand() string {
	return n.shellCommand("--run-dir", n.RunDir)
}

func (n *Node) shellCommand(args ...string) string {
	words := []string{tablefile.ShellQuote(n.program)}
	for _, arg := range args {
		words = append(words, tablefile.ShellQuote(arg))
	}
	return strings.Join(words, " ")
}

// lastLogLine returns the last line of the log, which after a failed start is the error.
func (n *Node) lastLogLine() string {
	log, err := os.ReadFile(n.LogFile)
	if err != nil {
		return err.Error()
	}
	log = bytes.TrimSpace(log)
	return string(log[bytes.LastIndexByte(log, '\n')+1:])
}

func (n *Node) terminate() {
	if n.cmd != nil {
		n.cmd.Process.Signal(syscall.SIGTERM)
	}
}

// wait waits for the process to exit, and kills it after stopTimeout.
func (n *Node) wait() {
	if n.cmd == nil {
		return
	}
	select {
	case <-n.doneCh:
	case <-time.After(stopTimeout):
		n.cmd.Process.Kill()
		<-n.doneCh
	}
}
