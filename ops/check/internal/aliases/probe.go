package aliases

// A probe traces the mail of one candidate, such as the alias "sales@example.com ann, bob", through one version of the tables. The trace
// yields a destination for each copy of the message. This file sorts those into copies that arrive, copies that fail because of the
// tables, and copies about which nothing can be said.

import (
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/check/internal/model"
	"postraft/ops/route"
)

func (c *Checker) probe(cand *candidate, tables model.Tables) outcome {
	return c.probeWith(cand, c.TracerAt(tablesForEntry(cand.Entry, tables)))
}

// tablesForEntry returns the tables in which an entry is in effect. For a permanent value that a temporary one covers, those are the
// tables as they will be when the temporary value has expired.
func tablesForEntry(e model.Entry, tables model.Tables) model.Tables {
	if !e.IsCovered {
		return tables
	}
	key := []byte(e.Key)
	editor := tables(e.Table).EditItems()
	editor.Set(key, editor.Item(key).WithoutTemporary())
	return model.Overlay(tables, map[string]*fsm.Table{e.Table: editor.Table()})
}

// mayHaveFault is a cheap probe for an alias whose members are already known to exist. It treats the tables outside postraft as empty,
// because they need milliseconds for each key, and so it ignores unknown recipients.
func (c *Checker) mayHaveFault(cand *candidate) bool {
	tracer := c.RaftOnlyTracerAt(tablesForEntry(cand.Entry, c.After))
	result := c.probeWith(cand, tracer)
	return slices.ContainsFunc(result.faults, func(f fault) bool { return f.kind != api.UnknownRecipient })
}

func (c *Checker) probeWith(cand *candidate, tracer route.Tracer) outcome {
	// A caller may be restricted to some domains. The trace passes through entries that it may not see, and outcome.isPrivate keeps them
	// out of the message. But the trace of the caller's own entry stops at other domains, or it would reveal which addresses exist there.
	tracer.Hidden = nil
	if !c.Site.CanSee(cand.Table, cand.Key) {
		tracer.Foreign = nil
	}

	result := outcome{delivered: map[string]bool{}}
	observer := &lookupObserver{checker: c, cand: cand, next: tracer.Lookup, result: &result}
	tracer.Lookup = observer.lookup
	for _, address := range c.addressesOf(cand) {
		if result.address == "" {
			result.address = address
		}
		for _, dest := range tracer.Destinations(address) {
			c.addDestination(&result, cand, dest)
		}
	}

	isAlias := cand.kind == virtualAlias || cand.kind == localAlias
	if isAlias && !observer.sawCandidate {
		// An earlier table or a canonical mapping takes the mail elsewhere, so the faults are not those of this alias.
		result.faults = nil
	}
	return result
}

// A lookupObserver passes on the lookups of a probe, and records what the destinations alone do not show.
type lookupObserver struct {
	checker *Checker
	cand    *candidate
	next    func(route.Query) (route.Answer, error)

	result       *outcome // receives undecided and isPrivate
	sawCandidate bool     // a lookup has found the candidate's own entry
}

func (o *lookupObserver) lookup(query route.Query) (route.Answer, error) {
	answer, err := o.next(query)
	if err != nil && o.checker.listsRecipients(query.Table) {
		// The trace continues after this error, because Postfix itself does not look up the members of an alias there.
		o.result.undecided = fmt.Sprintf("%s: %v", query.Table, err)
	}
	if !answer.Found {
		return answer, err
	}

	raftTable := o.checker.RaftTable(query.Table)
	if raftTable == o.cand.Table && isSameKey(query.Key, o.cand.Key) {
		o.sawCandidate = true
	}
	site := o.checker.Site
	if site.IsRestricted() && (raftTable == "" || !site.CanSee(raftTable, query.Key)) {
		o.result.isPrivate = true
	}
	return answer, err
}

// listsRecipients reports whether a table, as main.cf names it, has the recipients of mailbox or relay domains.
func (c *Checker) listsRecipients(table string) bool {
	return strings.Contains(c.Config.Value("virtual_mailbox_maps"), table) || strings.Contains(c.Config.Value("relay_recipient_maps"), table)
}

// isSameKey reports whether a lookup of the first key finds the second, given that tables fold case.
func isSameKey(looked, stored string) bool {
	return looked == stored || strings.EqualFold(looked, stored) || string(dict.Fold([]byte(looked))) == stored
}

// addDestination adds one copy to an outcome. The first case that applies wins, and a copy that matches none is left out.
func (c *Checker) addDestination(result *outcome, cand *candidate, dest route.Destination) {
	kind := c.FaultKind(dest)
	switch {
	case failsAsInvented(cand, dest, kind):
		if dest.Status == route.StatusDelivered {
			result.delivered[strings.ToLower(dest.Address)] = true
		}
	case kind != "":
		transport, _, _ := strings.Cut(dest.Transport, ":")
		result.addFault(fault{kind: kind, address: dest.Address, reason: dest.Reason, transport: transport})
	case isRefusedMember(cand, dest):
		result.addFault(c.refusalFault(dest))
	case dest.Status == route.StatusDelivered || model.IsPaused(dest):
		result.delivered[strings.ToLower(dest.Address)] = true
	case dest.Cause == route.CauseLookupFailure && isEmptyAlias(cand):
		// Postfix treats an alias without members as a failed lookup.
		result.addFault(fault{kind: api.InvalidAddress})
	case dest.Cause == route.CauseLookupFailure:
		result.undecided = dest.Reason
	case dest.Status == route.StatusUnknown && !c.isForeign(dest.Address):
		result.undecided = dest.Reason
	}
}

// failsAsInvented reports whether a fault of the given kind arises only because the probe has invented the address, as it does for a
// domain or a catch-all. Such an address need not exist, but the transport of its domain must.
func failsAsInvented(cand *candidate, dest route.Destination, kind api.ProblemKind) bool {
	if cand.isDomain() {
		return kind != "" && kind != api.UnknownTransport
	}
	return kind == api.UnknownRecipient && isInvented(dest.Address)
}

func isInvented(address string) bool {
	return mailaddr.LocalPart(address) == model.AnyLocalPart
}

// isRefusedMember reports whether an alias leads to another real address, whose mail an entry refuses or discards.
func isRefusedMember(cand *candidate, dest route.Destination) bool {
	return model.IsRefused(dest) && !cand.isDomain() && !isSameKey(dest.Address, cand.Key) && !isInvented(dest.Address)
}

// refusalFault returns the fault for a copy that an entry refuses or discards.
func (c *Checker) refusalFault(dest route.Destination) fault {
	class, _ := c.TracerAfter.Classify(mailaddr.Domain(dest.Address))
	return fault{
		kind:          api.MailLost,
		address:       dest.Address,
		reason:        dest.Reason,
		mayBeIntended: mayBeIntended(dest, class),
	}
}

// mayBeIntended reports whether a refused copy is discarded, or is for a domain that the site does not host.
func mayBeIntended(refused route.Destination, domain route.Domain) bool {
	return refused.Cause == route.CauseDiscarded || domain.Class == ""
}

func isEmptyAlias(cand *candidate) bool {
	return !cand.isDomain() && len(dict.RecipientAddresses(cand.members)) == 0
}

// isForeign reports whether an address is outside the domains of a restricted caller, where a trace stops on purpose.
func (c *Checker) isForeign(address string) bool {
	return c.TracerAfter.Foreign != nil && c.TracerAfter.Foreign(address)
}
