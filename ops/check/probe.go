package check

import (
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/route"
)

// anyLocalPart stands for all addresses of a domain. It has no character that is used as a recipient_delimiter.
const anyLocalPart = "anyaddress"

// A fault is the failure of one copy of a message, for a reason that lies in the tables.
type fault struct {
	kind    api.ProblemKind
	address string
	reason  string

	// mayBeIntended is true for a copy that is discarded, or that is refused in a domain which is not hosted.
	mayBeIntended bool
}

// cause returns what other aliases with the same fault have in common.
func (f fault) cause() string {
	if f.kind == api.UnknownTransport || f.kind == api.AliasLoop {
		return f.reason
	}
	return strings.ToLower(f.address)
}

func (f fault) isSameAs(other fault) bool {
	return f.kind == other.kind && strings.EqualFold(f.address, other.address)
}

// An outcome is what becomes of the mail of a candidate in one version of the tables.
type outcome struct {
	address   string // the first one that was traced
	faults    []fault
	delivered map[string]bool // the copies that arrive, by address in lower case
	undecided string          // see verdict
	isPrivate bool            // see verdict
}

// isWorseThan reports whether mail that arrived before a change fails after it. One fault that replaces another is not worse.
func (o outcome) isWorseThan(before outcome) bool {
	if len(before.delivered) == 0 {
		return false
	}
	for address := range before.delivered {
		if !o.delivered[address] {
			return true
		}
	}
	return len(o.faults) > len(before.faults) && before.undecided == ""
}

// probe traces the mail of a candidate through a version of the tables.
//
// For a caller that is restricted to domains, the trace of its own entries does not enter other domains. It could
// otherwise find out which addresses exist there.
func (c *checker) probe(cand *candidate, tables Tables) outcome {
	return c.probeWith(cand, c.TracerAt(cand.uncovering(tables)))
}

// uncovering returns the tables as they will be once the permanent value of a covered entry has returned.
func (e entry) uncovering(tables Tables) Tables {
	if !e.isCovered {
		return tables
	}
	editor := tables(e.table).EditItems()
	editor.Set([]byte(e.key), editor.Item([]byte(e.key)).WithoutTemporary())
	return tables.with(map[string]*fsm.Table{e.table: editor.Table()})
}

// mayHaveFault reports whether an alias that has passed the screen is worth a probe. It takes the tables outside postraft
// for empty, because they need milliseconds for each key.
func (c *checker) mayHaveFault(cand *candidate) bool {
	return slices.ContainsFunc(c.probeWith(cand, c.raftOnly().TracerAt(cand.uncovering(c.after))).faults, func(f fault) bool {
		return f.kind != api.UnknownRecipient // The screen has found the recipients.
	})
}

func (c *checker) probeWith(cand *candidate, tracer route.Tracer) outcome {
	result := outcome{delivered: map[string]bool{}}
	site := c.found.site
	tracer.Hidden = nil
	if !site.canSee(cand.table, cand.key) {
		tracer.Foreign = nil
	}

	usesEntry := cand.kind != virtualAlias && cand.kind != localAlias
	lookup := tracer.Lookup
	tracer.Lookup = func(query route.Query) (route.Answer, error) {
		table := c.RaftTable(query.Table)
		answer, err := lookup(query)
		if err != nil && c.listsRecipients(query.Table) {
			// The trace carries on, because Postfix itself does not look up the members of an alias there.
			result.undecided = fmt.Sprintf("%s: %v", query.Table, err)
		}
		if answer.Found {
			usesEntry = usesEntry || (table == cand.table && isSameKey(query.Key, cand.key))
			result.isPrivate = result.isPrivate || (site.sees != nil && (table == "" || !site.sees(table, query.Key)))
		}
		return answer, err
	}

	for _, address := range c.addressesOf(cand) {
		if result.address == "" {
			result.address = address
		}
		for _, dest := range tracer.Destinations(address) {
			c.addDestination(&result, cand, dest)
		}
	}
	if !usesEntry {
		// An earlier table or a canonical mapping takes the mail elsewhere.
		result.faults = nil
	}
	return result
}

// listsRecipients reports whether a table, as main.cf names it, has the recipients of mailbox or relay domains.
func (c *checker) listsRecipients(table string) bool {
	return strings.Contains(c.config.Value("virtual_mailbox_maps"), table) || strings.Contains(c.config.Value("relay_recipient_maps"), table)
}

func isSameKey(looked, stored string) bool {
	return looked == stored || strings.EqualFold(looked, stored) || string(dict.Fold([]byte(looked))) == stored
}

