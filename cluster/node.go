package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"postraft/cluster/gossip"
	"postraft/cluster/internal/disk"
	"postraft/cluster/internal/event"
	"postraft/cluster/internal/freshness"
	"postraft/cluster/internal/writequeue"
	"postraft/cluster/peer"
	"postraft/cluster/store"
	"postraft/cluster/trust"
	"postraft/dict/base/throttle"
	"postraft/dict/base/wait"
	"postraft/fsm"
)

// maxWarnings is how many different warnings a node logs in a minute. That is enough for several about each member.
const maxWarnings = 2000

// A Node is a running member of a cluster. Its methods may be called from any goroutine.
type Node struct {
	*nodeBase
	disk       *disk.Disk             // data directory, with raft's log and snapshots
	identity   *trust.Identity        // secrets and certificates
	fsm        *fsm.FSM               // the replicated tables
	port       *peer.Port             // TCP port for the other nodes
	members    *gossip.Members        // the nodes that gossip knows
	raft       *raftNode              // this node's server in the raft cluster
	peers      *peers                 // sends requests to other nodes
	queue      *writequeue.Queue      // this node's writes, on their way to the leader
	cacheQueue *writequeue.Queue      // the same for the caches of Postfix; see ApplyCache
	lookups    *lookupGuard           // decides whether lookups may be answered
	survey     *survey                // finds conflicts with other agents
	bootstrap  *bootstrapper          // forms a new cluster
	leader     atomic.Pointer[leader] // nil while this node does not lead
	tasks      sync.WaitGroup
	done       chan struct{} // closed when the node has ended

	watched   atomic.Pointer[[]WatchedFile] // of this node
	lastProbe atomic.Pointer[memberProbe]   // nil until the members have been listed

	leaderIndex *leaderIndex // for CatchUp
	epoch       atomic.Int64 // the clockEpoch of the agreed time; 0 until a leader has told it
}

// A nodeBase is what all parts of a node share from Open to Close.
type nodeBase struct {
	cfg      Config
	id       string // raft server id: NAME/RANDOM
	openedAt time.Time
	logger   *slog.Logger
	events   *event.Counters
	report   atomic.Pointer[report] // of the leader, about all members
	ctx      context.Context        // ends with the node; its cause is the reason
	cancel   context.CancelCauseFunc
}

// uptime returns the node's own clock: the monotonic time since it was opened.
func (p *nodeBase) uptime() time.Duration { return time.Since(p.openedAt) }

// fail stops the node because of an error that it cannot recover from.
func (p *nodeBase) fail(err error) {
	p.logger.Error("node is stopping", "err", err)
	p.cancel(err)
}

// Open starts a node. It does not wait for a leader or for other nodes, unless it needs them to repair a damaged data directory. If
// that is not possible, the error wraps store.ErrDamaged, and the directory is unchanged.
func Open(cfg Config) (*Node, error) {
	if err := cfg.setDefaults(); err != nil {
		return nil, err
	}
	logger := throttle.New(maxWarnings).Logger(cfg.Logger, "member").With("node", cfg.Name)
	p := &nodeBase{cfg: cfg, openedAt: time.Now(), logger: logger, events: event.NewCounters()}
	p.report.Store(&report{AllWatched: cfg.WatchedFiles})
	p.ctx, p.cancel = context.WithCancelCause(context.Background())
	n := &Node{nodeBase: p, done: make(chan struct{})}
	n.SetWatchedFiles(cfg.WatchedFiles)
	err := n.start()
	context.AfterFunc(n.ctx, n.shutdown) // Close waits for it
	if err != nil {
		n.Close()
		if errors.Is(err, store.ErrDamaged) {
			err = fmt.Errorf("%w. %s", err, damageAdvice(cfg))
		}
		return nil, fmt.Errorf("start node %s: %w", cfg.Name, err)
	}
	return n, nil
}

func (n *Node) start() (err error) {
	n.disk, err = disk.Open(disk.Config{
		Dir:           store.Dir(n.cfg.DataDir),
		NodeName:      n.cfg.Name,
		LeaderLease:   n.cfg.leaderLease(),
		Stores:        store.Options{LogFault: n.cfg.LogFault, TermFault: n.cfg.TermFault},
		Events:        n.events,
		Logger:        n.logger,
		Tables:        fsm.Options{MaxTableBytes: n.cfg.MaxTableBytes, OnFatal: n.fail, Logger: n.logger},
		RequestRepair: n.requestRepair,
	})
	if err != nil {
		return err
	}
	n.id = n.disk.ServerID
	n.fsm = n.disk.Tables
	// Lookups need no certificate. After an error the node accepts no other one, until ReloadCertificates has worked.
	n.identity, _ = trust.New(n.cfg.trustConfig(n.id))
	n.port, err = n.listen(n.identity)
	if err != nil {
		return err
	}
	n.connectParts()
	if err := n.raft.start(); err != nil {
		return err
	}
	if err := n.members.Start(n.identity.GossipKeys()); err != nil {
		return fmt.Errorf("start gossip on %s: %w", n.cfg.Gossip, err)
	}
	n.port.Serve(n.serveRequest) // last: a request may need any part
	sender := newSender(n, n.queue)
	cacheSender := newSender(n, n.cacheQueue)
	for _, task := range []func(){
		n.raft.transport.forwardRequests, n.leadWhenElected, n.survey.run,
		n.watchCertificate, n.bootstrap.run, n.raft.limitLog, n.raft.keepSnapshotReadable,
		func() { n.raft.watchLeader(n.port) },
		func() { n.disk.Watch(n.ctx) },
		func() { n.disk.SaveClusterID(n.ctx) },
		func() { n.members.Run(n.ctx) },
		func() { sender.run(n.ctx) },
		func() { cacheSender.run(n.ctx) },
		n.lookups.tickUntilEnd, n.markReady, n.askForProofs, n.sendAddress, n.exchangeProgress,
	} {
		n.tasks.Go(task)
	}
	return nil
}

