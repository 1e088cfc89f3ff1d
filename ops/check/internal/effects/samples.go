package effects

// Each address goes to the group of its domain (groups.go) until that group is full, and is only counted after that. Mailboxes are
// offered before aliases, because they are more likely to be harmed.

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/fsm"
	"postraft/ops/check/internal/model"
	"postraft/ops/postfix/catalog"
)

// maxDomainSamples is how many samples one domain may contribute to the group for allDomains, so that a large one does not fill it.
const maxDomainSamples = 20

// A sampler distributes the existing addresses among the groups.
type sampler struct {
	*Checker
	baseline      model.Tables // the tables without the causes
	changedTables []string     // the tables that the change under review writes to
	aliasTables   []*fsm.Table // the virtual alias tables with fixed keys

	groups     map[string]*sampleGroup // by sampleGroup.domain
	groupCache map[string]*sampleGroup // the results of groupOf
	isSampled  map[string]bool         // by address
	perDomain  map[string]int          // the number of samples in the group for allDomains, by the domain of the address
}

// sampleGroups groups some causes by domain, and fills each group with addresses. An address whose own entry differs from the baseline in
// one of changedTables is not sampled.
func (c *Checker) sampleGroups(causes []cause, baseline model.Tables, changedTables []string) []*sampleGroup {
	if len(causes) == 0 {
		return nil
	}
	var groups []*sampleGroup
	c.Batch(func() { groups = c.groupByDomain(causes, baseline) })
	if len(groups) == 0 {
		return nil
	}

	s := &sampler{
		Checker:       c,
		baseline:      baseline,
		changedTables: changedTables,
		groups:        map[string]*sampleGroup{},
		groupCache:    map[string]*sampleGroup{},
		isSampled:     map[string]bool{},
		perDomain:     map[string]int{},
	}
	for _, group := range groups {
		s.groups[group.domain] = group
	}
	for _, name := range c.FixedTables(catalog.Aliases) {
		s.aliasTables = append(s.aliasTables, c.After(name))
	}
	s.offerAll()
	return groups
}

func (s *sampler) offerAll() {
	for _, name := range s.FixedTables(catalog.Recipients) {
		s.offerRaftTable(name)
	}

	// If a table of mailboxes cannot be listed, a sample without harm proves little, and the report must say so.
	for _, parameter := range []string{"virtual_mailbox_maps", "relay_recipient_maps"} {
		if err := s.offerLocalTables(parameter); err != nil {
			for _, group := range s.groups {
				group.listError = err
			}
		}
	}
	// These only widen the sample, so their errors are ignored.
	_ = s.offerLocalTables("local_recipient_maps")
	_ = s.offerLocalTables(model.VirtualAliasMaps)

	for _, name := range s.FixedTables(catalog.Aliases) {
		if !s.Uses[name].HasRole(catalog.Recipients) {
			s.offerRaftTable(name)
		}
	}

	// The accounts of a host cannot be listed, but these two always exist.
	for _, domain := range s.LiteralDomains(model.MyDestination) {
		if !strings.HasPrefix(domain, "localhost") {
			s.offer("", []byte("postmaster@"+domain))
			s.offer("", []byte("root@"+domain))
		}
	}
}

func (s *sampler) offerRaftTable(name string) {
	table := s.After(name)
	for key := range table.After(nil) {
		if bytes.HasPrefix(key, []byte("@")) {
			s.offerCatchAll(name, key)
		} else {
			s.offer(name, key)
		}
	}
}

// offerCatchAll handles a key of the form @domain. If the change deletes that domain from its address class, all addresses that the
// catch-all accepted lose their mail, and an invented one represents them.
func (s *sampler) offerCatchAll(table string, key []byte) {
	group := s.groups[string(key[1:])]
	if group == nil {
		return
	}
	first := group.causes[0]
	deletesDomain := s.Uses[first.Table].HasRole(catalog.Domains) && first.Value == ""
	if deletesDomain && !s.isChangedDirectly(key) {
		invented := model.Entry{Table: table, Key: model.SampleAddress(string(key))}
		group.withAlias = append(group.withAlias, sample{Entry: invented})
		group.total++
	}
}

// offerLocalTables offers the addresses in the files and databases that a main.cf parameter names. It continues after a table that cannot
// be listed, and returns the last error.
func (s *sampler) offerLocalTables(parameter string) error {
	if s.Addresses == nil {
		return nil // This instance cannot list its local tables.
	}
	var domains []string // An empty list selects all.
	if s.groups[allDomains] == nil {
		domains = slices.Sorted(maps.Keys(s.groups))
	}
	var lastErr error
	for _, table := range dict.Words(s.Config.Value(parameter)) {
		isListable := model.HasSourceText(table) || model.IsDatabase(table)
		if s.RaftTable(table) != "" || !isListable {
			continue
		}
		addresses, err := s.Addresses(table, domains)
		if err != nil {
			lastErr = fmt.Errorf("%s: %w", table, err)
		}
		for _, address := range addresses {
			s.offer("", []byte(address))
		}
	}
	return lastErr
}

// offer counts an address in the group of its domain, and samples it if there is room. table is the raft table that lists it, if any.
// The address is a byte slice so that a scan of a large table does not allocate for each key.
func (s *sampler) offer(table string, address []byte) {
	user, domain, hasAt := mailaddr.Cut(address)
	if !hasAt || len(user) == 0 {
		return
	}
	group := s.groupOf(domain)
	if group == nil || s.isSampled[string(address)] {
		return
	}

	list, hasRoom := s.listFor(group, address, domain)
	if !hasRoom {
		group.total++
		return
	}
	if s.isChangedDirectly(address) {
		return
	}
	group.total++
	*list = append(*list, sample{Entry: model.Entry{Table: table, Key: string(address)}})
	s.isSampled[string(address)] = true
	if group.domain == allDomains {
		s.perDomain[string(domain)]++
	}
}

// listFor returns the list of a group in which an address belongs, if the group has room for it.
func (s *sampler) listFor(group *sampleGroup, address, domain []byte) (list *[]sample, hasRoom bool) {
	if len(group.withoutAlias) == group.quota || s.perDomain[string(domain)] >= maxDomainSamples {
		return nil, false
	}
	hasAlias := slices.ContainsFunc(s.aliasTables, func(table *fsm.Table) bool { return storedValue(table, address) != nil })
	if hasAlias {
		return &group.withAlias, len(group.withAlias) != group.quota
	}
	return &group.withoutAlias, true
}

// groupOf returns the group for a domain, or else for its closest parent, or else for all domains. It returns nil if there is none.
func (s *sampler) groupOf(domain []byte) *sampleGroup {
	group, isCached := s.groupCache[string(domain)]
	if isCached {
		return group
	}
	name := string(domain)
	for name != "" && group == nil {
		group = s.groups[name]
		_, name, _ = strings.Cut(name, ".")
	}
	group = cmp.Or(group, s.groups[allDomains])
	s.groupCache[string(domain)] = group
	return group
}

// isChangedDirectly reports whether the change writes or deletes exactly this key in a table that Postfix uses. What happens to such an
// address is intended, and not a side effect of a cause.
func (s *sampler) isChangedDirectly(key []byte) bool {
	return slices.ContainsFunc(s.changedTables, func(name string) bool {
		if len(s.Uses[name]) == 0 {
			return false
		}
		return !bytes.Equal(storedValue(s.baseline(name), key), storedValue(s.After(name), key))
	})
}

// storedValue returns the current value of exactly this key, or nil.
func storedValue(table *fsm.Table, key []byte) []byte {
	return table.Item(key).Current().Value
}
