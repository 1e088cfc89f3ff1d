// Package site knows the Postfix configurations of all relays, so that a change or a check gets the same verdict on every node.
//
// Each node posts a profile of each instance's last good snapshot on the board. Relays with equal profiles form a Group, of which a site
// usually has two or three. What a profile lacks, such as the entries of a table outside postraft, is asked of the first relay of the
// group that answers (reader.go, relay.go). Every node asks the same one, so differences between their files cannot make the verdicts
// differ.
//
// The package also remembers which tables hold passwords, because they stay secret when no configuration says so any more
// (passwordmarks.go).
package site

import (
	"context"
	"encoding/json"
	"log/slog"
	"slices"
	"sync"
	"time"

	"postraft/cluster"
	"postraft/cluster/board"
	"postraft/ops/relays/mta"
)

const (
	subject board.Subject = "postfix"

	// loadTimeout limits how long a request waits for the configuration of Postfix, or for the board of a node that has just started.
	loadTimeout = 5 * time.Second
)

// Config is the configuration of a Site. Node and Postfix are required. Without a Board, a Site knows only this host.
type Config struct {
	Node    *cluster.Node
	Board   *board.Board
	Postfix *mta.Host

	// Mirrors returns the raft table of each mirror on this host, by its type:path.
	Mirrors func() map[string]string

	// ImportedFiles returns the files on this host from which raft tables get their entries. Nil means that there are none.
	ImportedFiles func() []ImportedFile
}

// A Site is what one node knows about the relays. It is safe for concurrent use.
type Site struct {
	config Config

	mu       sync.Mutex // guards the fields below
	posted   hostState
	isPosted bool                   // the board has the profile of posted, without a failure
	decoded  map[string]decodedHost // by server id
	view     cachedView

	ownPasswordUses []passwordUse // those of posted
}

// New returns a Site. Other nodes learn this one's profile when Run is called.
func New(config Config) *Site {
	if config.Board == nil {
		config.Board = board.Open(config.Node, "", slog.New(slog.DiscardHandler))
	}
	if config.Mirrors == nil {
		config.Mirrors = func() map[string]string { return nil }
	}
	if config.ImportedFiles == nil {
		config.ImportedFiles = func() []ImportedFile { return nil }
	}
	return &Site{config: config, decoded: map[string]decodedHost{}}
}

// Run keeps this node's profile and its marks of the tables of passwords up to date, until ctx ends.
func (s *Site) Run(ctx context.Context) {
	var marking sync.WaitGroup
	marking.Go(func() { s.keepMarks(ctx) })
	s.config.Postfix.Watch(ctx, func() { s.publish(ctx) })
	marking.Wait()
}