// listen opens the TCP port for the other nodes.
func (n *Node) listen(identity *trust.Identity) (*peer.Port, error) {
	return peer.Listen(peer.Config{
		Bind:     n.cfg.Bind,
		Host:     n.cfg.Advertise,
		Identity: identity,
		Logger:   n.logger,
		Network:  n.cfg.Network,
		Dial:     n.cfg.Dial,
	})
}

// connectParts makes the parts of the node that use each other.
func (n *Node) connectParts() {
	n.members = n.newMembers()
	n.raft = &raftNode{nodeBase: n.nodeBase, fsm: n.fsm, disk: n.disk, reconfiguring: wait.NewLock()}
	n.peers = &peers{id: n.id, raft: n.raft, members: n.members, port: n.port, serveRequest: n.serveRequest}
	n.queue = writequeue.New()
	n.cacheQueue = writequeue.New()
	n.leaderIndex = &leaderIndex{peers: n.peers, asking: wait.NewLock()}
	n.lookups = newLookupGuard(n.raft)
	n.survey = &survey{nodeBase: n.nodeBase, raft: n.raft, peers: n.peers, lookups: n.lookups, ownInventory: n.inventory}
	n.bootstrap = &bootstrapper{
		nodeBase: n.nodeBase,
		raft:     n.raft,
		peers:    n.peers,
		members:  n.members,
		dir:      n.disk.Dir,
		pledging: wait.NewLock(),
	}
	n.raft.transport, n.raft.leaderChanged = newTransport(n.raft, n.peers), n.lookups.tick
}

// markReady waits until a new node has caught up. It notes that in the data directory, and tells the other nodes.
func (n *Node) markReady() {
	if n.disk.Dir.Has(store.ReadyMark) {
		return
	}
	n.WaitReady(n.ctx) // it fails when the node ends, which may have answered lookups a moment before
	if n.lookups.tables() != freshness.Received {
		return
	}
	if err := n.disk.Dir.SetReady(); err != nil {
		n.logger.Error("cannot mark the data directory as ready", "err", err)
	}
	n.logger.Info("ready", "index", n.fsm.State().Index)
	if n.peers.count() >= largeCluster { // this gossip would slow down the admission of other new nodes
		wait.Sleep(n.ctx, 15*time.Second)
	}
	if n.ctx.Err() == nil {
		n.members.Announce()
	}
}

// Name returns the name of the node.
func (n *Node) Name() string { return n.cfg.Name }

// Version returns Config.Version.
func (n *Node) Version() string { return n.cfg.Version }

// Done returns a channel that is closed when the node has ended: after Close, after Leave, or because of Err.
func (n *Node) Done() <-chan struct{} { return n.done }

// Err returns why the node stopped on its own. It is nil while the node runs, and after Close or Leave.
func (n *Node) Err() error {
	select {
	case <-n.done:
		if cause := context.Cause(n.ctx); !errors.Is(cause, ErrClosed) {
			return cause
		}
	default:
	}
	return nil
}

// Close stops the node, which remains a member of the cluster. Close returns when everything has ended, within a few seconds.
// A leader should call TransferLeader first.
func (n *Node) Close() {
	n.cancel(ErrClosed)
	<-n.done
}

// shutdown stops everything that start has started, in reverse order.
func (n *Node) shutdown() {
	defer close(n.done)
	var err error
	if n.members != nil {
		err = n.members.Close()
		n.raft.transport.Close()
	}
	if n.port != nil {
		n.port.Close()
	}
	if n.disk == nil {
		return
	}
	n.disk.Interrupt()
	if n.raft != nil && n.raft.Raft != nil {
		err = errors.Join(err, n.raft.Shutdown().Error())
	}
	n.tasks.Wait()
	if err = errors.Join(err, n.disk.Close()); err != nil {
		n.logger.Warn("node did not shut down cleanly", "err", err)
	}
}
