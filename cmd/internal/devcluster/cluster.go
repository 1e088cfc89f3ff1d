// Package devcluster runs the trial cluster of "postraft dev". Its agents are child processes of
// the current executable, listen on the loopback interface, and keep all files in one directory.
package devcluster

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"postraft/cluster/trust"
	"postraft/dict"
	"postraft/ops/agent"
	"postraft/ops/api"
	"postraft/ops/tables"
)

const (
	// startTimeout is how long the nodes may take to become ready.
	startTimeout = 30 * time.Second

	pollInterval = 50 * time.Millisecond

	// SampleTable is the table that a new cluster starts with.
	SampleTable = "virtual_alias"

	sampleText = `# virtual_alias_maps, as postmap(1) reads them
postmaster@example.com  root@localhost
info@example.com        alice@example.com, bob@example.com
sales@example.com       carol@example.com
@example.net            @example.com
`
)

// Config is the configuration of a Cluster.
type Config struct {
	Nodes int

	// Dir holds all files, and may be that of an earlier run. Empty means a temporary directory.
	Dir string

	// BasePort is the first port. Zero means that of the earlier run, or else any free range.
	BasePort int

	// Environ is the environment for the agents. Settings of another agent are removed from it.
	Environ []string
}

// A Cluster is a group of agents on this machine.
type Cluster struct {
	Dir   string // absolute
	Nodes []*Node

	isTemporary bool
	exitedCh    chan *Node
}

// New creates the files of a cluster and chooses its ports. The caller must call Close.
func New(config Config) (*Cluster, error) {
	c := &Cluster{
		Dir:      config.Dir,
		exitedCh: make(chan *Node, config.Nodes),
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
	if err := agent.CheckSocketDir(filepath.Join(dir, "n1", "run")); err != nil {
		return api.Errorf(api.Usage, "--dir %s: %v", dir, err)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return configError(err)
	}
	if err := ensureSecret(secretFile(dir)); err != nil {
		return configError(err)
	}

	ports, err := choosePorts(dir, config.BasePort, config.Nodes)
	if err != nil {
		return err
	}
	program, err := os.Executable()
	if err != nil {
		return configError(err)
	}
	for i := range config.Nodes {
		node := newNode(program, dir, ports, i)
		node.environ = agentEnviron(config.Environ)
		if err := os.MkdirAll(node.RunDir, 0o755); err != nil {
			return configError(err)
		}
		c.Nodes = append(c.Nodes, node)
	}
	return nil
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
	var kept []string
	for _, entry := range environ {
		if !strings.HasPrefix(entry, agent.EnvPrefix) && !strings.HasPrefix(entry, "NOTIFY_SOCKET=") {
			kept = append(kept, entry)
		}
	}
	return append(kept, agent.EnvPrefix+"CONFIG="+os.DevNull)
}

// Start starts the agents, waits until all are ready, and creates the sample table if necessary.
func (c *Cluster) Start(ctx context.Context) error {
	for _, node := range c.Nodes {
		if err := node.start(c.exitedCh); err != nil {
			return api.Errorf(api.Config, "start node %s: %v", node.Name, err)
		}
	}
	readyCtx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for _, node := range c.Nodes {
		if err := c.waitReady(readyCtx, node); err != nil {
			return err
		}
	}
	return c.ensureSampleTable(ctx)
}

// waitReady waits until a node serves lookups and knows a leader. It fails if any node exits.
func (c *Cluster) waitReady(ctx context.Context, node *Node) error {
	for {
		notReady := node.checkReady(ctx)
		if notReady == nil {
			return nil
		}
		select {
		case exited := <-c.exitedCh:
			return api.Errorf(api.Config, "node %s has exited: %s", exited.Name, exited.lastLogLine()).Advise("its log: %s", exited.LogFile)
		case <-ctx.Done():
			return api.Errorf(api.Retry, "node %s is not ready after %v: %v", node.Name, startTimeout, notReady).Advise("its log: %s", node.LogFile)
		case <-time.After(pollInterval):
		}
	}
}

// ensureSampleTable imports the sample table, unless an earlier run has left it.
func (c *Cluster) ensureSampleTable(ctx context.Context) error {
	client := c.Nodes[0].client(startTimeout)
	_, err := client.Table(ctx, SampleTable)
	if !api.HasKind(err, api.NotFound) {
		return err
	}
	content, _, err := dict.LoadSource(strings.NewReader(sampleText), dict.SourceOptions{})
	if err != nil {
		return err
	}
	_, err = client.Import(ctx, SampleTable, tables.ImportOptions{}, content.All())
	return err
}

// Exited returns the channel that receives each node once its process has exited.
func (c *Cluster) Exited() <-chan *Node {
	return c.exitedCh
}

// Close stops all agents, waits for them, and deletes a temporary directory.
func (c *Cluster) Close() {
	for _, node := range c.Nodes {
		node.terminate()
	}
	for _, node := range c.Nodes {
		node.wait()
	}
	if c.isTemporary {
		os.RemoveAll(c.Dir)
	}
}

func configError(err error) *api.Error {
	return api.Errorf(api.Config, "%v", err)
}
