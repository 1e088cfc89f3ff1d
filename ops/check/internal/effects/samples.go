package effects

// This file finds the addresses that exist in the domains that some causes concern.

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/check/internal/model"
	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/route"
)

const (
	// maxSamples is how many addresses are traced for one change or audit. Each group gets an equal share, but at least minGroupSamples.
	maxSamples      = 500
	minGroupSamples = 10

	// maxDomainSamples spreads the samples for a cause that concerns all domains.
	maxDomainSamples = 20
)

// A sample is an existing address, as the key of its entry.
type sample struct {
	model.Entry
}

// A sampleGroup has the causes that concern one domain, or all domains, and the addresses that stand for it.
type sampleGroup struct {
	causes []cause
	room   int // for each of the two lists

	// A mailbox without an alias of its own is the most likely victim, so those are traced first.
	bare   []sample
	others []sample

	total     int
	perDomain map[string]int // of the samples; nil unless the group is for all domains
	unlisted  string         // why the group may lack some mailboxes; empty if it has all
}

// samples returns the addresses to trace.
func (g *sampleGroup) samples() []sample {
	all := slices.Concat(g.bare, g.others)
	return all[:min(len(all), g.room)]
}

// senders returns the ways of sending that show the effect of the causes; see cause.senders.
func (g *sampleGroup) senders() []route.Mail {
	var senders []route.Mail
	for _, cause := range g.causes {
		if len(cause.senders) > len(senders) {
			senders = cause.senders
		}
	}
	return senders
}

// hostedCauses groups the causes by domain, and leaves out those of the domains that had no addresses before.
func (c *Checker) hostedCauses(causes []cause, before model.Tables) []*sampleGroup {
	tracer := c.TracerAt(before)
	byDomain := map[string]*sampleGroup{}
	var groups []*sampleGroup
	for _, cause := range causes {
		if c.Ctx.Err() != nil {
			c.Found.Report.Unchecked++
			continue
		}
		if byDomain[cause.domain] == nil {
			if cause.domain != "" && !strings.HasPrefix(cause.Key, ".") {
				if class, isKnown := tracer.Classify(cause.domain); isKnown && class.Class == "" {
					continue
				}
			}
			byDomain[cause.domain] = &sampleGroup{}
			groups = append(groups, byDomain[cause.domain])
		}
		byDomain[cause.domain].causes = append(byDomain[cause.domain].causes, cause)
	}
	for _, group := range groups {
		group.room = max(maxSamples/len(groups), minGroupSamples)
		if group.causes[0].domain == "" {
			group.perDomain = map[string]int{}
		}
	}
	return groups
}

// A sampler sorts the existing addresses into groups.
type sampler struct {
	*Checker
	baseline model.Tables
	changed  []string                // the tables in which an entry asks for something
	groups   map[string]*sampleGroup // by the domain of their causes
	cached   map[string]*sampleGroup // by the domain of an address; nil if no group is concerned
	aliases  []*fsm.Table            // the tables of virtual aliases with fixed keys
	taken    map[string]bool         // the addresses in all groups
}

// collectSamples fills the groups with the keys of the recipient and alias tables.
func (c *Checker) collectSamples(groups []*sampleGroup, before model.Tables, changed []string) {
	if len(groups) == 0 {
		return
	}
	s := &sampler{
		Checker:  c,
		baseline: before,
		changed:  changed,
		groups:   map[string]*sampleGroup{},
		cached:   map[string]*sampleGroup{},
		taken:    map[string]bool{},
	}
	for _, group := range groups {
		s.groups[group.causes[0].domain] = group
	}
	for _, name := range c.FixedTables(catalog.Aliases) {
		s.aliases = append(s.aliases, c.After(name))
	}

	for _, name := range c.FixedTables(catalog.Recipients) {
		s.scan(name)
	}
	s.askRelay("virtual_mailbox_maps", "relay_recipient_maps", "local_recipient_maps", model.VirtualAliasMaps)
	for _, name := range c.FixedTables(catalog.Aliases) {
		if !c.Uses[name].HasRole(catalog.Recipients) {
			s.scan(name)
		}
	}
	// The accounts of a host cannot be listed, but these two always exist.
	for _, domain := range dict.Words(strings.ToLower(c.Config.Value(model.MyDestination))) {
		if model.IsPlain(domain) && !strings.HasPrefix(domain, "localhost") {
			s.offer("", []byte("postmaster@"+domain))
			s.offer("", []byte("root@"+domain))
		}
	}
}