// addressesOf returns the addresses that stand for the mail of a candidate.
func (c *checker) addressesOf(cand *candidate) []string {
	switch {
	case cand.kind == recipientList:
		return route.ParseAddresses(cand.members)
	case cand.kind == localAlias:
		for _, domain := range dict.Words(c.config.Value(myDestination)) {
			if isPlain(domain) {
				return []string{cand.key + "@" + domain}
			}
		}
		return []string{cand.key}
	case cand.kind == virtualAlias && strings.HasPrefix(cand.key, `"`):
		return route.ParseAddresses(cand.key)
	case cand.kind == virtualAlias && !strings.HasPrefix(cand.key, "@"):
		return []string{cand.key}
	default:
		return []string{sampleAddress(cand.key)}
	}
}

// sampleAddress returns an address that matches a key of the form user@domain, @domain, domain, .domain or *.
func sampleAddress(key string) string {
	switch {
	case key == "*":
		return anyLocalPart + "@any-domain.invalid"
	case strings.HasPrefix(key, "@"):
		return anyLocalPart + key
	case strings.Contains(key, "@"):
		return key
	case strings.HasPrefix(key, "."):
		return anyLocalPart + "@any" + key
	default:
		return anyLocalPart + "@" + key
	}
}

// addDestination adds the fate of one copy to an outcome.
func (c *checker) addDestination(result *outcome, cand *candidate, dest route.Destination) {
	kind := c.faultKind(dest)
	localPart, _ := splitAddress(dest.Address)
	isAboutDomain := cand.kind == newDomain || cand.kind == domainRoute
	switch {
	case isAboutDomain && kind != api.UnknownTransport && kind != "", kind == api.UnknownRecipient && localPart == anyLocalPart:
		// The address is made up, so it need not exist.
		if dest.Status == route.StatusDelivered {
			result.delivered[strings.ToLower(dest.Address)] = true
		}
	case kind != "":
		result.addFault(fault{kind: kind, address: dest.Address, reason: dest.Reason})
	case isRefused(dest) && !isAboutDomain && !isSameKey(dest.Address, cand.key) && localPart != anyLocalPart:
		_, domain := splitAddress(dest.Address)
		class, _ := c.tracer.Classify(domain)
		mayBeIntended := dest.Cause == route.CauseDiscarded || class.Class == ""
		result.addFault(fault{kind: api.MailLost, address: dest.Address, reason: dest.Reason, mayBeIntended: mayBeIntended})
	case dest.Status == route.StatusDelivered || isPaused(dest):
		result.delivered[strings.ToLower(dest.Address)] = true
	case dest.Cause == route.CauseLookupFailure && !isAboutDomain && len(route.ParseAddresses(cand.members)) == 0:
		result.addFault(fault{kind: api.InvalidAddress})
	case dest.Cause == route.CauseLookupFailure, dest.Status == route.StatusUnknown && !c.isForeign(dest.Address):
		result.undecided = dest.Reason
	}
}

// isRefused reports whether an entry has asked for the end of a copy: in relocated(5), or with the error or discard transport.
func isRefused(dest route.Destination) bool {
	if isPaused(dest) {
		return false
	}
	return dest.Cause == route.CauseDiscarded || dest.Cause == "" && (dest.Status == route.StatusBounced || dest.Status == route.StatusDeferred)
}

// retryTransport keeps mail in the queue, as during the maintenance of a mail store.
const retryTransport = "retry"

// isPaused reports whether a copy waits because the site has asked for that. It will arrive later.
func isPaused(dest route.Destination) bool {
	return dest.Cause == "" && strings.HasPrefix(dest.Transport, retryTransport+":")
}

func (o *outcome) addFault(added fault) {
	for _, f := range o.faults {
		if f.isSameAs(added) {
			return
		}
	}
	o.faults = append(o.faults, added)
}

func (c *checker) isForeign(address string) bool {
	return c.tracer.Foreign != nil && c.tracer.Foreign(address)
}

// faultKind returns the kind of problem that a destination shows, or "" if the copy arrives or is refused on purpose.
func (c *checker) faultKind(dest route.Destination) api.ProblemKind {
	switch dest.Cause {
	case route.CauseUnknownRecipient:
		return api.UnknownRecipient
	case route.CauseUnlistedRecipient:
		if c.goesToSpecialCommand(dest) {
			return ""
		}
		return api.UnknownRecipient
	case route.CauseAliasLoop:
		return api.AliasLoop
	case route.CauseInvalidAddress:
		return api.InvalidAddress
	case route.CauseUnknownTransport:
		return api.UnknownTransport
	default:
		return ""
	}
}

// goesToSpecialCommand reports whether transport_maps diverts a copy to a command, such as a list manager or an
// autoresponder. The recipient tables say nothing about the addresses that such a command knows.
func (c *checker) goesToSpecialCommand(dest route.Destination) bool {
	transport, _, _ := strings.Cut(dest.Transport, ":")
	service := c.config.Transport(transport)
	if service == nil || service.Command() != "pipe" {
		return false
	}
	for _, parameter := range []string{"virtual_transport", "relay_transport"} {
		standard, _, _ := strings.Cut(c.config.Value(parameter), ":")
		if standard == transport {
			return false
		}
	}
	return true
}
