package pattern

// Two rules for addresses often overlap although neither covers the other. People still expect one order:
//
//	/^payroll@/       pat      names a local part, in any domain
//	/@example\.com$/  office   takes any local part of one domain, so it is a catch-all, and comes last
//
// This file recognizes such a pair. It is an estimate: a rule is a catch-all if it matches some local parts that nobody would name.

import (
	"slices"
	"strings"

	"postraft/dict"
)

// strangers are local parts that only a catch-all matches. They have no letter in common.
var strangers = []string{"bqzvk", "wjxhf"}

// unnamedDomain is matched by a rule that takes any domain.
const unnamedDomain = "unnamed.invalid"

// IsCatchAllFor reports whether this rule seems to take any local part of a domain, in which the other one names particular local parts.
func (s *Scope) IsCatchAllFor(other *Scope) bool {
	areForAddresses := s.typ != dict.TypeCIDR && (s.mentionsAtSign() || other.mentionsAtSign())
	if !areForAddresses {
		return false
	}
	s.compile()
	other.compile()
	if len(s.wholeDomains) == 0 || len(other.wholeDomains) > 0 {
		return false
	}
	if len(other.examples) == 0 {
		return true // Its syntax, such as a back reference, does not tell which domains it is for.
	}
	for _, key := range slices.Concat(other.examples, addressesOf(localPartsOf(other.examples), s.wholeDomains)) {
		if other.matches(key) && s.matches(key) {
			return true
		}
	}
	return false
}

func (s *Scope) mentionsAtSign() bool {
	return strings.Contains(s.pattern+strings.Join(s.conditions, ""), "@")
}

// findWholeDomains returns the domains of some sample keys in which the rule matches every stranger.
func (s *Scope) findWholeDomains(keys []string) []string {
	var whole []string
	for _, domain := range append(domainsOf(keys), unnamedDomain) {
		missesStranger := slices.ContainsFunc(strangers, func(stranger string) bool { return !s.matches(stranger + "@" + domain) })
		if !missesStranger {
			whole = append(whole, domain)
		}
	}
	return whole
}

// domainsOf returns the distinct domains of some keys. A key without @, as for /\.example\.com$/, counts as a domain if it has a dot.
func domainsOf(keys []string) []string {
	var domains []string
	for _, key := range keys {
		if strings.ContainsAny(key, "@.") {
			domains = append(domains, key[strings.LastIndex(key, "@")+1:])
		}
	}
	slices.Sort(domains)
	return slices.Compact(domains)
}

// localPartsOf returns the distinct local parts of some keys. A key without @, as for /^payroll/, counts as one.
func localPartsOf(keys []string) []string {
	var localParts []string
	for _, key := range keys {
		localPart, _, _ := strings.Cut(key, "@")
		localParts = append(localParts, localPart)
	}
	slices.Sort(localParts)
	return slices.Compact(localParts)
}

// addressesOf returns each local part in each domain.
func addressesOf(localParts, domains []string) []string {
	var addresses []string
	for _, localPart := range localParts {
		for _, domain := range domains {
			addresses = append(addresses, localPart+"@"+domain)
		}
	}
	return addresses
}
