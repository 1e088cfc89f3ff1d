package aliases

// This file traces the mail of one candidate, and sorts its copies into those that arrive, those that fail, and those that are undecided.

import (
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/check/internal/model"
	"postraft/ops/route"
)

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
func (c *Checker) probe(cand *candidate, tables model.Tables) outcome {
	return c.probeWith(cand, c.TracerAt(uncovering(cand.Entry, tables)))
}

// uncovering returns the tables as they will be once the permanent value of a covered entry has returned.
func uncovering(e model.Entry, tables model.Tables) model.Tables {
	if !e.IsCovered {
		return tables
	}
	editor := tables(e.Table).EditItems()
	editor.Set([]byte(e.Key), editor.Item([]byte(e.Key)).WithoutTemporary())
	return model.Overlay(tables, map[string]*fsm.Table{e.Table: editor.Table()})
}

// mayHaveFault reports whether an alias that has passed the screen is worth a probe. It takes the tables outside postraft
// for empty, because they need milliseconds for each key.
func (c *Checker) mayHaveFault(cand *candidate) bool {
	return slices.ContainsFunc(c.probeWith(cand, c.RaftOnlyTracerAt(uncovering(cand.Entry, c.After))).faults, func(f fault) bool {
		return f.kind != api.UnknownRecipient // The screen has found the recipients.
	})
}

func (c *Checker) probeWith(cand *candidate, tracer route.Tracer) outcome {
	result := outcome{delivered: map[string]bool{}}
	site := c.Site
	tracer.Hidden = nil
	if !site.CanSee(cand.Table, cand.Key) {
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
			usesEntry = usesEntry || (table == cand.Table && isSameKey(query.Key, cand.Key))
			result.isPrivate = result.isPrivate || (site.IsRestricted() && (table == "" || !site.CanSee(table, query.Key)))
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
func (c *Checker) listsRecipients(table string) bool {
	return strings.Contains(c.Config.Value("virtual_mailbox_maps"), table) || strings.Contains(c.Config.Value("relay_recipient_maps"), table)
}

func isSameKey(looked, stored string) bool {
	return looked == stored || strings.EqualFold(looked, stored) || string(dict.Fold([]byte(looked))) == stored
}

// addressesOf returns the addresses that stand for the mail of a candidate.
func (c *Checker) addressesOf(cand *candidate) []string {
	switch {
	case cand.kind == recipientList:
		return route.ParseAddresses(cand.members)
	case cand.kind == localAlias:
		for _, domain := range dict.Words(c.Config.Value(model.MyDestination)) {
			if model.IsPlain(domain) {
				return []string{cand.Key + "@" + domain}
			}
		}
		return []string{cand.Key}
	case cand.kind == virtualAlias && strings.HasPrefix(cand.Key, `"`):
		return route.ParseAddresses(cand.Key)
	case cand.kind == virtualAlias && !strings.HasPrefix(cand.Key, "@"):
		return []string{cand.Key}
	default:
		return []string{model.SampleAddress(cand.Key)}
	}
}

// addDestination adds the fate of one copy to an outcome.
func (c *Checker) addDestination(result *outcome, cand *candidate, dest route.Destination) {
	kind := c.FaultKind(dest)
	localPart, _ := model.SplitAddress(dest.Address)
	isAboutDomain := cand.kind == newDomain || cand.kind == domainRoute
	switch {
	case isAboutDomain && kind != api.UnknownTransport && kind != "", kind == api.UnknownRecipient && localPart == model.AnyLocalPart:
		// The address is made up, so it need not exist.
		if dest.Status == route.StatusDelivered {
			result.delivered[strings.ToLower(dest.Address)] = true
		}
	case kind != "":
		result.addFault(fault{kind: kind, address: dest.Address, reason: dest.Reason})
	case model.IsRefused(dest) && !isAboutDomain && !isSameKey(dest.Address, cand.Key) && localPart != model.AnyLocalPart:
		_, domain := model.SplitAddress(dest.Address)
		class, _ := c.TracerAfter.Classify(domain)
		mayBeIntended := dest.Cause == route.CauseDiscarded || class.Class == ""
		result.addFault(fault{kind: api.MailLost, address: dest.Address, reason: dest.Reason, mayBeIntended: mayBeIntended})
	case dest.Status == route.StatusDelivered || model.IsPaused(dest):
		result.delivered[strings.ToLower(dest.Address)] = true
	case dest.Cause == route.CauseLookupFailure && !isAboutDomain && len(route.ParseAddresses(cand.members)) == 0:
		result.addFault(fault{kind: api.InvalidAddress})
	case dest.Cause == route.CauseLookupFailure, dest.Status == route.StatusUnknown && !c.isForeign(dest.Address):
		result.undecided = dest.Reason
	}
}

func (o *outcome) addFault(added fault) {
	for _, f := range o.faults {
		if f.isSameAs(added) {
			return
		}
	}
	o.faults = append(o.faults, added)
}

func (c *Checker) isForeign(address string) bool {
	return c.TracerAfter.Foreign != nil && c.TracerAfter.Foreign(address)
}
