package forecast

import (
	"cmp"
	"io/fs"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/stale"
	"postraft/ops/postfix/catalog"
	"postraft/ops/postfix/lagfilter"
	"postraft/ops/route"
	"postraft/ops/route/conf"
	"postraft/ops/staleness/stalerule"
)

// This file predicts what Postfix does with mail for a recipient who is so new that a stale raft table lacks them. It invents an address,
// and simulates its delivery with route.Tracer under several scenarios. For example:
//
//	scenario                                fate
//	no table has the address                rejected
//	"mailboxes" has an entry for it         unharmed, so a new entry in that table matters
//	"mailboxes" lacks it, and is stale      deferred, so the stale rule protects that entry
//
// No lookup leaves the process. Tables outside postraft are assumed to have only the domains that the plan has read from them.

const (
	recipientAccess = "check_recipient_access"

	// anyTransport is the value of an assumed entry in transport_maps. It ends the trace without a loss.
	anyTransport = "discard:"
)

// A fate is what becomes of a message. The values for a loss complete a sentence about the message.
type fate string

const (
	unharmed fate = "" // or the tracer cannot tell
	deferred fate = "is deferred"

	rejected          fate = "is still rejected"
	failsVerification fate = "is still rejected by address verification"
	bounces           fate = "is accepted, and then bounces"
	probablyBounces   fate = "is accepted, and then probably refused by the next server"
	handedOver        fate = "is passed to the next server, which may bounce it"
)

func (f fate) isLost() bool {
	return f != unharmed && f != deferred
}

// A probe is one message for the invented address.
type probe struct {
	*forecaster
	mail   route.Mail
	domain domain
}

// A scenario says how the raft tables answer for the invented address.
type scenario struct {
	knownIn map[string]bool // these have an entry for it
	stale   string          // this one is stale
}

// An outcome is the result of one trace.
type outcome struct {
	fate fate

	// matched has the raft tables in which a lookup has found an entry, apart from the entries that the scenario adds.
	matched map[string]bool

	// deferredBy has one element for each miss to which the stale rule applies: the tables whose staleness turns that miss into RETRY.
	deferredBy [][]string
}

// savingGroup returns a minimal group of tables in which new entries would together save a message whose current fate is a loss. A new
// mailbox may also need a transport, for example. The result is empty if all the given tables together do not save the message.
func (p probe) savingGroup(tables []string, current fate) []string {
	if len(tables) < 2 || !p.isSavedBy(tables, current) {
		return nil
	}
	return p.withoutNeedless(tables, tables, current)
}

// withoutNeedless removes from a saving group those candidates that it does not need. It tries to remove them all, and then each half, so
// a long list of needless tables takes few traces.
func (p probe) withoutNeedless(group, candidates []string, current fate) []string {
	isCandidate := setOf(candidates)
	others := slices.DeleteFunc(slices.Clone(group), func(table string) bool { return isCandidate[table] })
	if p.isSavedBy(others, current) {
		return others
	}
	if len(candidates) == 1 {
		return group
	}
	half := len(candidates) / 2
	group = p.withoutNeedless(group, candidates[:half], current)
	return p.withoutNeedless(group, candidates[half:], current)
}

// canAddRecipient reports whether an entry in a table could make the invented address valid. For a message that is accepted anyway, a
// transport only changes the route.
func (p probe) canAddRecipient(table string, current fate) bool {
	value := p.valueIn(table)
	if value == anyTransport {
		return current == rejected
	}
	if value == "OK" {
		// An access table could exempt user@localhost from reject_non_fqdn_recipient, but that does not make it a list of recipients.
		return strings.Contains(p.domain.name, ".")
	}
	return value != ""
}

// isSavedBy reports whether entries in some tables avert the current fate.
func (p probe) isSavedBy(tables []string, current fate) bool {
	return averts(p.trace(scenario{knownIn: setOf(tables)}).fate, current)
}

// averts reports whether the fate of a message with new entries is better than its current one, which is a loss. A handover to the next
// server counts only where it replaces a certain loss.
func averts(withEntries, current fate) bool {
	if withEntries == handedOver {
		return current == rejected || current == bounces
	}
	return !withEntries.isLost()
}

