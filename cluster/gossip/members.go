// Package gossip finds the members of a cluster with memberlist.
//
// Gossip proves nothing: a member must prove its identity at its TCP port (package peer). Gossip is encrypted with keys
// that are derived from the cluster's secrets.
package gossip

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"log"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"postraft/cluster/peer"
	"postraft/dict/base/wait"
)

// DefaultPort is the gossip port of addresses without a port.
const DefaultPort = "7951"

// joinTimeout limits the exchange with one member. It is shorter than a command of an operator may take.
const joinTimeout = 5 * time.Second

// Gone is what Config.Changed is told when a member has left or does not answer.
const Gone = "member left or failed"

// Meta is what a member tells the others about itself. Its JSON may have 512 bytes (memberlist's limit).
type Meta struct {
	Address  string `json:"a"`           // of its TCP port
	Version  string `json:"v,omitempty"` // of the program
	Expect   int    `json:"e,omitempty"` // the member waits for this many nodes to form a cluster
	Formed   bool   `json:"f,omitempty"` // the member belongs to a cluster
	Nonvoter bool   `json:"n,omitempty"` // the member must not vote
	MaxBytes int64  `json:"m,omitempty"` // limit of its table memory
	Zone     string `json:"z,omitempty"`
	Level    int    `json:"l,omitempty"` // highest level of commands that it supports
}

// TooSmallFor reports whether tables of this size are beyond the member's limit.
func (m Meta) TooSmallFor(tableBytes int64) bool { return 0 < m.MaxBytes && m.MaxBytes < tableBytes }

// A Member is a member that gossip has seen.
type Member struct {
	ID     string // raft server id
	Gossip string // address of its gossip
	Meta          // what it has said last

	heardSince  time.Time // zero if gossip calls it gone
	override    string    // see OverrideAddress
	overrideEnd time.Time
}

func (m Member) isHeard() bool { return !m.heardSince.IsZero() }

func (m Member) isOverridden() bool { return time.Now().Before(m.overrideEnd) }

// withOverride returns the member with the address of OverrideAddress, while that holds.
func (m Member) withOverride() Member {
	if m.isOverridden() {
		m.Address = m.override
	}
	return m
}

// Config configures Members. Its functions must not block, and must not call methods of Members.
type Config struct {
	ID        string
	Bind      string   // HOST:PORT; port 0 chooses one
	Advertise net.IP   // address at which other members reach this one's gossip
	Join      []string // see Resolve; contacted again and again while this member is alone or has no leader
	KnownFile string   // keeps the addresses of the other members for the next start

	Self     func() Meta              // returns what this member tells the others about itself
	Servers  func() []string          // returns the ids of the cluster's servers; missing ones are contacted again and again
	Led      func() bool              // reports whether this member knows a leader
	Answers  func(id string) bool     // reports whether a member answers at its TCP port, as far as is known
	Changed  func(what, id string)    // called when a member has joined or gone
	Conflict func(id, address string) // called when two agents use the same id; address is the TCP port of one of them

	// Redirect returns the gossip address of the member whose raft port is at an address. Unlike the other functions, it may block
	// until ctx ends. If it is nil, only gossip addresses can be joined.
	Redirect func(ctx context.Context, address string) (string, error)

	Network peer.Network // nil is peer.SystemNetwork
	Logger  *slog.Logger
	Library *log.Logger // for memberlist's own messages
}

// Members are the members of the cluster that gossip knows. The methods may be called from any goroutine.
type Members struct {
	cfg     Config
	keyring *memberlist.Keyring    // set by Start
	list    *memberlist.Memberlist // set by Start
	port    *port                  // set by Start
	address string                 // set by Start
	changes chan struct{}          // wakes Run after a change

	messages  chan []byte    // see Messages
	exchanges sync.WaitGroup // see startExchange

	// These locks are channels, because waiting for a mutex would stop the clock of testing/synctest.
	announcing chan struct{} // held by Announce: concurrent calls of UpdateNode are a data race in memberlist
	leaving    chan struct{} // held by Leave and Close: memberlist panics if it leaves after its shutdown

	mu            sync.Mutex        // guards the fields below
	seen          map[string]Member // by id
	known         map[string]string // gossip addresses by id; see known.go
	joinAddresses []string          // to which Config.Join resolved last
	unresolved    map[string]error  // see Unresolved; nil until Config.Join has been resolved once
	closed        bool
}

