package aliases

// An audit looks for aliases whose mail bounces or loops. It finds them with a trace, which simulates all of Postfix for one recipient, and
// is too slow for a million. The audit screen is a prefilter: it follows the ordinary cases with a few table lookups, and leaves the rest
// to the trace. It goes through the same stages as Postfix:
//
//	weighSubmitted   canonical maps    Sales.Team@example.com -> sales@example.com
//	weighVirtual     virtual aliases   sales@example.com -> ann@example.com, staff@localhost
//	weighFinal       transport         ann@example.com has a mailbox
//	weighLocal       local aliases     staff -> bob, eve
//
// Each stage returns a weight, which measures the size of an expansion: a mailbox weighs 1, and a virtual alias 1 more than its members
// together. Postfix refuses an expansion that is too large or too deep. The special weight "suspect" means that the address needs a trace.
// It is above every limit, so an alias with a suspect member is suspect too.
//
// Invariant: if the screen passes an address, a trace of that address has nothing to report. Returning suspect is always safe, and only
// costs time. So anything unusual is suspect, and so is a failed lookup.

import (
	"strings"

	"postraft/dict/mailaddr"
	"postraft/ops/check/internal/model"
	"postraft/ops/route"
)

// maxLocalAliases is roughly how many local aliases one expansion may have before it is suspect. That is safely below the 25 nested
// aliases at which local(8) reports a loop.
const maxLocalAliases = 16

// An auditScreen decides which recipients need no trace. It caches its results, so discard it if a lookup may have had a wrong answer.
type auditScreen struct {
	resolver      *screen  // searches tables and classifies domains
	limit         int      // the weight or depth at which an expansion may exceed a limit of Postfix
	canonicalMaps []string // the parameters that rewrite a recipient, in Postfix's order

	// These cache the weights. An alias is cached as suspect while it is being expanded, so a loop back to it is suspect.
	virtualWeights map[string]int // by address
	localWeights   map[string]int // by local part
	tracedWeights  map[string]int // by address
}

// An address is a mail address in lower case, with what its lookups need.
type address struct {
	text   string      // such as ann+news@example.com
	keys   []string    // what Postfix looks up for it, in order: the text, ann@example.com, and so on to @example.com
	domain *domainInfo // what Postfix does with the mail for example.com
}

func newAuditScreen(resolver *screen) *auditScreen {
	return &auditScreen{
		resolver:       resolver,
		limit:          resolver.limit,
		canonicalMaps:  recipientCanonicalMaps(resolver.instance.Config),
		virtualWeights: map[string]int{},
		localWeights:   map[string]int{},
		tracedWeights:  map[string]int{},
	}
}

// passes reports whether the mail for a recipient is certain to give an audit nothing to report.
func (a *auditScreen) passes(recipient string) bool {
	parsed, isOrdinary := a.parse(recipient)
	return isOrdinary && a.weighSubmitted(parsed, 0) != suspect
}

// parse completes a member of an alias with the default domain. isOrdinary is false for unusual syntax, and for an unclassified domain.
func (a *auditScreen) parse(member string) (parsed address, isOrdinary bool) {
	text := a.resolver.withOrigin(member)
	keys, domain := a.resolver.keysOf(text)
	return address{text: text, keys: keys, domain: domain}, domain != nil
}

// find searches the tables of a parameter. ok is false if a lookup has failed, which for Postfix includes finding an empty value.
func (a *auditScreen) find(parameter string, keys []string) (found match, ok bool) {
	found, err := a.resolver.search(a.resolver.sourcesOf(parameter), keys, a.resolver.tracer.Lookup)
	isEmptyValue := found.key != "" && found.value == ""
	return found, err == nil && !isEmptyValue
}

// lacks reports whether it is certain that the tables of some parameters have no entry for an address.
func (a *auditScreen) lacks(to address, parameters ...string) bool {
	for _, parameter := range parameters {
		found, ok := a.find(parameter, to.keys)
		if !ok || found.value != "" {
			return false
		}
	}
	return true
}

