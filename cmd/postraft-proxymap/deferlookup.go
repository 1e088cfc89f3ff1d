package main

// Without the agent, every list of domains may be outdated. This file answers the defer lookup (package stale) from the standby copy.

import "postraft/dict/stale"

// MayHaveMissedDomain implements proxy.DomainChecker. Without a copy, no domain is certain.
func (c *standbyTables) MayHaveMissedDomain(_ string, recipient []byte, servers stale.DomainServers) bool {
	if c.unavailable != nil {
		return true
	}
	tables := c.copy.Fallbacks.Resolving(c.copy.State)
	return c.rule.MayHaveMissedDomain(recipient, tables, standbyHistory{newDomains: c.copy.NewDomains}, servers)
}

// standbyHistory implements stale.DomainHistory with what the agent knew when it stopped.
type standbyHistory struct {
	newDomains stale.NewDomains
}

func (standbyHistory) IsStale(string) bool {
	return true
}

func (h standbyHistory) IsNew(raftTable string, domain []byte) bool {
	return h.newDomains.Has(raftTable, domain)
}
