// Package clustertest runs whole clusters in one process, for tests. The nodes use loopback addresses and temporary directories.
// Below testkit.Simulate, they use a simulated network instead of sockets.
package clustertest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/internal/simnet"
	"postraft/cluster/peer"
	"postraft/cluster/trust"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
)

// A Cluster is a group of nodes with the same secret. Its methods fail the test instead of returning errors.
type Cluster struct {
	t      testing.TB
	Secret string
	Nodes  []*Node

	dir      string       // contains the directories of the nodes
	network  peer.Network // nil unless the test is simulated
	lastPort int          // of the simulated network
}

// A Node is one node of a Cluster. It keeps its directory and addresses when it is killed, so that Start can start it again.
type Node struct {
	*cluster.Node // the node that runs, or ran last
	Config        cluster.Config
	c             *Cluster
}

// An Edit changes the configuration of a node before its first start; nil changes nothing.
type Edit = func(*cluster.Config)

// heartbeat is the heartbeat timeout of the nodes. It is twice the default, because the machine may be busy.
const heartbeat = time.Second

// soloHeartbeat is the heartbeat timeout of a cluster with one node. That node waits for one timeout before it elects itself,
// and it has no followers whose delays could depose it.
const soloHeartbeat = 50 * time.Millisecond

// New starts n nodes that form a cluster, and waits until all are ready. A test that adds nodes to a cluster of one must pass
// Growing.
func New(t testing.TB, n int, edits ...Edit) *Cluster {
	t.Helper()
	c := &Cluster{t: t, Secret: trust.NewSecret()}
	if testkit.IsSimulated() {
		c.network = simnet.New().Host(netip.MustParseAddr("127.0.0.1"))
	}
	// No test here cuts the power, so syncs to a disk would only take time. A benchmark has to include that time.
	if _, isBenchmark := t.(*testing.B); isBenchmark {
		c.dir = t.TempDir()
	} else {
		c.dir = testkit.MemoryDir(t)
	}
	expect := func(cfg *cluster.Config) {
		cfg.BootstrapExpect = n
		if n == 1 {
			cfg.HeartbeatTimeout = soloHeartbeat
		}
	}
	for range n {
		c.Add(append([]Edit{expect}, edits...)...)
	}
	for _, node := range c.Nodes {
		node.WaitReady()
	}
	return c
}

// Growing is the Edit for a cluster that starts with one node and will have more. It restores the usual heartbeat timeout.
func Growing(cfg *cluster.Config) {
	cfg.HeartbeatTimeout = heartbeat
}

// Add starts one more node, which joins the first ones. With -short it skips the test instead of starting a second node on
// the real clock, because elections and failure detection take seconds.
func (c *Cluster) Add(edits ...Edit) *Node {
	c.t.Helper()
	if testing.Short() && len(c.Nodes) > 0 && c.network == nil {
		c.t.Skip("the test needs several nodes")
	}
	level := slog.LevelError + 1
	if os.Getenv("POSTRAFT_TEST_LOG") != "" {
		level = slog.LevelDebug
	}
	name := fmt.Sprintf("n%d", len(c.Nodes)+1)
	node := &Node{c: c, Config: cluster.Config{
		Name: name, DataDir: filepath.Join(c.TempDir(), name), Version: "test", StableFor: 300 * time.Millisecond,
		Secrets:          trust.Secrets{c.Secret},
		HeartbeatTimeout: heartbeat,
		CheckEvery:       time.Hour, // else the repair of tables that differ would hide the fault
		Bind:             c.FreePort(), Gossip: c.FreePort(),
		Network:   c.network,
		Advertise: "127.0.0.1", GossipIP: net.IPv4(127, 0, 0, 1),
		Logger: slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: level})),
	}}
	for _, other := range c.Nodes {
		node.Config.Join = append(node.Config.Join, other.Config.Gossip)
	}
	for _, edit := range edits {
		if edit != nil {
			edit(&node.Config)
		}
	}
	c.Nodes = append(c.Nodes, node)
	node.Start()
	c.t.Cleanup(node.Kill)
	return node
}

// FreePort returns an unused address on the network of the cluster.
func (c *Cluster) FreePort() string {
	if c.network == nil {
		return testkit.FreePort(c.t)
	}
	c.lastPort++
	return fmt.Sprintf("127.0.0.1:%d", 10000+c.lastPort)
}

// TempDir returns a directory for a node. It is removed after the test has ended all nodes.
func (c *Cluster) TempDir() string {
	dir, err := os.MkdirTemp(c.dir, "")
	if err != nil {
		c.t.Fatal(err)
	}
	return dir
}