// publish posts the profile of this host if anything has changed that it is built from. Building it takes milliseconds.
func (s *Site) publish(ctx context.Context) {
	// The renewal may be slow, so it is outside the lock. LastGood is inside, so that an older profile never replaces a newer one.
	if s.config.Postfix.Renew(ctx) != nil {
		return // The previous profile is better than none.
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	state, err := s.readHostState(ctx)
	if ctx.Err() != nil {
		return
	}
	if err == nil && s.isPosted && state.equal(s.posted) {
		return
	}
	s.updateMarksLocked() // The previous profile may be the only one that shows a table to hold passwords.
	s.posted = state
	s.isPosted = err == nil
	s.ownPasswordUses = findPasswordUses(state.readers, state.imported)

	profile := describeHost(state.inUse, state.hasMore, err)
	profile.PasswordUses = s.ownPasswordUses
	board.Post(s.config.Board, subject, profile) // These types always encode.
}

// readHostState returns the last good configurations of this host. The error says why the present files of an instance cannot be used,
// and may accompany a result.
func (s *Site) readHostState(ctx context.Context) (hostState, error) {
	mirrors := s.config.Mirrors()
	inUse, hasMore, err := s.config.Postfix.LastGood(ctx, mta.InUse, mirrors)
	defer closeAll(inUse)
	state := hostState{
		inUse:    setupsOf(inUse),
		hasMore:  hasMore,
		imported: s.config.ImportedFiles(),
	}
	state.readers = state.inUse
	if hasMore && len(state.imported) > 0 {
		// A fault in an instance that does not use postraft is not this agent's concern.
		all, _, _ := s.config.Postfix.LastGood(ctx, mta.All, mirrors)
		defer closeAll(all)
		state.readers = setupsOf(all)
	}
	return state, err
}

func closeAll(instances []*mta.Instance) {
	for _, instance := range instances {
		instance.Close()
	}
}

// View returns the relays whose Postfix has to do with postraft. This node's own configuration is read again.
func (s *Site) View(ctx context.Context) *View {
	ctx, cancel := context.WithTimeout(ctx, WithinDeadline(ctx, loadTimeout))
	defer cancel()
	s.publish(ctx)
	if s.config.Node.LeaderID() != "" {
		s.config.Board.WaitCurrent(ctx)
	}
	return s.postedView()
}

// postedView returns the relays as the board has them now. It reads no file, and does not wait.
func (s *Site) postedView() *View {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.postedViewLocked()
}

func (s *Site) postedViewLocked() *View {
	entries := s.config.Board.Read(subject)
	isSame := func(a, b board.Entry) bool { return a.ID == b.ID && a.Serial == b.Serial && a.IsAlive == b.IsAlive }
	if s.view.View == nil || !slices.EqualFunc(entries, s.view.entries, isSame) {
		s.view = cachedView{View: s.newView(s.decodeLocked(entries)), entries: entries}
	}
	return s.view.View
}

// A cachedView is a view with the entries that it was built from.
type cachedView struct {
	*View
	entries []board.Entry
}

// A decodedHost is a profile with the configurations that have been built from it.
type decodedHost struct {
	cluster.Server
	serial  uint64
	profile *hostProfile // nil if the server has not posted one
	members []*Member
}

func (s *Site) decodeLocked(entries []board.Entry) []decodedHost {
	previous := s.decoded
	s.decoded = map[string]decodedHost{}
	var hosts []decodedHost
	for _, entry := range entries {
		host, isKnown := previous[entry.ID]
		if !isKnown || host.serial != entry.Serial {
			host = decodeHost(entry.Content)
		}
		host.Server = entry.Server
		host.serial = entry.Serial
		s.decoded[entry.ID] = host
		hosts = append(hosts, host)
	}
	return hosts
}

func decodeHost(content []byte) decodedHost {
	var profile hostProfile
	if json.Unmarshal(content, &profile) != nil {
		return decodedHost{}
	}
	host := decodedHost{profile: &profile}
	for _, instance := range profile.Instances {
		host.members = append(host.members, newMember(instance))
	}
	return host
}

// FullView is like View, but also has the instances that do not use postraft, and has faulty files instead of the last good ones, as far
// as their relays answer.
func (s *Site) FullView(ctx context.Context) *View {
	hosts := slices.Clone(s.View(ctx).hosts)
	var asking sync.WaitGroup
	for i, host := range hosts {
		if host.profile == nil || host.profile.isWhole() || !host.IsAlive {
			continue
		}
		asking.Go(func() {
			answer, err := s.ask(ctx, host.ID, request{Describe: true})
			if err == nil {
				hosts[i] = decodeHost(answer.Host)
				hosts[i].Server = host.Server
			}
		})
	}
	asking.Wait()
	return s.newView(hosts)
}

// WithinDeadline reduces a budget so that most of a request's time remains for its main work.
func WithinDeadline(ctx context.Context, budget time.Duration) time.Duration {
	deadline, hasDeadline := ctx.Deadline()
	if hasDeadline {
		return min(budget, time.Until(deadline)/3)
	}
	return budget
}