// New returns Members that know no other member until Start is called.
func New(cfg Config) *Members {
	if cfg.Network == nil {
		cfg.Network = peer.SystemNetwork{}
	}
	return &Members{
		cfg:        cfg,
		changes:    make(chan struct{}, 1),
		messages:   make(chan []byte, maxQueuedMessages),
		announcing: make(chan struct{}, 1),
		leaving:    make(chan struct{}, 1),
		seen:       map[string]Member{},
		known:      map[string]string{},
	}
}

// Start opens the gossip port and starts memberlist with these keys, see SetKeys. The caller must call Close.
func (m *Members) Start(keys [][]byte) (err error) {
	if m.keyring, err = memberlist.NewKeyring(keys, keys[0]); err != nil {
		return err
	}
	if m.port, err = listen(m.cfg.Network, m.cfg.Bind); err != nil {
		return err
	}
	m.loadKnown()
	c := memberlist.DefaultLANConfig()
	c.Transport, c.BindPort = m.port, m.port.tcp.Addr().(*net.TCPAddr).Port
	c.AdvertiseAddr, c.AdvertisePort = m.cfg.Advertise.String(), c.BindPort
	c.Name, c.Keyring = m.cfg.ID, m.keyring
	c.Delegate, c.Events, c.Conflict = delegate{m}, delegate{m}, delegate{m}
	c.EnableCompression = false // it allocates 64 KiB for each packet; compressed packets of others are still read
	c.Logger, c.LogOutput = m.cfg.Library, nil
	c.DeadNodeReclaimTime, c.GossipToTheDeadTime, c.TCPTimeout = 10*time.Second, time.Minute, joinTimeout
	if m.list, err = memberlist.Create(c); err != nil {
		return errors.Join(err, m.port.Shutdown())
	}
	m.address = m.list.LocalNode().Address()
	return nil
}

// Close stops gossip, and ends calls of Join. The other members consider this one failed, unless Leave was called.
func (m *Members) Close() error {
	if m.list == nil {
		return nil
	}
	m.mu.Lock()
	m.closed = true
	m.mu.Unlock()
	m.leaving <- struct{}{}
	err := m.list.Shutdown()
	<-m.leaving
	m.exchanges.Wait()
	return err
}

// Leave tells the others that this member leaves, so that they need not wait for its failure.
func (m *Members) Leave() error {
	m.leaving <- struct{}{}
	defer func() { <-m.leaving }()
	m.mu.Lock()
	closed := m.closed
	m.mu.Unlock()
	if closed {
		return net.ErrClosed
	}
	return m.list.Leave(time.Second)
}

// Address returns the address of this member's gossip, which other members can pass to Join.
func (m *Members) Address() string { return m.address }

// HealthScore returns memberlist's health score of this member: 0 is healthy, 8 is the worst.
func (m *Members) HealthScore() int { return m.list.GetHealthScore() }

// Alive returns the members that are alive, by id. This member is one of them. A member that gossip calls gone is alive if it
// answers at its TCP port: a firewall may block its gossip.
func (m *Members) Alive() map[string]Member {
	m.mu.Lock()
	defer m.mu.Unlock()
	alive := make(map[string]Member, len(m.seen))
	for id, member := range m.seen {
		if m.isAlive(member) {
			alive[id] = member.withOverride()
		}
	}
	return alive
}

func (m *Members) isAlive(member Member) bool {
	return member.isHeard() || member.isOverridden() || member.Address != "" && m.cfg.Answers(member.ID)
}

// Member returns the member with this id, and whether it is alive.
func (m *Members) Member(id string) (member Member, alive bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	member = m.seen[id]
	return member.withOverride(), m.isAlive(member)
}

