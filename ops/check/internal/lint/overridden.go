package lint

// Relays that share a transport table may route a domain to one of them, such as the host of a list manager:
//
//	shared table       lists.example.com        smtp:[mx1.example.com]
//	Mailman's table    talk@lists.example.com   lmtp:[127.0.0.1]:8024
//
// On mx1 the first entry looks like a mail loop. But Postfix prefers the entry for a whole address, so no mail takes that route if each
// valid address has a transport of its own, and all other addresses are rejected. This file recognizes that case.
//
// Checker.After and Checker.TracerAfter read the tables as they will be after the change under review, or as they are in an audit.

import (
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/ops/check/internal/model"
	"postraft/ops/route"
)

// isOverridden reports whether a transport entry for a domain is unused, because more specific entries route all its mail.
func (c *Checker) isOverridden(e model.Entry, nexthop string) bool {
	if e.IsRule() || strings.Contains(e.Key, "@") {
		return false
	}
	var isOverridden bool

	// Batch may call the function repeatedly, until all its lookups in local tables have been answered.
	c.Batch(func() {
		isOverridden = c.rejectsUnknownRecipients(e.Key) && c.routesRecipientsElsewhere(e.Key, nexthop)
	})
	return isOverridden
}

func (c *Checker) rejectsUnknownRecipients(domain string) bool {
	result, err := c.TracerAfter.TraceTables(route.Mail{To: "no-such-recipient@" + domain})
	return err == nil && result.Cause == route.CauseUnknownRecipient
}

// routesRecipientsElsewhere reports whether a domain has recipients with transports of their own, and none that is sent to the next hop.
func (c *Checker) routesRecipientsElsewhere(domain, nexthop string) bool {
	class, isKnown := c.TracerAfter.Classify(domain)
	recipientParameter := class.Recipients // such as relay_recipient_maps
	if !isKnown || recipientParameter == "" {
		return false
	}
	transportTables := dict.Words(c.Config.Value("transport_maps"))
	hasOwnTransports := false
	for _, table := range dict.Words(c.Config.Value(recipientParameter)) {
		if slices.Contains(transportTables, table) {
			// Each entry of this table is both a recipient and its transport, so there is no need to read the entries.
			hasOwnTransports = true
			continue
		}
		addresses, isListed := c.addressesIn(table, domain)
		if !isListed || slices.ContainsFunc(addresses, func(address string) bool { return c.maySendTo(address, nexthop) }) {
			return false
		}
		hasOwnTransports = hasOwnTransports || len(addresses) > 0
	}
	return hasOwnTransports
}

// addressesIn returns the addresses of a domain in a table, as main.cf names it. isListed is false if its keys cannot be listed.
func (c *Checker) addressesIn(table, domain string) (addresses []string, isListed bool) {
	raftTable := c.RaftTable(table)
	if raftTable == "" {
		if c.Addresses == nil {
			return nil, false
		}
		addresses, err := c.Addresses(table, []string{domain})
		return addresses, err == nil
	}

	entries := c.After(raftTable)
	if entries == nil || dict.IsPattern(entries.Type) {
		return nil, false
	}
	for key := range entries.All() {
		if string(mailaddr.Domain(key)) == domain {
			addresses = append(addresses, string(key))
		}
	}
	return addresses, true
}

// maySendTo reports whether mail for an address goes to a next hop, or cannot be traced.
func (c *Checker) maySendTo(address, nexthop string) bool {
	return slices.ContainsFunc(c.TracerAfter.Destinations(address), func(destination route.Destination) bool {
		return destination.Status == route.StatusUnknown || strings.HasSuffix(destination.Transport, ":"+nexthop)
	})
}