// valueIn returns the value with which a raft table would make the invented address valid, or "" if the table cannot do that.
func (p probe) valueIn(table string) string {
	for _, use := range p.uses[table] {
		entry := catalog.Of(use)
		switch {
		case entry.Miss == catalog.RejectsRecipient, entry.Miss == catalog.MayReject, entry.Role == catalog.LocalAliases:
			return "somebody@elsewhere.invalid"
		case use.Restriction == recipientAccess:
			return "OK"
		case entry.Role == catalog.Transport:
			return anyTransport
		}
	}
	return ""
}

// trace simulates the delivery of the message in a scenario.
func (p probe) trace(s scenario) outcome {
	tables := &assumedTables{probe: p, scenario: s, matched: map[string]bool{}}
	traced := p.fateWith(tables)
	return outcome{fate: traced, matched: tables.matched, deferredBy: tables.deferredBy}
}

// fateWith returns the fate of the message. It corrects the tracer's result for some things that the tracer does not model.
func (p probe) fateWith(tables *assumedTables) fate {
	tracer := p.tracer
	tracer.Lookup = tables.answer
	tracer.ReadFile = p.readFile
	result, err := tracer.TraceTables(p.mail)
	if err != nil {
		return unharmed // The address is malformed, because its domain is from a table key that is not a domain name.
	}

	traced := fateOf(result)
	switch {
	case verifies(result) && traced != rejected:
		return p.fateOfVerification(tracer, result) // Address verification decides before the message is accepted.
	case traced == handedOver && tables.hasCatchAll:
		return unharmed // An entry for @domain declares all its addresses valid.
	case traced == bounces && loopsBack(result) && p.hasListManager():
		return unharmed // The domain is routed to this host for its lists, each of which has a transport in a local table.
	case traced == bounces && p.lagTables[tables.stale]:
		return deferred // The delivery status filter turns the bounce into a deferral.
	default:
		return traced
	}
}

func loopsBack(result route.Result) bool {
	return slices.ContainsFunc(result.Destinations, func(each route.Destination) bool { return each.Cause == route.CauseMailLoop })
}

// hasListManager reports whether a table outside postraft provides both recipients and their transports, as Mailman's does.
func (p probe) hasListManager() bool {
	transportTables := dict.Words(p.setup.Config.Value("transport_maps"))
	for _, class := range p.plan.Classes {
		for _, table := range dict.Words(p.setup.Config.Value(class.Recipients)) {
			if p.setup.RaftTableBehind(table) == "" && slices.Contains(transportTables, table) {
				return true
			}
		}
	}
	return false
}

// findLagTables returns the tables during whose staleness virtual(8) defers mail for an unknown mailbox. The tracer does not model that
// filter.
func findLagTables(config *conf.Config, tables []string) map[string]bool {
	lagTables := map[string]bool{}
	for _, service := range config.Services() {
		if service.Command() != "virtual" {
			continue
		}
		for _, table := range tables {
			if strings.Contains(service.Value("virtual_delivery_status_filter"), lagfilter.Query(table)+",") {
				lagTables[table] = true
			}
		}
	}
	return lagTables
}

func (p probe) isLocalAliases(table string) bool {
	return slices.ContainsFunc(p.uses[table], func(use catalog.Use) bool { return catalog.Of(use).Role == catalog.LocalAliases })
}

func fateOf(result route.Result) fate {
	switch result.Result {
	case route.Rejected:
		return rejected
	case route.Deferred:
		if result.Reply == "" {
			return unharmed // The service does not listen to this client.
		}
		return deferred
	default:
		return fateOfDestinations(result.Destinations)
	}
}

// fateOfDestinations returns the fate of the destination for the invented address. An alias leaves no such destination.
func fateOfDestinations(destinations []route.Destination) fate {
	for _, each := range destinations {
		switch {
		case !strings.HasPrefix(each.Address, inventedUser+"@"), each.Cause == route.CauseDiscarded:
		case each.Status == route.StatusBounced:
			return bounces
		case each.Status == route.StatusDeferred:
			return deferred
		case each.Cause == route.CauseUnlistedRecipient:
			return probablyBounces
		case each.Status == route.StatusDelivered:
			return handedOver
		}
	}
	return unharmed
}

// verifies reports whether smtpd(8) has asked verify(8) about the recipient, which the tracer does not follow.
func verifies(result route.Result) bool {
	return slices.ContainsFunc(result.Conditions, func(c route.Condition) bool { return c.Check == "reject_unverified_recipient" })
}

