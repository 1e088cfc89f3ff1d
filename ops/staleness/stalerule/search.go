package stalerule

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/postfix/catalog"
	"postraft/ops/relays/mta"
	"postraft/ops/route/conf"
)

// This file models the end of Postfix's search for an address (mail_addr_find.c, maps.c). The "last key" is @domain, which pattern
// tables do not get. If a parameter has only pattern tables, the last key is the whole address.

const aliasMaps = "virtual_alias_maps"

// A search is the tables of one parameter, as one service sees it.
type search struct {
	parameter string
	tables    []searchedTable // in order; a unionmap is replaced by its members
	dependsOn []string        // see stale.Decider
}

type searchedTable struct {
	name      string // as in main.cf, without "debug:"
	position  int    // of its word in the parameter, which the members of a unionmap share
	isPattern bool   // Postfix looks up only whole addresses in it; in a unionmap, the first member decides that
	isServed  bool   // its lookups pass through postraft
}

// findSearches returns the searches whose failure rejects or bounces a recipient. smtpd(8) makes all of them (check_rcpt_maps), and
// cleanup(8) repeats that in virtual_alias_maps.
func (p *planner) findSearches() []search {
	rejecting := catalog.Parameters(func(entry catalog.Entry) bool { return entry.Miss == catalog.RejectsRecipient })
	// Before smtpd(8) searches the table of an address class, it accepts any recipient that these parameters rewrite.
	rewriting := catalog.Parameters(func(entry catalog.Entry) bool { return entry.Miss == catalog.MayReject })
	rewriting = append(rewriting, aliasMaps)

	var searches []search
	for _, service := range slices.Concat(p.services("smtpd"), p.services("cleanup")) {
		opened := catalog.OpenedBy(service.Command())
		for _, parameter := range rejecting {
			hasDomains := service.Rewrite().Value(catalog.Named(parameter).Class) != ""
			if !hasDomains || !slices.Contains(opened, parameter) {
				continue
			}
			s := p.newSearch(service, parameter)
			for _, source := range union(rewriting, []string{parameter}) {
				s.dependsOn = union(s.dependsOn, p.RaftTablesIn(service.Value(source)))
			}
			searches = append(searches, s)
		}
	}
	return searches
}

func (p *planner) newSearch(service *conf.Service, parameter string) search {
	s := search{parameter: parameter}
	for position, word := range dict.Words(service.Value(parameter)) {
		for _, name := range unionMembers(word) {
			s.tables = append(s.tables, searchedTable{
				name:      name,
				position:  position,
				isPattern: p.isPattern(word),
				isServed:  dict.TrimProxy(name) != name && p.usesPostraft(service),
			})
		}
	}
	return s
}

// unionMembers returns the members of a unionmap, or else the table itself.
func unionMembers(table string) []string {
	table = dict.TrimDebug(table)
	if !strings.HasPrefix(table, "unionmap:") {
		return []string{table}
	}
	var members []string
	for _, member := range dict.CompoundMembers(table) {
		members = append(members, unionMembers(member)...)
	}
	return members
}

func (p *planner) isPattern(table string) bool {
	if members := dict.CompoundMembers(dict.TrimDebug(table)); len(members) > 0 {
		return p.isPattern(members[0])
	}
	if raftTable := p.RaftTable(table); raftTable != "" {
		return slices.Contains(p.PatternTables, raftTable)
	}
	return mta.IsPatternTable(table)
}

// usesPostraft reports whether postraft answers the proxy: lookups of a service. An instance with only mirrors may run the stock daemon.
func (p *planner) usesPostraft(service *conf.Service) bool {
	proxymap := p.Config.Transport(cmp.Or(service.Value("proxymap_service_name"), "proxymap"))
	return proxymap == nil || proxymap.Command() != "proxymap"
}

func (s search) isForAliases() bool {
	return s.parameter == aliasMaps
}

// acceptsEverybody reports whether the search cannot fail. Postfix does not validate the recipients of a class without tables.
func (s search) acceptsEverybody() bool {
	isStatic := func(table searchedTable) bool { return strings.HasPrefix(table.name, "static:") }
	return len(s.tables) == 0 || slices.ContainsFunc(s.tables, isStatic)
}

func (s search) hasOnlyPatterns() bool {
	return !slices.ContainsFunc(s.tables, func(table searchedTable) bool { return !table.isPattern })
}

func (s search) sendsLastKeyTo(table searchedTable) bool {
	return !table.isPattern || s.hasOnlyPatterns()
}

// alternativesTo returns the raft tables that can still supply the last key of a search after a miss in one table. It fails if a table
// outside postraft could do that, because RETRY would hide its catch-all.
func (p *planner) alternativesTo(name string, s search) ([]string, error) {
	index := slices.IndexFunc(s.tables, func(table searchedTable) bool { return table.name == name })
	if index < 0 {
		return nil, nil
	}
	missed := s.tables[index]
	if !s.sendsLastKeyTo(missed) {
		return nil, fmt.Errorf("%s also searches %s, and continues after a miss", s.parameter, describe(name))
	}

	var alternatives []string
	for _, other := range s.tables {
		// An error in one member of a unionmap also discards what the earlier members have found.
		if other.position < missed.position || other.name == name || !s.sendsLastKeyTo(other) {
			continue
		}
		if raftTable := p.RaftTableBehind(other.name); raftTable != "" {
			alternatives = append(alternatives, raftTable)
		} else if other.isPattern || !p.hasOnlyLocalNames(other.name) {
			return nil, fmt.Errorf("%s follows %s in %s, and may have a catch-all", describe(other.name), describe(name), s.parameter)
		}
	}
	return alternatives, nil
}

// hasOnlyLocalNames reports whether a table cannot have a key with a domain. postalias(1) refuses such keys.
func (p *planner) hasOnlyLocalNames(table string) bool {
	typ, _, _ := strings.Cut(dict.TrimProxy(table), ":")
	isAliasDatabase := dict.DatabaseSuffix(typ) != "" || typ == "nis"
	return typ == "unix" || isAliasDatabase && slices.Contains(dict.Words(p.Config.Value("alias_maps")), table)
}

// describe returns the name of a table for a message, without the entries that an inline table has in its name.
func describe(table string) string {
	if prefix, _, isInline := strings.Cut(table, "{"); isInline {
		return prefix + "{...}"
	}
	return table
}
