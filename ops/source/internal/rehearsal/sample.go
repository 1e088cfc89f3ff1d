package rehearsal

import (
	"cmp"
	"hash/crc32"
	"regexp"
	"slices"

	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/dict/mailaddr"
	"postraft/dict/maincf"
	"postraft/ops/postfix/catalog"
	"postraft/ops/route"
	"postraft/ops/staleness/forecast"
)

// This file chooses the messages of a rehearsal. Their recipients are made from the keys of the site's tables. With the keys
// ann@example.com and example.org, they are:
//
//	ann@example.com          an address that a table has
//	ann@example.org          the same user in another domain, which may be an alias domain
//	postmaster@example.org   for a domain whose recipients no table lists
//
// A fallback copy that has overlooked a column has none of its keys. So further names come from the rows of the database, which the reader
// has sampled without regard to the query.
//
// Many of these are not valid. That does no harm, because only the messages that Postfix accepts today are counted.

const (
	// These stand for everybody outside the site.
	outsideSender    = "postraftsender@postraftoutside.invalid"
	outsideRecipient = "postraftrecipient@postraftoutside.invalid"

	// The limits keep a rehearsal at a few hundred queries.
	maxScannedKeys = 5000 // of each table
	namesPerTable  = 2    // of each kind: addresses, users and domains
	maxRecipients  = 24

	maxRecipientsFromRows = 12
)

var userPattern = regexp.MustCompile(`^[\pL\pN][\pL\pN._+-]*$`)

// names are the parts from which recipients are made.
type names struct {
	addresses []string
	users     []string
	domains   []string
}

// sampleMessages returns the messages for a rehearsal. Each recipient gets one from an outside sender and one from an address of the site,
// through each service that receives mail.
func (s site) sampleMessages() []route.Mail {
	recipients := s.sampleRecipients()
	senders := []string{outsideSender}
	if len(recipients) > 0 {
		senders = append(senders, recipients[0])
	}

	var messages []route.Mail
	for _, message := range forecast.Entrances(s.Config) {
		for _, sender := range senders {
			message.From = sender
			if message.Login != "" {
				message.Login = sender
			}
			for _, recipient := range append(recipients, outsideRecipient) {
				message.To = recipient
				messages = append(messages, message)
			}
		}
	}
	return messages
}

// sampleRecipients returns some addresses from the keys of the tables, followed by some from the rows of their databases.
func (s site) sampleRecipients() []string {
	recipients := s.sampleNames(s.keysOf).recipients()
	limit := len(recipients) + maxRecipientsFromRows
	for _, address := range s.sampleNames(s.namesInRowsOf).recipients() {
		if len(recipients) < limit && !slices.Contains(recipients, address) {
			recipients = append(recipients, address)
		}
	}
	return slices.Clip(recipients)
}

// sampleNames returns some of the names that a function has for each table that concerns recipients, and the domains in main.cf itself.
func (s site) sampleNames(keysOf func(table string) []string) names {
	var all names
	var seenTables []string
	for _, use := range s.Uses() {
		if !catalog.ConcernsRecipients(use) || slices.Contains(seenTables, use.Table) {
			continue
		}
		seenTables = append(seenTables, use.Table)
		found := namesIn(keysOf(use.Table))
		all.addresses = append(all.addresses, found.addresses...)
		all.users = append(all.users, found.users...)
		all.domains = append(all.domains, found.domains...)
	}
	for _, parameter := range catalog.Parameters(func(entry catalog.Entry) bool { return entry.Role == catalog.Domains }) {
		var listed []string
		for _, pattern := range maincf.ParseMatchList(s.Config.Value(parameter)) {
			listed = append(listed, pattern.Text)
		}
		all.domains = append(all.domains, namesIn(listed).domains...)
	}
	return all
}

// namesInRowsOf returns some addresses and domains from the database of a table, if that has a fallback copy.
func (s site) namesInRowsOf(table string) []string {
	return s.copies.Copies()[dict.TrimProxy(table)].SampleNames(s.state)
}

// keysOf returns the first keys of a raft table, or of the fallback copy of a table. There are none for other tables.
func (s site) keysOf(table string) []string {
	copies := s.copies.Copies()
	raftTable := cmp.Or(s.RaftTableBehind(table), copies[dict.TrimProxy(table)].RaftTable)
	var keys []string
	for key := range copies.Resolving(s.state).Entries(raftTable) {
		keys = append(keys, string(key))
		if len(keys) == maxScannedKeys {
			break
		}
	}

	// The keys for which a fallback copy has no answer are the likeliest obstacles.
	scanned := 0
	for key, value := range s.state.Entries(raftTable) {
		if string(value) == fallback.NoAnswer {
			keys = append(keys, string(key))
		}
		scanned++
		if scanned == maxScannedKeys {
			break
		}
	}
	return keys
}

// namesIn returns a few of the names in some keys. A key may be only a part of an address, as "@example.com" is.
func namesIn(keys []string) names {
	var found names
	for _, key := range keys {
		user, domain, hasAt := mailaddr.Cut(key)
		if !hasAt && mailaddr.IsDomain(key) {
			user, domain = "", key
		}
		isUser := userPattern.MatchString(user)
		isDomain := mailaddr.IsDomain(domain)
		if isUser && isDomain {
			found.addresses = append(found.addresses, key)
		}
		if isUser {
			found.users = append(found.users, user)
		}
		if isDomain {
			found.domains = append(found.domains, domain)
		}
	}
	return names{addresses: choose(found.addresses), users: choose(found.users), domains: choose(found.domains)}
}

// choose returns the names with the lowest checksums. That choice is spread over the table, and rarely changes when the table does.
func choose(all []string) []string {
	slices.SortFunc(all, func(a, b string) int {
		return cmp.Compare(crc32.ChecksumIEEE([]byte(a)), crc32.ChecksumIEEE([]byte(b)))
	})
	distinct := slices.Compact(all)
	return distinct[:min(len(distinct), namesPerTable)]
}

// recipients returns the addresses, followed by combinations of the users and the domains.
func (n names) recipients() []string {
	candidates := n.addresses
	for _, user := range slices.Concat([]string{"postmaster"}, n.users) {
		for _, domain := range n.domains {
			candidates = append(candidates, user+"@"+domain)
		}
	}
	var recipients []string
	for _, address := range candidates {
		if len(recipients) < maxRecipients && !slices.Contains(recipients, address) {
			recipients = append(recipients, address)
		}
	}
	return slices.Clip(recipients)
}
