// Package devcluster runs the local cluster of "postraft dev". Its agents are child processes of
// the current executable, listen on the loopback interface, and keep all files in one directory.
package devcluster

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"postraft/cluster/trust"
	agentconfig "postraft/ops/agent/config"
	"postraft/ops/api"
)

const (
	// startTimeout is how long the nodes may take to become ready.
	startTimeout = 30 * time.Second

	pollInterval = 50 * time.Millisecond

	// minNodesForSpare keeps the quorum from depending on the spare, whose ports change with each run.
	minNodesForSpare = 3
)

// Config is the configuration of a Cluster.
type Config struct {
	Nodes int

	// Dir holds all files, and may be that of an earlier run. Empty means a temporary directory.
	Dir string

	// BasePort is the first port. Zero means that of the earlier run, or else any free range.
	BasePort int

	// Demo adds the sample site with its Postfix configuration, and the console. Without it, the cluster
	// has only SampleTable and no token, which scripts rely on.
	Demo bool

	// Environ is the environment for the agents. Settings of another agent are removed from it.
	Environ []string
}

// A Cluster is a group of agents on this machine.
type Cluster struct {
	Dir   string  // absolute
	Nodes []*Node // the members at the start

	// Spare is a running agent that is not a member yet, so that the user can try "postraft join". It is nil unless the cluster is a
	// demo with at least minNodesForSpare nodes.
	Spare *Node

	ports       portRange
	isDemo      bool
	console     *console // nil until a demo has started
	isTemporary bool
	exitedCh    chan *Node
}

// New creates the files of a cluster and chooses its ports. The caller must call Close.
func New(config Config) (*Cluster, error) {
	c := &Cluster{
		Dir:    config.Dir,
		isDemo: config.Demo,
	}
	if c.Dir == "" {
		dir, err := os.MkdirTemp("", "postraft-dev-")
		if err != nil {
			return nil, configError(err)
		}
		c.Dir = dir
		c.isTemporary = true
	}
	if err := c.prepare(config); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

func (c *Cluster) prepare(config Config) error {
	dir, err := filepath.Abs(c.Dir)
	if err != nil {
		return configError(err)
	}
	c.Dir = dir
	if err := agentconfig.CheckSocketDir(filepath.Join(dir, "n1", "run")); err != nil {
		return api.Errorf(api.Usage, "--dir %s: %v", dir, err)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return configError(err)
	}
	if err := ensureSecret(secretFile(dir)); err != nil {
		return configError(err)
	}
	if c.isDemo {
		if err := writePostfixConfig(c.PostfixDir()); err != nil {
			return configError(err)
		}
	}

	c.ports, err = choosePorts(dir, config)
	if err != nil {
		return err
	}
	program, err := os.Executable()
	if err != nil {
		return configError(err)
	}
	for i := range config.Nodes {
		c.Nodes = append(c.Nodes, newMember(program, dir, c.ports, i))
	}
	if c.isDemo && config.Nodes >= minNodesForSpare {
		c.Spare, err = newSpare(program, dir)
		if err != nil {
			return configError(err)
		}
	}
	c.exitedCh = make(chan *Node, len(c.Agents()))
	for _, node := range c.Agents() {
		if err := c.prepareNode(node, config.Environ); err != nil {
			return configError(err)
		}
	}
	return nil
}

func (c *Cluster) prepareNode(node *Node, environ []string) error {
	node.environ = agentEnviron(environ)
	if err := os.MkdirAll(node.RunDir, 0o755); err != nil {
		return err
	}
	if !c.isDemo {
		return nil
	}
	node.args = append(node.args, "--postfix-config", c.PostfixDir())
	return node.preparePostmap()
}

// Agents returns all nodes, including the spare.
func (c *Cluster) Agents() []*Node {
	if c.Spare == nil {
		return c.Nodes
	}
	return append(slices.Clone(c.Nodes), c.Spare)
}

// SecondNode returns the node on which to look for a change that was made on the first. A cluster of one has only the first.
func (c *Cluster) SecondNode() *Node {
	return c.Nodes[min(1, len(c.Nodes)-1)]
}

// PostfixDir returns the directory in which a demo has its main.cf and master.cf.
func (c *Cluster) PostfixDir() string {
	return filepath.Join(c.Dir, "postfix")
}

func secretFile(dir string) string {
	return filepath.Join(dir, "secret")
}

// ensureSecret creates a secret file, unless an earlier run has left one.
func ensureSecret(path string) error {
	_, err := os.Stat(path)
	if !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return os.WriteFile(path, []byte(trust.NewSecret()+"\n"), 0o600)
}

// agentEnviron removes everything from an environment that belongs to this host's real agent.
func agentEnviron(environ []string) []string {
	return slices.DeleteFunc(slices.Clone(environ), func(entry string) bool {
		return strings.HasPrefix(entry, agentconfig.EnvPrefix) || strings.HasPrefix(entry, "NOTIFY_SOCKET=")
	})
}

// Start starts the agents, waits until all are ready, and creates the sample tables if necessary.
// A demo also starts serving the console.
func (c *Cluster) Start(ctx context.Context) error {
	for _, node := range c.Agents() {
		if err := node.start(c.exitedCh); err != nil {
			return api.Errorf(api.Config, "start node %s: %v", node.Name, err)
		}
	}
	readyCtx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for _, node := range c.Nodes {
		if err := c.waitFor(readyCtx, node, node.checkReady); err != nil {
			return err
		}
	}
	if c.Spare != nil {
		if err := c.waitFor(readyCtx, c.Spare, c.Spare.checkRunning); err != nil {
			return err
		}
	}

	client := c.Nodes[0].client(startTimeout)
	if !c.isDemo {
		return ensureTables(ctx, client, []siteTable{sampleTable()})
	}
	if err := ensureTables(ctx, client, siteTables()); err != nil {
		return err
	}
	console, err := startConsole(ctx, c.ports.consoleAddress(), c.Nodes)
	if err != nil {
		return err
	}
	c.console = console
	return nil
}

// LoginLink returns the URL that opens the console of a started demo, already logged in.
func (c *Cluster) LoginLink() string {
	return c.console.loginLink
}

// waitFor waits until a check of a node succeeds. It fails if any node exits.
func (c *Cluster) waitFor(ctx context.Context, node *Node, check func(context.Context) error) error {
	var notReady error
	for {
		err := check(ctx)
		if err == nil {
			return nil
		}
		// A check that the deadline has cut short says nothing about the node, so the previous reason is kept.
		if notReady == nil || ctx.Err() == nil {
			notReady = err
		}
		select {
		case exited := <-c.exitedCh:
			return api.Errorf(api.Config, "node %s has exited: %s", exited.Name, exited.lastLogLine()).Advise("see %s", exited.LogFile)
		case <-ctx.Done():
			return api.Errorf(api.Retry, "node %s is not ready after %v: %v", node.Name, startTimeout, notReady).Advise("see %s", node.LogFile)
		case <-time.After(pollInterval):
		}
	}
}

// Exited returns the channel that receives each node once its process has exited.
func (c *Cluster) Exited() <-chan *Node {
	return c.exitedCh
}

// Close stops all agents, waits for them, and deletes a temporary directory.
func (c *Cluster) Close() {
	if c.console != nil {
		c.console.close()
	}
	for _, node := range c.Agents() {
		node.terminate()
	}
	for _, node := range c.Agents() {
		node.wait()
	}
	if c.isTemporary {
		os.RemoveAll(c.Dir)
	}
}

func configError(err error) *api.Error {
	return api.Errorf(api.Config, "%v", err)
}
