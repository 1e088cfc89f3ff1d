package gossip

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"postraft/cluster/trust"
	"postraft/dict"
)

const (
	// The pause between two rounds of Run doubles from firstPause to maxPause.
	firstPause = 250 * time.Millisecond
	maxPause   = 5 * time.Second

	// maxContacts is how many addresses one round of Run tries. Gossip finds the other members through one that answers.
	maxContacts = 8

	// headStart is how long one of many addresses may take to answer before the next one is tried.
	headStart = joinTimeout / 10

	// enoughKnown is how many saved addresses suffice to find the cluster again. Further changes wait for the next round of Run.
	enoughKnown = 8

	// resolveEvery is how often a member that needs no join address checks whether the names in Config.Join still resolve.
	resolveEvery = time.Minute

	// reintroduceAfter is how long a member waits for its admission before it contacts all members of the cluster.
	reintroduceAfter = 3 * time.Second

	// resolveTimeout is how long ContactAll waits for DNS.
	resolveTimeout = 3 * time.Second
)

// Run contacts missing members and the addresses in Config.Join, and saves the addresses of the others for the next start. It
// returns when ctx ends.
func (m *Members) Run(ctx context.Context) {
	var saved map[string]string
	var resolvedAt time.Time
	introducedAt := time.Now()
	for pause := firstPause; ; pause = min(2*pause, maxPause) {
		known := m.refreshKnown()
		if len(known) > 0 && !maps.Equal(known, saved) && m.saveKnown(known) {
			saved = known
		}

		// The known addresses must not wait for DNS. In a large cluster, only a few members try them in each round.
		var rejoining sync.WaitGroup
		missing := m.missingAddresses()
		heard := max(0, len(known)-len(missing))
		if rand.IntN(1+heard) < maxContacts {
			rejoining.Go(func() { m.contactSome(ctx, missing) })
		}

		// A member without a leader keeps trying Config.Join, because two groups of new members may not know of each other.
		alone := len(m.Alive()) < 2
		if alone || !m.cfg.Led() {
			// The others may start a little later, so the first rounds do not warn.
			m.contactJoinAddresses(ctx, alone && pause == maxPause)
			resolvedAt = time.Now()
		} else if time.Since(resolvedAt) >= resolveEvery || len(m.Unresolved()) > 0 {
			m.resolveJoin(ctx)
			resolvedAt = time.Now()
		}
		if len(m.cfg.Servers()) == 0 && time.Since(introducedAt) >= reintroduceAfter {
			m.reintroduce(ctx)
			introducedAt = time.Now()
		}
		rejoining.Wait()

		changes := m.changes
		if len(known) >= enoughKnown {
			changes = nil
		}
		select {
		case <-time.After(pause):
		case <-changes:
		case <-ctx.Done():
			return
		}
	}
}