// OverrideFor is how long OverrideAddress holds.
const OverrideFor = 10 * time.Second

// OverrideAddress overrides the TCP address that gossip has for a member, and returns gossip's address. The member then counts as
// alive for OverrideFor, or until gossip hears something new from it. The result is empty if gossip has no other address.
func (m *Members) OverrideAddress(id, address string) (overridden string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	member := m.seen[id]
	if member.Address == "" {
		return ""
	}
	member.override, member.overrideEnd = address, time.Time{}
	if member.Address != address {
		overridden, member.overrideEnd = member.Address, time.Now().Add(OverrideFor)
	}
	m.seen[id] = member
	return overridden
}

// Unheard returns those of the ids that gossip calls gone, or has called alive for less than this time.
func (m *Members) Unheard(ids []string, settled time.Duration) (unheard []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	limit := time.Now().Add(-settled)
	for _, id := range ids {
		if since := m.seen[id].heardSince; since.IsZero() || since.After(limit) {
			unheard = append(unheard, id)
		}
	}
	return unheard
}

// Announce sends the current result of Config.Self to the other members.
func (m *Members) Announce() {
	m.announcing <- struct{}{}
	defer func() { <-m.announcing }()
	if err := m.list.UpdateNode(time.Second); err != nil {
		m.cfg.Logger.Debug("gossip update not confirmed", "err", err)
	}
}

// SetKeys replaces the encryption keys. The first one is used for sending. For a moment, this member accepts only that one.
func (m *Members) SetKeys(keys [][]byte) error {
	err := errors.Join(m.keyring.AddKey(keys[0]), m.keyring.UseKey(keys[0]))
	for _, key := range slices.Backward(m.keyring.GetKeys()[1:]) { // the last first: RemoveKey moves keys while others read them
		err = errors.Join(err, m.keyring.RemoveKey(key))
	}
	for _, key := range keys[1:] {
		err = errors.Join(err, m.keyring.AddKey(key))
	}
	return err
}

// A delegate implements memberlist.Delegate, EventDelegate and ConflictDelegate. Memberlist calls the Notify methods with a lock
// held. So they must not block, and must not keep their arguments.
type delegate struct{ *Members }

func (d delegate) NodeMeta(limit int) []byte {
	b, err := json.Marshal(d.cfg.Self())
	if err != nil || len(b) > limit {
		d.cfg.Logger.Error("member metadata is too large for gossip", "size", len(b), "err", err)
		return nil
	}
	return b
}

func (delegate) GetBroadcasts(int, int) [][]byte { return nil }
func (delegate) LocalState(bool) []byte          { return nil }
func (delegate) MergeRemoteState([]byte, bool)   {}

func (d delegate) NotifyJoin(n *memberlist.Node)   { d.onChange("member joined", n, n.Meta) }
func (d delegate) NotifyLeave(n *memberlist.Node)  { d.onChange(Gone, n, nil) }
func (d delegate) NotifyUpdate(n *memberlist.Node) { d.onChange("member updated", n, n.Meta) }

func (d delegate) NotifyConflict(_, other *memberlist.Node) {
	var meta Meta
	if json.Unmarshal(other.Meta, &meta) == nil {
		d.cfg.Conflict(other.Name, meta.Address)
	}
}

func (m *Members) onChange(what string, n *memberlist.Node, encoded []byte) {
	var said Meta
	m.mu.Lock()
	member := m.seen[n.Name]
	before := m.isAlive(member)
	if json.Unmarshal(encoded, &said) == nil && said.Address != "" {
		member = Member{ID: n.Name, Gossip: n.Address(), Meta: said, heardSince: cmp.Or(member.heardSince, time.Now())}
	} else {
		member.heardSince = time.Time{}
	}
	m.seen[n.Name] = member
	alive := m.isAlive(member)
	m.mu.Unlock()
	if alive != before {
		m.cfg.Changed(what, n.Name)
	}
	wait.Wake(m.changes)
}
