package aliases

// The first screen (screen.go) passes only virtual aliases whose mail reaches a mailbox or another server. An audit would still have to
// trace every entry of these tables:
//
//	sales: ann@example.com                  local aliases
//	ann@example.com archive@example.com     BCC addresses
//	sales@example.com ann@localhost         aliases for accounts, or for a domain whose mail is discarded
//
// The audit screen follows such mail with direct lookups, through the same stages as Postfix: canonical maps, virtual aliases, the
// transport, and local aliases. Each stage returns a weight, which is the number of addresses that it has visited, or suspect.
//
// Invariant: if the audit screen passes an address, a trace of that address gives an audit nothing to report. So anything unusual is
// suspect, and so is a failed lookup.

import (
	"strings"

	"postraft/dict/mailaddr"
	"postraft/ops/check/internal/model"
	"postraft/ops/route"
)

// maxLocalAliases limits the local aliases in one expansion. local(8) reports a loop if 25 of them are nested.
const maxLocalAliases = 16

// An auditScreen examines the addresses of one batch. It must be discarded if its lookups may have had provisional answers.
type auditScreen struct {
	screen        *screen
	canonicalMaps []string // the parameters that rewrite a recipient, in Postfix's order

	virtualWeights map[string]int // by address; suspect during the expansion of an alias, so that a loop is suspect
	localWeights   map[string]int // likewise, by local name
	tracedWeights  map[string]int // the results of weighByTrace
}

// An address is an ordinary mail address in lower case, with what its lookups need.
type address struct {
	text   string
	keys   []string
	domain *domainInfo
}

func newAuditScreen(first *screen) *auditScreen {
	return &auditScreen{
		screen:         first,
		canonicalMaps:  recipientCanonicalMaps(first.instance.Config),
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

func (a *auditScreen) parse(member string) (parsed address, isOrdinary bool) {
	text := a.screen.withOrigin(member)
	keys, domain := a.screen.keysOf(text)
	return address{text: text, keys: keys, domain: domain}, domain != nil
}

// find searches the tables of a parameter. ok is false if a lookup has failed, which for Postfix includes finding an empty value.
func (a *auditScreen) find(parameter string, keys []string) (found match, ok bool) {
	found, err := a.screen.search(a.screen.sourcesOf(parameter), keys, a.screen.tracer.Lookup)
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

// weighSubmitted weighs the recipient of a new message, which cleanup(8) first passes through the canonical maps.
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
		if !isOrdinary || found.key != to.text || !a.lacks(rewritten, parameter) {
			return suspect
		}
		to = rewritten
	}
	return a.weighVirtual(to, depth)
}

// weighVirtual weighs an address that may be a virtual alias.
func (a *auditScreen) weighVirtual(to address, depth int) int {
	alias, ok := a.find(model.VirtualAliasMaps, to.keys)
	if !ok || depth >= a.screen.limit {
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
	matched, _, _ := strings.Cut(alias.key, "@")
	extension := ""
	if matched != "" {
		extension = strings.TrimPrefix(localPart, matched)
	}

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
		members = append(members, mailaddr.WithExtension(a.screen.withOrigin(member), extension))
	}
	return members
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

// sum adds two weights. The result is suspect if it reaches Postfix's limits.
func (a *auditScreen) sum(first, second int) int {
	if first >= a.screen.limit-second {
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
		return a.weighByTrace(to)
	}
	return suspect
}

// leavesWithoutFault reports whether the mail for an address reaches a mailbox or a server, or is dropped with its whole domain.
func (a *auditScreen) leavesWithoutFault(to address) bool {
	transport, ok := a.find("transport_maps", to.keys)
	if !ok || !a.lacks(to, "relocated_maps") {
		return false
	}
	if transport.value != "" && !a.screen.instance.HandsOver(transport.value) {
		return false
	}
	if to.domain.isDropped {
		return transport.value == ""
	}
	if to.domain.acceptsAll {
		return true
	}
	listing, ok := a.find(to.domain.recipients, to.keys)
	return ok && listing.value != ""
}

// weighLocal weighs an address in a domain whose mail goes to local(8).
func (a *auditScreen) weighLocal(to address, depth int) int {
	name := mailaddr.LocalPart(to.text)
	alias, ok := a.find("alias_maps", []string{name})
	if !ok || to.domain.class != model.MyDestination || !a.lacks(to, "transport_maps", "relocated_maps") || depth >= a.screen.limit {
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
	weight = a.sum(weight, a.screen.limit/maxLocalAliases)
	a.localWeights[name] = weight
	return weight
}

// weighLocalMember weighs a member of a local alias. local(8) submits a new message for a member in another domain.
func (a *auditScreen) weighLocalMember(member address, depth int) int {
	if !a.lacks(member, "transport_maps", "relocated_maps") {
		return suspect
	}
	if !member.domain.isLocal {
		return a.weighSubmitted(member, depth)
	}
	// A local member gets a new message only if the alias has an owner. That makes no difference unless cleanup(8) rewrites the member.
	if !a.lacks(member, model.VirtualAliasMaps) || !a.lacks(member, a.canonicalMaps...) {
		return suspect
	}
	return a.weighLocal(member, depth)
}

// weighByTrace weighs a local address that is no alias. Only a trace knows about accounts and .forward files, but many aliases share one.
func (a *auditScreen) weighByTrace(to address) int {
	weight, isKnown := a.tracedWeights[to.text]
	if isKnown {
		return weight
	}
	weight = suspect
	if a.lacks(to, model.VirtualAliasMaps) && a.lacks(to, a.canonicalMaps...) && endsAt(to.text, a.screen.tracer.Destinations(to.text)) {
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