// reintroduce exchanges the member list with the members of a small cluster that has not admitted this one yet.
//
// Below ten members, memberlist repeats a broadcast only four times, and each member misses a few percent of them. If the leader
// misses the one about this member, it would learn of it only at its next full exchange, half a minute later. Larger clusters
// repeat a broadcast often enough.
func (m *Members) reintroduce(ctx context.Context) {
	var addresses []string
	for _, member := range m.Alive() {
		if member.Formed {
			addresses = append(addresses, member.Gossip)
		}
	}
	if len(addresses) > maxContacts {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	m.contact(ctx, addresses, 0)
}

// contactJoinAddresses contacts some of the addresses in Config.Join. If warn is set and this member has no cluster, it logs a
// failure.
func (m *Members) contactJoinAddresses(ctx context.Context, warn bool) {
	addresses, resolveErr := m.resolveJoin(ctx)
	answered, contactErr := m.contactSome(ctx, addresses)
	err := errors.Join(contactErr, resolveErr)
	if warn && !answered && err != nil && len(m.cfg.Servers()) == 0 {
		m.cfg.Logger.Warn("cannot reach any member to join yet; check that they are running at these addresses and use the same secret",
			"join", strings.Join(m.cfg.Join, ","), "err", oneLine(err))
	}
}

// resolveJoin returns the addresses in Config.Join, and records the names that do not resolve.
func (m *Members) resolveJoin(ctx context.Context) ([]string, error) {
	addresses, errs := resolveAll(ctx, m.cfg.Network, m.cfg.Join)
	unresolved := map[string]error{}
	for i, err := range errs {
		if err != nil {
			unresolved[m.cfg.Join[i]] = oneLine(err)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.joinAddresses = addresses
	m.unresolved = unresolved
	return slices.Clone(addresses), errors.Join(errs...)
}

// Unresolved returns the names in Config.Join that did not resolve in the latest attempt, with the reasons. The caller must not
// change the map.
func (m *Members) Unresolved() map[string]error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.unresolved
}

// ContactAll returns when every address in Config.Join, and every known address, has answered, refused or timed out. Alive then
// includes all members that those which answered know. ContactAll takes at most eight seconds.
//
// The resolver may need longer than that, as when its first name server is down. ContactAll then uses the addresses that Run has
// found, and fails while Run still waits for its first result.
func (m *Members) ContactAll(ctx context.Context) error {
	resolving, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	addresses, errs := resolveAll(resolving, m.cfg.Network, m.cfg.Join)
	if err := errors.Join(errs...); err != nil {
		previous, resolved := m.latestJoinAddresses()
		if !resolved {
			return fmt.Errorf("the join addresses are not resolved yet: %w", oneLine(err))
		}
		addresses = append(addresses, previous...)
	}
	addresses = append(addresses, m.missingAddresses()...)

	contacting, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	m.contact(contacting, m.withoutHeard(addresses), 0)
	return nil
}

// latestJoinAddresses returns the result of the latest resolveJoin. resolved is false until the first one has returned.
func (m *Members) latestJoinAddresses() (addresses []string, resolved bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.joinAddresses, m.unresolved != nil
}

// Join contacts the gossip of all members with these names (see Resolve). One answer is enough.
func (m *Members) Join(names []string) error {
	addresses, resolveErrs := resolveAll(m.port.ctx, m.cfg.Network, names)
	began := time.Now()
	answered, contactErr := m.contact(m.port.ctx, addresses, 0)
	if answered {
		return nil
	}
	err := oneLine(errors.Join(contactErr, errors.Join(resolveErrs...)))
	if time.Since(began) >= joinTimeout {
		// A member that is only slow still reads the request, and then introduces this one to its cluster.
		return fmt.Errorf("%w: no member has answered within %v: %v", dict.ErrUnknownOutcome, joinTimeout, err)
	}
	return err
}

// withoutHeard returns the distinct addresses at which gossip hears no member.
func (m *Members) withoutHeard(addresses []string) []string {
	heard := map[string]bool{}
	for _, member := range m.Alive() {
		if member.isHeard() {
			heard[member.Gossip] = true
			heard[member.Address] = true
		}
	}
	addresses = slices.DeleteFunc(addresses, func(address string) bool { return heard[address] })
	slices.Sort(addresses)
	return slices.Compact(addresses)
}

// contactSome contacts the addresses at which gossip hears no member, or a random sample if there are many.
func (m *Members) contactSome(ctx context.Context, addresses []string) (answered bool, err error) {
	addresses = m.withoutHeard(addresses)
	if len(addresses) <= maxContacts {
		return m.contact(ctx, addresses, 0)
	}
	return m.contact(ctx, sample(addresses, maxContacts), headStart)
}

// contact exchanges the member list with the addresses. If stagger is 0, it contacts all of them at once. Otherwise it contacts
// the next one only if none has answered within that time. It returns the errors of those that did not answer.
func (m *Members) contact(ctx context.Context, addresses []string, stagger time.Duration) (answered bool, err error) {
	results := make(chan error, len(addresses))
	var errs []error
	pending := 0
	awaitOne := func(timeout <-chan time.Time) {
		select {
		case err := <-results:
			pending--
			answered = answered || err == nil
			errs = append(errs, err)
		case <-timeout:
		case <-ctx.Done():
		}
	}
	for _, address := range addresses {
		if address == m.address || answered || !m.startExchange(address, results) {
			continue
		}
		pending++
		if stagger > 0 {
			awaitOne(time.After(stagger))
		}
	}
	for pending > 0 && ctx.Err() == nil {
		awaitOne(nil)
	}
	return answered, errors.Join(append(errs, ctx.Err())...)
}

// startExchange contacts an address in the background, and sends the outcome to result. It reports false after Close, which
// interrupts the exchange and waits for it.
func (m *Members) startExchange(address string, result chan<- error) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return false
	}
	m.exchanges.Go(func() { result <- m.exchangeAtEitherPort(address) })
	return true
}

// exchangeAtEitherPort exchanges the member list with the member that has this gossip address or raft address. Operators often give the
// latter, because the list of members shows it.
func (m *Members) exchangeAtEitherPort(address string) error {
	ctx, cancel := context.WithTimeout(m.port.ctx, joinTimeout)
	defer cancel()
	gossipErr := m.exchange(address)
	if gossipErr == nil || m.cfg.Redirect == nil || ctx.Err() != nil {
		return gossipErr
	}

	gossipAddress, err := m.cfg.Redirect(ctx, address)
	switch {
	case errors.Is(err, trust.ErrMismatch):
		return err // It is a raft port, so this error has the real cause.
	case errors.Is(err, syscall.ECONNREFUSED):
		return fmt.Errorf("the port of %s is closed, so no agent listens there (%w)", address, syscall.ECONNREFUSED)
	case err != nil:
		return gossipErr
	case gossipAddress == m.address:
		return fmt.Errorf("%s is the address of this node itself", address)
	default:
		return m.exchange(gossipAddress)
	}
}

func (m *Members) exchange(address string) error {
	_, err := m.list.Join([]string{address})
	return errors.Unwrap(err) // The outer error only says "1 error occurred".
}

// sample returns at most n of the addresses, chosen at random. It reorders its argument.
func sample(addresses []string, n int) []string {
	rand.Shuffle(len(addresses), func(i, j int) {
		addresses[i], addresses[j] = addresses[j], addresses[i]
	})
	return addresses[:min(n, len(addresses))]
}

// oneLine turns the result of errors.Join into an error that fits a log line.
func oneLine(err error) error {
	if err == nil {
		return nil
	}
	return oneLineError{joined: err}
}

type oneLineError struct {
	joined error
}

func (e oneLineError) Error() string {
	return strings.ReplaceAll(e.joined.Error(), "\n", "; ")
}

// Is lets a caller recognize a closed port. The other errors stay hidden, because they describe single attempts and not the whole join.
func (e oneLineError) Is(target error) bool {
	return target == syscall.ECONNREFUSED && errors.Is(e.joined, target)
}
