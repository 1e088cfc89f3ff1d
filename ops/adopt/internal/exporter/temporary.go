package exporter

// Nothing expires in a file, so a revert must either drop a temporary entry or make it permanent. It keeps those without which mail would be
// rejected or bounce:
//
//	192.0.2.7         REJECT                             dropped: a ban
//	ann@example.com   ann@example.com, eve@example.com   dropped: Ann is on holiday, and still has her mailbox
//	bob@example.com   eve@example.com                    kept: Bob has left, and nothing else lists his address
//
// The fate of an address cannot always be predicted, for example while an SQL server is down. Its entry is then kept unless the value contains
// the key, as that of a holiday forward does.

import (
	"context"
	"slices"
	"strings"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/postfix/catalog"
)

// A temporaryEntry is a temporary value that may be what makes Postfix accept an address.
type temporaryEntry struct {
	key  string
	item dict.Item

	isDomain     bool // the key is a domain for which Postfix accepts mail
	isAccessRule bool // the value is the action OK in a table of check_recipient_access
}

// findNeededEntries returns the temporary entries of a raft table that its file must get.
func (e *Export) findNeededEntries(ctx context.Context, name string, table *fsm.Table) []temporaryEntry {
	// Postfix on this host already reads a watched file, so it has never seen the temporary entries of that table.
	if table.TemporaryLen() == 0 || e.revert.IsWatchedHere(name) {
		return nil
	}
	postfix := newSimulation(e.revert, e.cluster.State, e.postfix)

	// An address may depend on two entries, such as those for itself and for its domain, so the candidates of all tables are added together.
	withCandidates := overlay{}
	for _, t := range e.files {
		for _, entry := range e.candidatesIn(t.RaftTable, postfix.usesOf(t.RaftTable)) {
			withCandidates[tableKey{table: t.RaftTable, key: entry.key}] = string(entry.item.Temporary.Value)
		}
	}
	return slices.DeleteFunc(e.candidatesIn(name, postfix.usesOf(name)), func(entry temporaryEntry) bool {
		return !isNeeded(ctx, postfix, entry, withCandidates)
	})
}

// candidatesIn returns the temporary entries of a table that can make an address valid. A ban cannot.
func (e *Export) candidatesIn(raftTable string, uses []catalog.Use) []temporaryEntry {
	table, exists := e.cluster.Table(raftTable)
	if !exists || dict.IsPattern(table.Type) {
		return nil
	}
	var listsAddresses, listsDomains, isRecipientAccess bool
	for _, use := range uses {
		described := catalog.Of(use)
		validates := described.Miss == catalog.RejectsRecipient || described.Miss == catalog.MayReject
		listsAddresses = listsAddresses || validates || described.Role == catalog.LocalAliases
		listsDomains = listsDomains || described.Role == catalog.Domains
		isRecipientAccess = isRecipientAccess || described.Keys == catalog.RecipientKeys
	}

	var candidates []temporaryEntry
	now := time.Now()
	for key, item := range table.TemporaryItems() {
		if !item.Expires.After(now) {
			continue // Only a cluster with a leader removes an entry that has expired.
		}
		entry := temporaryEntry{key: string(key), item: item}
		mayBeDomain := listsDomains && !strings.Contains(entry.key, "@")
		entry.isDomain = mayBeDomain && (!listsAddresses || hasAddressIn(table, entry.key))
		entry.isAccessRule = !listsAddresses && isRecipientAccess && strings.EqualFold(string(item.Temporary.Value), "OK")
		if listsAddresses || entry.isDomain || entry.isAccessRule {
			candidates = append(candidates, entry)
		}
	}
	return candidates
}

// hasAddressIn reports whether a table has a key in a domain. In virtual(5), nothing else tells example.org from the user john.doe.
func hasAddressIn(table *fsm.Table, domain string) bool {
	for key := range table.All() {
		if strings.HasSuffix(string(key), "@"+domain) {
			return true
		}
	}
	return false
}

// isNeeded reports whether mail for the key of an entry depends on the temporary values.
func isNeeded(ctx context.Context, postfix *simulation, entry temporaryEntry, withCandidates overlay) bool {
	hasPermanentValue := entry.item.Permanent.Value != nil
	if entry.isDomain {
		return !hasPermanentValue
	}

	// Some relays reject all mail from outside, so a client in mynetworks is tried too.
	address := postfix.addressFor(entry.key)
	for _, client := range []string{outsideClient, localClient} {
		without := postfix.fateOf(ctx, address, client, nil)
		if without == arrives {
			return false
		}
		if without == unknownFate {
			break
		}
		if postfix.fateOf(ctx, address, client, withCandidates) != lost {
			return true
		}
	}
	return !hasPermanentValue && !entry.isAccessRule && !entry.keepsCopyFor(address)
}

// keepsCopyFor reports whether the value of an entry contains its own key, or the address for which that key stands.
func (entry temporaryEntry) keepsCopyFor(address string) bool {
	return slices.ContainsFunc(dict.RecipientAddresses(string(entry.item.Temporary.Value)), func(member string) bool {
		member = strings.TrimPrefix(member, `\`) // In aliases(5), \bob is Bob's own mailbox.
		return strings.EqualFold(member, entry.key) || strings.EqualFold(member, address)
	})
}

// comment returns the comment above the entry in its file.
func (entry temporaryEntry) comment() string {
	return load.TemporaryComment(entry.item.Temporary.Note, entry.end())
}

// end returns the time at which the entry would have expired.
func (entry temporaryEntry) end() string {
	return entry.item.Expires.Local().Format("2006-01-02 15:04 MST")
}
