package gossip

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"postraft/dict/private"
)

// rejoinEvery is how often missing members are contacted. Memberlist forgets dead members. Without this, the two sides of a
// long network partition would not find each other again.
const rejoinEvery = 5 * time.Second

// enoughKnown is how many saved addresses suffice to find the cluster again. Further changes wait for the next round of Run.
const enoughKnown = 8

// Run contacts missing members, and those in Config.Join. It saves the addresses of the others for the next start.
// It returns when ctx ends.
func (m *Members) Run(ctx context.Context) {
	known, err := ReadKnown(m.cfg.KnownFile)
	if err != nil {
		m.cfg.Logger.Warn("known members not read", "err", err)
	}
	for pause := 250 * time.Millisecond; ; pause = min(2*pause, rejoinEvery) {
		m.update(known)
		away := maps.Clone(known)
		maps.DeleteFunc(away, func(id, _ string) bool { member, _ := m.Member(id); return !member.heardSince.IsZero() })
		var joining sync.WaitGroup                           // the known addresses must not wait for DNS
		if rand.IntN(1+len(known)-len(away)) < maxContacts { // in a large cluster, only a few members try in each round
			joining.Go(func() { m.joinUnheard(ctx, slices.Collect(maps.Values(away))) })
		}
		var err error
		alone := len(m.Alive()) < 2
		if alone || !m.cfg.Led() { // two groups of new members may not know of each other
			err = m.joinUnheard(ctx, m.cfg.Join)
		}
		joining.Wait()
		if err != nil && alone && len(m.cfg.Servers()) == 0 && pause == rejoinEvery { // others may start a little later
			m.cfg.Logger.Warn("no member to join answers yet: they have to run, be at this address and have the same secret",
				"join", strings.Join(m.cfg.Join, ","), "err", err)
		}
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

// update adds the addresses of alive members to known, removes those that are not servers if there are any servers, and saves
// the result. It forgets the members that are gone and are no servers.
func (m *Members) update(known map[string]string) {
	for id, member := range m.Alive() {
		known[id] = member.Gossip
	}
	servers := m.cfg.Servers()
	m.mu.Lock()
	maps.DeleteFunc(m.seen, func(id string, s Member) bool { return s.heardSince.IsZero() && !slices.Contains(servers, id) })
	m.mu.Unlock()
	maps.DeleteFunc(known, func(id, _ string) bool {
		return id == m.cfg.ID || len(servers) > 0 && !slices.Contains(servers, id)
	})
	if len(known) == 0 {
		return
	}
	b, _ := json.Marshal(known) // cannot fail
	if err := private.WriteFile(m.cfg.KnownFile, b); err != nil {
		m.cfg.Logger.Warn("known members not written", "err", err)
	}
}

// ReadKnown returns the gossip addresses that a member knew when it stopped, by id. So a member that once joined by command
// finds its cluster again without Config.Join.
func ReadKnown(file string) (map[string]string, error) {
	known := map[string]string{}
	b, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return known, nil
	}
	if err == nil {
		err = json.Unmarshal(b, &known)
	}
	return known, err
}

// maxContacts is how many addresses one round of Run tries. Gossip finds the other members through one that answers.
const maxContacts = 8

// joinUnheard contacts the addresses at which gossip hears no member. Of many addresses, it contacts only some.
func (m *Members) joinUnheard(ctx context.Context, names []string) error {
	targets, err := Resolve(ctx, names...)
	for _, member := range m.Alive() {
		targets = slices.DeleteFunc(targets, func(a string) bool { return a == member.Gossip && !member.heardSince.IsZero() })
	}
	if len(targets) <= maxContacts {
		return m.contact(targets, err, 0)
	}
	rand.Shuffle(len(targets), func(i, j int) { targets[i], targets[j] = targets[j], targets[i] })
	return m.contact(targets[:maxContacts], err, joinTimeout/10)
}

// Join contacts the gossip of all members with these names (see Resolve). One answer is enough.
func (m *Members) Join(names []string) error {
	targets, err := Resolve(m.port.ctx, names...)
	return m.contact(targets, err, 0)
}

// contact tries the addresses, and returns all errors if none answers. With a headStart of 0 it tries all at once. Else it tries
// the next one only if none has answered by then.
func (m *Members) contact(targets []string, unresolved error, headStart time.Duration) error {
	targets = slices.DeleteFunc(targets, func(a string) bool { return a == m.address })
	results, started := make(chan error, len(targets)), 0
	var errs []error
	for ; started < len(targets) && !slices.Contains(errs, nil); started++ {
		target := targets[started]
		go func() {
			_, err := m.list.Join([]string{target})
			results <- errors.Unwrap(err) // without "1 error occurred"
		}()
		if headStart == 0 {
			continue
		}
		select {
		case err := <-results:
			errs = append(errs, err)
		case <-time.After(headStart):
		}
	}
	for len(errs) < started {
		errs = append(errs, <-results)
	}
	if failed := errors.Join(append(errs, unresolved)...); failed != nil && !slices.Contains(errs, nil) {
		return errors.New(strings.ReplaceAll(failed.Error(), "\n", "; "))
	}
	return nil
}

// Resolve returns all addresses IP:PORT of these names, and the errors of the names that have none. A name is HOST, HOST:PORT,
// or _SERVICE._tcp.DOMAIN for SRV records. Memberlist's own resolver would ask the first name server before /etc/hosts.
func Resolve(ctx context.Context, names ...string) (addresses []string, failed error) {
	add := func(host, port string) {
		ips, err := net.DefaultResolver.LookupHost(ctx, host)
		failed = errors.Join(failed, err)
		for _, ip := range ips {
			addresses = append(addresses, net.JoinHostPort(ip, port))
		}
	}
	for _, name := range names {
		if host, port, err := net.SplitHostPort(name); err == nil {
			add(host, port)
		} else if !strings.HasPrefix(name, "_") {
			add(strings.Trim(name, "[]"), DefaultPort)
		} else {
			_, records, err := net.DefaultResolver.LookupSRV(ctx, "", "", name)
			failed = errors.Join(failed, err)
			for _, r := range records {
				add(r.Target, fmt.Sprint(r.Port))
			}
		}
	}
	return addresses, failed
}