// fateOfVerification returns the fate of a message whose recipient is verified. The probe of verify(8) passes through the aliases, and
// fails where a message would be lost.
func (p probe) fateOfVerification(tracer route.Tracer, result route.Result) fate {
	if !fateOfDestinations(tracer.Destinations(p.mail.To)).isLost() {
		return fateOf(result)
	}
	server := p.setup.Config.Listener(conf.Client{Service: p.mail.Service}).Service.Server()
	if strings.HasPrefix(server.Value("unverified_recipient_reject_code"), "5") {
		return failsVerification
	}
	return deferred
}

func (p probe) readFile(path string) ([]byte, error) {
	text, wasRead := p.plan.Files[path]
	if !wasRead {
		return nil, fs.ErrPermission
	}
	return text, nil
}

// assumedTables answers the lookups of one trace.
type assumedTables struct {
	probe
	scenario

	hasCatchAll bool            // a lookup of @domain has succeeded
	matched     map[string]bool // see outcome
	deferredBy  [][]string      // see outcome
}

// answer implements route.Tracer.Lookup. It tries the entries that the scenario adds, then the existing ones. A miss is finally passed
// to the stale rule, which may turn it into a temporary failure, as it would in the running proxy.
func (t *assumedTables) answer(query route.Query) (route.Answer, error) {
	raftTable := t.setup.RaftTableBehind(query.Table)
	value, exists := t.existingValue(query, raftTable)
	if exists {
		t.matched[raftTable] = true
	}
	isAddress := strings.EqualFold(query.Key, t.mail.To) || query.Key == inventedUser && t.isLocalAliases(raftTable)
	if isAddress && t.knownIn[raftTable] {
		return route.Answer{Found: true, Value: t.valueIn(raftTable)}, nil
	}
	if exists {
		t.hasCatchAll = t.hasCatchAll || strings.HasPrefix(query.Key, "@")
		return route.Answer{Found: true, Value: value}, nil
	}

	miss := stale.Miss{Table: dict.TrimProxy(query.Table), RaftTable: t.setup.RaftTable(query.Table), Key: []byte(query.Key)}
	isProxied := miss.Table != query.Table && !query.Direct
	if !isProxied {
		return route.Answer{}, nil
	}
	noTargets := func() stale.Targets { return stale.Targets{} }
	deferredBy := t.plan.Rule.RejectsOrBounces(miss, t, noTargets)
	if len(deferredBy) > 0 {
		t.deferredBy = append(t.deferredBy, deferredBy)
	}
	if slices.Contains(deferredBy, t.stale) {
		return route.Answer{}, stale.ErrUnknownRecipient
	}
	return route.Answer{}, nil
}

// existingValue returns the value that a table has regardless of the scenario. raftTable is empty for a table outside postraft.
func (t *assumedTables) existingValue(query route.Query, raftTable string) (value string, found bool) {
	if raftTable != "" {
		value, found, _ := t.Lookup(raftTable, []byte(query.Key))
		return string(value), found
	}
	if value, isStatic := strings.CutPrefix(query.Table, "static:"); isStatic {
		return dict.Unbrace(value), true
	}
	if list := t.domain.inventedFor; list != nil && list.Table == query.Table && query.Key == inventedDomain {
		return "OK", true
	}
	if _, isListed := slices.BinarySearch(t.domainsIn[query.Table], query.Key); isListed {
		return "OK", true
	}
	return "", false
}

// domainsByTable returns the sorted domains that a plan has read from each table.
func domainsByTable(classes []stalerule.Class) map[string][]string {
	domains := map[string][]string{}
	for _, class := range classes {
		for _, list := range class.Lists {
			if list.Table != "" && len(list.Names) > 0 {
				domains[list.Table] = list.Names
			}
		}
	}
	return domains
}

// Lookup implements stale.Tables. It reads a raft table, and adds the invented domain to the table for which that was invented, or to
// its fallback copy. A table that does not exist yet counts as empty.
func (t *assumedTables) Lookup(table string, key []byte) (value []byte, found bool, err error) {
	if list := t.domain.inventedFor; list != nil && cmp.Or(list.RaftTable, list.Copy) == table && string(key) == inventedDomain {
		return []byte("OK"), true, nil
	}
	value, found, _ = t.tables.Lookup(table, key)
	return value, found, nil
}