// mayBeRerouted reports whether an address may have an entry that overrides the normal delivery for its domain.
func (a *auditScreen) mayBeRerouted(to address) bool {
	return !a.lacks(to, "transport_maps", "relocated_maps")
}

// mayBeRewritten reports whether cleanup(8) may replace an address with another.
func (a *auditScreen) mayBeRewritten(to address) bool {
	return !a.lacks(to, model.VirtualAliasMaps) || !a.lacks(to, a.canonicalMaps...)
}

// weighSubmitted weighs the recipient of a new message, which cleanup(8) first passes through the canonical maps. depth is the number of
// aliases that have led to the address.
func (a *auditScreen) weighSubmitted(to address, depth int) int {
	for _, parameter := range a.canonicalMaps {
		found, ok := a.find(parameter, to.keys)
		if !ok {
			return suspect
		}
		if found.value == "" {
			continue
		}
		rewritten, isOrdinary := a.parse(found.value)
		if !isOrdinary {
			return suspect
		}
		if found.key != to.text {
			return suspect // A partial key such as @example.com has matched, so the result may depend on the rest of the address.
		}
		if !a.lacks(rewritten, parameter) {
			return suspect // Postfix would rewrite the result again.
		}
		to = rewritten
	}
	return a.weighVirtual(to, depth)
}

// weighVirtual weighs an address that may be a virtual alias.
func (a *auditScreen) weighVirtual(to address, depth int) int {
	alias, ok := a.find(model.VirtualAliasMaps, to.keys)
	if !ok || depth >= a.limit {
		return suspect
	}
	if alias.value == "" {
		return a.weighFinal(to, depth)
	}
	if weight, isKnown := a.virtualWeights[to.text]; isKnown {
		return weight
	}

	a.virtualWeights[to.text] = suspect
	weight := a.weighMembers(a.virtualMembers(to, alias), func(member address) int {
		if member.text == to.text {
			return a.weighFinal(member, depth) // An alias that lists itself is not expanded again.
		}
		return a.weighVirtual(member, depth+1)
	})
	a.virtualWeights[to.text] = weight
	return weight
}

// virtualMembers returns the members of the entry that has matched an address. If "sales ann" has matched sales+news, the result is both
// ann and ann+news, so it does not depend on propagate_unmatched_extensions.
func (a *auditScreen) virtualMembers(to address, alias match) []string {
	localPart := mailaddr.LocalPart(to.text)
	extension := unmatchedExtension(localPart, alias.key)

	// A value such as "@example.net" means the same local part in that domain.
	list := alias.value
	if strings.HasPrefix(list, "@") {
		if strings.ContainsFunc(list, isListSeparator) {
			return nil // Postfix takes the whole value for one address.
		}
		list = strings.TrimSuffix(localPart, extension) + list
	}
	members := strings.FieldsFunc(list, isListSeparator)
	if extension == "" {
		return members
	}
	for _, member := range members {
		members = append(members, mailaddr.WithExtension(a.resolver.withOrigin(member), extension))
	}
	return members
}

// unmatchedExtension returns the end of a local part that a key has not matched: "+news" for sales+news and the key sales@example.com.
func unmatchedExtension(localPart, key string) string {
	matched, _, _ := strings.Cut(key, "@")
	if matched == "" {
		return "" // A catch-all such as @example.com matches the whole local part.
	}
	return strings.TrimPrefix(localPart, matched)
}

// weighMembers returns the weight of an alias, given a function that weighs one member.
func (a *auditScreen) weighMembers(members []string, weigh func(member address) int) int {
	if len(members) == 0 {
		return suspect
	}
	total := 1
	for _, text := range members {
		member, isOrdinary := a.parse(text)
		if !isOrdinary {
			return suspect
		}
		total = a.sum(total, weigh(member))
		if total == suspect {
			return suspect
		}
	}
	return total
}

