package kit

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"postraft/cluster/trust"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/client"
)

// An Agent is a node whose process a test starts, ends and starts again. A test may change the exported fields before each start.
type Agent struct {
	*Child // the most recent process; nil before the first start

	Name   string
	Dir    string // has the directories "data" and "run"
	Secret string // the path of the secret file
	Gossip string // the address at which other agents join

	Program string
	Args    []string // A flag that is appended replaces an earlier one, unless the flag takes a list.
	Env     []string // is added to the environment of the test
	Thread  *Thread  // starts the process; may be nil

	t          testing.TB
	attributes *syscall.SysProcAttr
}

// An AgentConfig says which program runs where.
type AgentConfig struct {
	Program    string
	Name       string
	Dir        string
	SecretFile string // the name of the file in Dir; empty means "secret"
}

// NewAgent returns an agent on free ports that has not been started. It needs its secret file, and a flag that tells it how to find
// or form a cluster.
func NewAgent(t testing.TB, config AgentConfig) *Agent {
	t.Helper()
	a := &Agent{
		Name:    config.Name,
		Dir:     config.Dir,
		Secret:  filepath.Join(config.Dir, cmp.Or(config.SecretFile, "secret")),
		Gossip:  testkit.FreePort(t),
		Program: config.Program,
		t:       t,
	}
	a.Args = []string{
		"agent",
		"--name", a.Name,
		"--data-dir", a.Path("data"),
		"--run-dir", a.Path("run"),
		"--secret-file", a.Secret,
		"--bind", testkit.FreePort(t),
		"--gossip", a.Gossip,
		"--http", "",
	}
	return a
}

// A ClusterConfig describes the agents of a new cluster.
type ClusterConfig struct {
	Size       int
	Program    string
	SecretFile string // as in AgentConfig
}

// NewCluster returns the agents n1, n2 and so on, which form a cluster once all have been started.
func NewCluster(t testing.TB, config ClusterConfig) []*Agent {
	t.Helper()
	secret := []byte(trust.NewSecret() + "\n")
	newDir := ShortDir
	if config.Size > 1 {
		newDir = MemoryDir // Slow syncs would cause elections.
	}
	var agents []*Agent
	var addresses []string
	for i := range config.Size {
		a := NewAgent(t, AgentConfig{
			Program:    config.Program,
			Name:       fmt.Sprint("n", i+1),
			Dir:        newDir(t),
			SecretFile: config.SecretFile,
		})
		Must(t, os.WriteFile(a.Secret, secret, 0o600))
		agents = append(agents, a)
		addresses = append(addresses, a.Gossip)
	}

	for _, a := range agents {
		a.Args = append(a.Args, "--bootstrap-expect", strconv.Itoa(config.Size))
		if config.Size > 1 {
			a.Args = append(a.Args, "--join", strings.Join(addresses, ","))
		}
	}
	return agents
}

// ReportTo makes later failures those of another test, such as a subtest that uses its parent's agent.
func (a *Agent) ReportTo(t testing.TB) {
	a.t = t
}

// Path returns the path of a file in the agent's directory.
func (a *Agent) Path(name string) string {
	return filepath.Join(a.Dir, name)
}

// Socket returns the path of a socket in the agent's run directory.
func (a *Agent) Socket(name string) string {
	return filepath.Join(a.Dir, "run", name)
}

// RunAs makes the agent run as another user, who gets its directory and its secret. It needs root.
func (a *Agent) RunAs(user string) {
	a.t.Helper()
	account := LookupAccount(a.t, user)
	account.Own(a.t, a.Dir)
	account.Own(a.t, a.Secret)
	a.attributes = account.ProcessAttributes()
}

// Start starts a process, and does not wait for it.
func (a *Agent) Start() {
	a.t.Helper()
	cmd := exec.Command(a.Program, a.Args...)
	cmd.Env = append(os.Environ(), a.Env...)
	cmd.SysProcAttr = a.attributes
	a.Child = StartChild(a.t, a.Thread, cmd)
}

// Kill ends the process with SIGKILL.
func (a *Agent) Kill() {
	a.t.Helper()
	a.End(syscall.SIGKILL)
}

// Admin returns a client of the agent's admin socket.
func (a *Agent) Admin(timeout time.Duration) *client.Client {
	return client.New(a.Socket(api.AdminSocket), timeout)
}

// Status returns what "postraft status" shows.
func (a *Agent) Status() (api.Status, error) {
	return a.Admin(testkit.Patience).Status(a.t.Context())
}

// AwaitStatus waits for a status that check accepts, and returns that status. The caller can rely on what check has seen in it.
func (a *Agent) AwaitStatus(what string, check func(api.Status) error) api.Status {
	a.t.Helper()
	var status api.Status
	testkit.Eventually(a.t, a.Name+": "+what, func() error {
		var err error
		status, err = a.Status()
		if err != nil {
			return err
		}
		return check(status)
	})
	return status
}

// AwaitReady waits until the agent answers lookups and knows a leader, in a cluster of at least so many voters.
func (a *Agent) AwaitReady(voters int) {
	a.t.Helper()
	a.AwaitStatus("it is ready", func(status api.Status) error {
		if !status.Ready || status.Leader == "" || len(status.Voters) < voters {
			return fmt.Errorf("the status is %+v", status)
		}
		return nil
	})
}

// Command runs an operator's command for this agent, in a process of its own. See the function Command for the results.
func (a *Agent) Command(stdin string, args ...string) (output string, code int) {
	a.t.Helper()
	return Command(a.t, stdin, a.Program, slices.Concat(args, []string{"--run-dir", a.Path("run")})...)
}

// Must is Command for a command that has to succeed.
func (a *Agent) Must(stdin string, args ...string) string {
	a.t.Helper()
	output, code := a.Command(stdin, args...)
	if code != 0 {
		a.t.Fatalf("postraft %s on %s: exit code %d\n%s", strings.Join(args, " "), a.Name, code, output)
	}
	return output
}