func (s *sampler) scan(table string) {
	for key := range s.After(table).After(nil) {
		if bytes.HasPrefix(key, []byte("@")) {
			s.offerCatchAll(table, key)
		} else {
			s.offer(table, key)
		}
	}
}

// offerCatchAll lets an invented address stand for those that a catch-all accepts, if the change removes its domain.
func (s *sampler) offerCatchAll(table string, key []byte) {
	group := s.groups[string(key[1:])]
	if group != nil && s.Uses[group.causes[0].Table].HasRole(catalog.Domains) && group.causes[0].Value == "" && !s.isAskedFor(key) {
		group.total++
		group.others = append(group.others, sample{Entry: model.Entry{Table: table, Key: model.SampleAddress(string(key))}})
	}
}

// askRelay adds the addresses in those tables of some parameters that are outside postraft.
func (s *sampler) askRelay(parameters ...string) {
	var domains []string
	if s.groups[""] == nil {
		domains = slices.Sorted(maps.Keys(s.groups))
	}
	for _, parameter := range parameters {
		for _, table := range dict.Words(s.Config.Value(parameter)) {
			if s.RaftTable(table) != "" || !model.HasSourceText(table) && !model.IsDatabase(table) || s.Addresses == nil {
				continue
			}
			addresses, err := s.Addresses(table, domains)
			for _, address := range addresses {
				s.offer("", []byte(address))
			}
			if err == nil || parameter == "local_recipient_maps" || parameter == model.VirtualAliasMaps {
				continue
			}
			for _, group := range s.groups {
				group.unlisted = fmt.Sprintf("%s: %v", table, err)
			}
		}
	}
}

// offer adds a key to its group, if it is an address that one is concerned with.
func (s *sampler) offer(table string, key []byte) {
	at := bytes.LastIndexByte(key, '@')
	if at <= 0 {
		return
	}
	group := s.groupOf(key[at+1:])
	if group == nil || s.taken[string(key)] {
		return
	}
	group.total++
	if len(group.bare) == group.room || group.perDomain[string(key[at+1:])] >= maxDomainSamples {
		return
	}

	list := &group.bare
	if slices.ContainsFunc(s.aliases, func(aliases *fsm.Table) bool { return aliases.Item(key).Current().Value != nil }) {
		list = &group.others
	}
	if len(*list) == group.room {
		return
	}
	if s.isAskedFor(key) {
		group.total--
		return
	}
	*list = append(*list, sample{Entry: model.Entry{Table: table, Key: string(key)}})
	s.taken[string(key)] = true
	if group.perDomain != nil {
		group.perDomain[string(key[at+1:])]++
	}
}

// groupOf returns the group of the most specific causes that concern a domain, or nil.
func (s *sampler) groupOf(domain []byte) *sampleGroup {
	group, isCached := s.cached[string(domain)]
	if isCached {
		return group
	}
	for parent := string(domain); group == nil && parent != ""; _, parent, _ = strings.Cut(parent, ".") {
		group = s.groups[parent]
	}
	group = cmp.Or(group, s.groups[""])
	s.cached[string(domain)] = group
	return group
}

// isAskedFor reports whether the change has an entry for exactly this address.
func (s *sampler) isAskedFor(key []byte) bool {
	return slices.ContainsFunc(s.changed, func(name string) bool {
		if len(s.Uses[name]) == 0 {
			return false
		}
		return !bytes.Equal(s.baseline(name).Item(key).Current().Value, s.After(name).Item(key).Current().Value)
	})
}
