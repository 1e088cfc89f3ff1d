package forecast

import (
	"io/fs"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/stale"
	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/internal/postfix/lagfilter"
	"postraft/ops/route"
	"postraft/ops/route/conf"
)

// This file traces one invented address. No table outside postraft can have an entry for that address, so such tables are assumed to have
// nothing but the domains that the plan has read from them.

const (
	recipientAccess = "check_recipient_access"
	anyTransport    = "discard:"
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
	knownIn []string // these have an entry for it
	stale   string   // this one is stale
}

// savingGroups returns the groups of tables in which new entries would save a message that is lost. Most have one table, but a new mailbox
// may also need a transport, for example.
func (p probe) savingGroups(current fate) [][]string {
	saves := func(tables []string) bool {
		withEntries := p.trace(scenario{knownIn: tables})
		return !withEntries.isLost() || withEntries == handedOver && (current == rejected || current == bounces)
	}

	var groups [][]string
	var others []string
	for _, table := range p.plan.RecipientTables {
		value := p.valueIn(table)
		switch {
		case value == "":
		case value == anyTransport && current != rejected: // A late transport is a changed route, not a new recipient.
		case saves([]string{table}):
			groups = append(groups, []string{table})
		default:
			others = append(others, table)
		}
	}
	if len(others) < 2 || !saves(others) {
		return groups
	}
	needed := others
	for _, table := range others {
		if fewer := without(needed, table); saves(fewer) {
			needed = fewer
		}
	}
	return append(groups, needed)
}

// without returns a copy of a list that lacks a name.
func without(names []string, name string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(other string) bool { return other == name })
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

// trace returns the fate of the message in a scenario.
func (p probe) trace(s scenario) fate {
	tables := &assumedTables{probe: p, scenario: s}
	tracer := route.Tracer{Config: p.setup.Config, Lookup: tables.answer, ReadFile: p.readFile}
	result, err := tracer.TraceTables(p.mail)
	if err != nil {
		return unharmed // The key of a table of domains was no domain.
	}

	found := fateOf(result)
	if tables.hasCatchAll && found == handedOver {
		found = unharmed
	}
	if found == bounces && p.hasLagQuery(s.stale) {
		found = deferred
	}
	if verifies(result) && found != rejected {
		found = p.fateOfVerification(tracer, result)
	}
	return found
}

// hasLagQuery reports whether virtual(8) defers mail for an unknown mailbox while a table is stale. The tracer does not model that filter.
func (p probe) hasLagQuery(table string) bool {
	return table != "" && slices.ContainsFunc(p.setup.Config.Services(), func(service *conf.Service) bool {
		return service.Command() == "virtual" && strings.Contains(service.Value("virtual_delivery_status_filter"), lagfilter.Query(table)+",")
	})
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
		return fateOfCopies(result.Destinations)
	}
}

// fateOfCopies returns the fate of the copy for the invented address. An alias leaves no such copy.
func fateOfCopies(copies []route.Destination) fate {
	for _, each := range copies {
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
	if !fateOfCopies(tracer.Destinations(p.mail.To)).isLost() {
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

	hasCatchAll bool
}

// answer is route.Tracer.Lookup.
func (t *assumedTables) answer(query route.Query) (route.Answer, error) {
	raftTable := t.setup.RaftTableBehind(query.Table)
	isAddress := strings.EqualFold(query.Key, t.mail.To) || query.Key == inventedUser && t.isLocalAliases(raftTable)
	if isAddress && slices.Contains(t.knownIn, raftTable) {
		return route.Answer{Found: true, Value: t.valueIn(raftTable)}, nil
	}
	if value, found := t.find(query, raftTable); found {
		t.hasCatchAll = t.hasCatchAll || strings.HasPrefix(query.Key, "@")
		return route.Answer{Found: true, Value: value}, nil
	}

	miss := stale.Miss{Table: dict.TrimProxy(query.Table), RaftTable: t.setup.RaftTable(query.Table), Key: []byte(query.Key)}
	isProxied := miss.Table != query.Table && !query.Direct
	noTargets := func() stale.Targets { return stale.Targets{} }
	if isProxied && slices.Contains(t.plan.Rule.RejectsOrBounces(miss, t, noTargets), t.stale) {
		return route.Answer{}, stale.ErrUnknownRecipient
	}
	return route.Answer{}, nil
}

// find returns the value that a table has, or is assumed to have.
func (t *assumedTables) find(query route.Query, raftTable string) (value string, found bool) {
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
	for _, class := range t.plan.Classes {
		for _, list := range class.Lists {
			if _, isListed := slices.BinarySearch(list.Names, query.Key); isListed && list.Table == query.Table {
				return "OK", true
			}
		}
	}
	return "", false
}

// Lookup implements stale.Tables. A table that does not exist yet counts as empty.
func (t *assumedTables) Lookup(table string, key []byte) (value []byte, found bool, err error) {
	if list := t.domain.inventedFor; list != nil && list.RaftTable == table && string(key) == inventedDomain {
		return []byte("OK"), true, nil
	}
	value, found, _ = t.tables.Lookup(table, key)
	return value, found, nil
}