// sum adds two weights. The result is suspect if it reaches the limit. The test subtracts, because adding to suspect could overflow.
func (a *auditScreen) sum(first, second int) int {
	if first >= a.limit-second {
		return suspect
	}
	return first + second
}

// weighFinal weighs an address that the queue manager passes to a transport.
func (a *auditScreen) weighFinal(to address, depth int) int {
	if to.domain.isLocal {
		return a.weighLocal(to, depth)
	}
	if a.leavesWithoutFault(to) {
		return 1
	}
	if to.domain.class == model.MyDestination {
		return a.weighByTrace(to) // The domain is in mydestination, but its transport is not local(8).
	}
	return suspect
}

// leavesWithoutFault reports whether the mail for an address reaches a mailbox or a server, or is dropped with its whole domain.
func (a *auditScreen) leavesWithoutFault(to address) bool {
	transport, ok := a.find("transport_maps", to.keys)
	if !ok || !a.lacks(to, "relocated_maps") {
		return false
	}
	hasOwnTransport := transport.value != ""
	if hasOwnTransport && !a.resolver.instance.HandsOver(transport.value) {
		return false // The transport passes the mail to no server or command, as with "error:".
	}
	if to.domain.isDropped {
		return !hasOwnTransport
	}
	if to.domain.acceptsAll {
		return true
	}

	// The domain has a table of valid recipients, such as virtual_mailbox_maps.
	listing, ok := a.find(to.domain.recipients, to.keys)
	return ok && listing.value != ""
}

// weighLocal weighs an address in a domain whose mail goes to local(8).
func (a *auditScreen) weighLocal(to address, depth int) int {
	name := mailaddr.LocalPart(to.text)
	alias, ok := a.find("alias_maps", []string{name})
	if !ok || to.domain.class != model.MyDestination {
		return suspect
	}
	if a.mayBeRerouted(to) || depth >= a.limit {
		return suspect
	}
	if alias.value == "" {
		return a.weighByTrace(to)
	}
	if weight, isKnown := a.localWeights[name]; isKnown {
		return weight
	}

	a.localWeights[name] = suspect
	weight := a.weighMembers(strings.FieldsFunc(alias.value, isListSeparator), func(member address) int {
		return a.weighLocalMember(member, depth+1)
	})

	// Each local alias uses up a share of the limit, so that too many of them are suspect without a counter of their own.
	localAliasShare := a.limit / maxLocalAliases
	weight = a.sum(weight, localAliasShare)
	a.localWeights[name] = weight
	return weight
}

// weighLocalMember weighs a member of a local alias. local(8) submits a new message for a member in another domain.
func (a *auditScreen) weighLocalMember(member address, depth int) int {
	if a.mayBeRerouted(member) {
		return suspect
	}
	if !member.domain.isLocal {
		return a.weighSubmitted(member, depth)
	}
	// If the alias has an owner, such as owner-sales, a local member gets a new message too, which passes through cleanup(8). The screen
	// does not look for the owner, so it passes only members that cleanup(8) would leave alone.
	if a.mayBeRewritten(member) {
		return suspect
	}
	return a.weighLocal(member, depth)
}

// weighByTrace weighs a local address that is no alias. It needs a trace, because only a trace reads UNIX accounts and .forward files. That
// is still cheap: a thousand aliases that lead to root cost one trace of root.
func (a *auditScreen) weighByTrace(to address) int {
	weight, isKnown := a.tracedWeights[to.text]
	if isKnown {
		return weight
	}
	weight = suspect
	if !a.mayBeRewritten(to) && endsAt(to.text, a.resolver.tracer.Destinations(to.text)) {
		weight = 1
	}
	a.tracedWeights[to.text] = weight
	return weight
}

// endsAt reports whether a message has one copy, which is delivered to the given address or is discarded.
func endsAt(recipient string, copies []route.Destination) bool {
	if len(copies) != 1 || copies[0].Address != recipient || copies[0].Status != route.StatusDelivered {
		return false
	}
	return copies[0].Cause == "" || copies[0].Cause == route.CauseDiscarded
}