// Start starts the node again on the same directory and addresses.
func (n *Node) Start() {
	n.c.t.Helper()
	var err error
	n.Node, err = cluster.Open(n.Config)
	n.must(err)
}

// Kill ends the node without a leadership transfer. It may have ended already.
func (n *Node) Kill() {
	if n.Node != nil {
		n.Close()
	}
}

// WaitReady waits until the node answers lookups.
func (n *Node) WaitReady() {
	n.c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), testkit.Patience)
	defer cancel()
	if err := n.Node.WaitReady(ctx); err != nil {
		n.c.t.Fatalf("%s: %v; status %+v", n.Config.Name, err, n.Status())
	}
}

// Put writes an entry through this node.
func (n *Node) Put(table, key, value string) {
	n.c.t.Helper()
	n.must(n.TryPut(table, key, value, testkit.Patience))
}

// TryPut is Put for writes that may fail.
func (n *Node) TryPut(table, key, value string, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	_, err := n.write(ctx, fsm.Op{Table: table, Kind: fsm.OpUpdate, Key: []byte(key), Value: []byte(value)})
	return err
}

// Delete removes an entry through this node.
func (n *Node) Delete(ctx context.Context, table, key string) (found bool, err error) {
	return n.write(ctx, fsm.Op{Table: table, Kind: fsm.OpDelete, Key: []byte(key)})
}

func (n *Node) write(ctx context.Context, op fsm.Op) (done bool, err error) {
	r, err := n.Write(ctx, op)
	if err != nil {
		return false, err
	}
	status, err := r.OpStatus(op.Table)
	return err == nil && status == fsm.OpDone, err
}

// Create makes an empty hash table through this node.
func (n *Node) Create(table string) {
	n.c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), testkit.Patience)
	defer cancel()
	r, err := n.Apply(ctx, &fsm.Command{Body: &fsm.Create{Table: table, Type: dict.TypeHash}})
	n.must(cmp.Or(err, r.Err()))
}

// must ends the test with an error of this node.
func (n *Node) must(err error) {
	n.c.t.Helper()
	if err != nil {
		n.c.t.Fatalf("%s: %v", n.Config.Name, err)
	}
}

// Lookup looks up a key in the tables that this node has. The program itself uses package ops/tables for that.
func (n *Node) Lookup(table, key string) (value []byte, found bool, err error) {
	if err := n.CheckServing(table); err != nil {
		return nil, false, err
	}
	value, found, err = n.FSM().State().Lookup(table, []byte(key))
	if err == nil && !found {
		err = n.CheckComplete()
	}
	return value, found, err
}

// Want looks a key up on this node; an empty value means that there must be none.
func (n *Node) Want(table, key, value string) {
	n.c.t.Helper()
	v, found, err := n.Lookup(table, key)
	if err != nil || found != (value != "") || string(v) != value {
		n.c.t.Fatalf("%s: lookup %s %s: %q %v %v, want %q", n.Config.Name, table, key, v, found, err, value)
	}
}

// Leader waits for a leader among the running nodes and returns it.
func (c *Cluster) Leader() *Node {
	c.t.Helper()
	var leader *Node
	c.Eventually("there is a leader", func() error {
		at := slices.IndexFunc(c.Nodes, func(n *Node) bool { return n.running() && n.Status().State == "leader" })
		if at < 0 {
			return errors.New("none")
		}
		leader = c.Nodes[at]
		return nil
	})
	return leader
}

// Followers returns the running nodes but the leader.
func (c *Cluster) Followers() []*Node {
	leader := c.Leader()
	return slices.DeleteFunc(slices.Clone(c.Nodes), func(n *Node) bool { return n == leader || !n.running() })
}

func (n *Node) running() bool {
	if n.Node == nil {
		return false
	}
	select {
	case <-n.Done():
		// The state alone does not tell: raft sets it back to follower if it handles a message of the leader during its shutdown.
		return false
	default:
		return n.Status().State != "shutdown"
	}
}

// Agree waits until all running nodes have equal tables and answer lookups.
func (c *Cluster) Agree() {
	c.t.Helper()
	c.Eventually("all nodes agree", func() error {
		var first string
		for _, n := range c.Nodes {
			if !n.running() {
				continue
			}
			status := n.Status()
			tables := fmt.Sprint(status.Tables)
			if first = cmp.Or(first, tables); tables != first || !status.Ready {
				return fmt.Errorf("%s has %s, another node %s; not ready: %q", n.Config.Name, tables, first, status.NotReady)
			}
		}
		return nil
	})
}

// Eventually waits until check returns nil.
func (c *Cluster) Eventually(what string, check func() error) {
	c.t.Helper()
	testkit.Eventually(c.t, what, check)
}
