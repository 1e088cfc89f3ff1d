package check

import (
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/route"
)

const (
	// batchSize is how many candidates are examined together, so that one run of postmap(1) serves them all.
	batchSize = 4096

	// maxExactTraces is how many aliases of a change are traced although the screen has passed them. The screen knows only
	// the transports that refuse mail, so only a change of ordinary size is worth that effort.
	maxExactTraces = 100

	// maxNamedAddresses is how many undeliverable addresses a message names.
	maxNamedAddresses = 3
)

// A candidateKind says how the mail of an entry is traced.
type candidateKind int

const (
	virtualAlias  candidateKind = iota // the key is an address, a local part or @domain
	localAlias                         // the key is a name in aliases(5)
	recipientList                      // the key is not an address, so each member is traced by itself
	newDomain                          // the key is a domain that has joined an address class
	domainRoute                        // the key has been deleted from a transport(5) table
)

// A candidate is an entry whose mail has to be followed.
type candidate struct {
	entry
	kind    candidateKind
	members string

	weight  int      // from the screen
	verdict verdict  // from the traces, if there were any
	classes []string // of a newDomain, if they conflict
}

// A verdict is the result of tracing a candidate.
type verdict struct {
	address   string   // that was traced
	faults    []fault  // those that the change introduces
	copies    int      // that arrive
	undecided string   // why the mail could not be followed; empty if it could
	loop      []string // the aliases that form a loop, if it is known
	isPrivate bool     // the mail passes through an entry that the caller may not see
}

// asAlias returns the candidate for an entry that redirects mail. isAlias is false for any other entry.
func asAlias(e entry, uses []use) (alias candidate, isAlias bool) {
	alias = candidate{entry: e, members: e.value}
	switch {
	case hasRole(uses, catalog.LocalAliases):
		alias.kind = localAlias
		return alias, !e.isRule() && !dict.IsAliasMarker([]byte(e.key))
	case hasRole(uses, catalog.BCC):
		alias.kind = recipientList
		return alias, !dependsOnKey(e, e.value) && strings.Index(e.value, "@") > 0
	case isOnlyCanonical(uses):
		// A rule or a bare name, such as www-data, is mostly meant for senders, whose new address need not exist.
		return alias, !e.isRule() && strings.Contains(e.key, "@")
	case !hasRole(uses, catalog.Aliases):
		return alias, false
	}
	switch {
	case e.isRule():
		alias.kind = recipientList
		return alias, !dependsOnKey(e, e.value) && strings.Index(e.value, "@") > 0
	case strings.Contains(e.key, "@") || strings.Contains(e.value, "@"):
		return alias, true
	default:
		// A domain in virtual_alias_maps declares a virtual alias domain, and its value means nothing.
		return alias, !strings.Contains(e.key, ".") && e.key != "localhost"
	}
}

func isOnlyCanonical(uses []use) bool {
	return hasRole(uses, catalog.Canonical) && !hasRole(uses, catalog.Aliases)
}

// rewritesOnlySenders reports whether a candidate is a canonical mapping for a domain to which nobody outside writes.
func (c *checker) rewritesOnlySenders(cand *candidate) bool {
	_, domain := splitAddress(cand.key)
	return cand.kind == virtualAlias && isOnlyCanonical(c.uses[cand.table]) && (c.isHostName(domain) || !c.hosts(domain))
}

// enqueue schedules a candidate for the next flush.
func (c *checker) enqueue(cand candidate) {
	c.pending = append(c.pending, cand)
	if len(c.pending) == batchSize {
		c.flush()
	}
}

// flush screens the pending candidates, traces those that need it, and reports their problems.
func (c *checker) flush() {
	batch := c.pending
	c.pending = c.pending[:0]
	if len(batch) == 0 {
		return
	}

	if c.before == nil || len(batch) > maxExactTraces-c.exactTraces {
		c.screen.learnRefusals()
	}
	c.Batch(func() {
		c.screen.forget()
		for i := range batch {
			batch[i].weight = suspect
			if batch[i].kind == virtualAlias && c.ctx.Err() == nil {
				batch[i].weight = c.screen.weigh(batch[i].key, batch[i].members)
			}
		}
	})

	c.screen.settle()

	exact := 0
	if c.before != nil {
		exact = min(len(batch), maxExactTraces-c.exactTraces)
		c.exactTraces += exact
	}
	var done int
	c.Batch(func() { done = c.traceBatch(batch, exact) })

	for i := range batch {
		cand := &batch[i]
		switch {
		case i >= done && cand.weight == suspect:
			c.found.report.Unchecked++
		case c.found.isFull() && len(cand.verdict.faults) > 0:
			c.found.report.Unchecked++
		default:
			c.conclude(cand)
		}
	}
}

// traceBatch traces the suspect candidates, and the first exact others. It returns how many it has passed before it had
// to stop.
func (c *checker) traceBatch(batch []candidate, exact int) int {
	for i := range batch {
		batch[i].verdict = verdict{}
	}
	for i := range batch {
		cand := &batch[i]
		if cand.weight != suspect && i >= exact {
			continue
		}
		if c.mustStop() {
			return i
		}
		result := c.trace(cand)
		if cand.kind == newDomain {
			cand.classes = c.classesOf(cand.key)
		}
		// A trace that was interrupted may have missed a fault that existed before.
		if c.ctx.Err() != nil {
			return i
		}
		cand.verdict = result
	}
	return len(batch)
}

// trace returns the faults that a candidate has after the change, and did not have before.
func (c *checker) trace(cand *candidate) verdict {
	if cand.weight != suspect && !c.mayHaveFault(cand) || c.rewritesOnlySenders(cand) {
		return verdict{}
	}
	after := c.probe(cand, c.after)
	result := verdict{
		address:   after.address,
		copies:    len(after.delivered),
		isPrivate: after.isPrivate,
		faults:    after.faults,
	}
	if cand.weight == suspect && cand.kind != newDomain && cand.kind != domainRoute {
		result.undecided = after.undecided
	}
	if cand.origin != unchanged {
		// An alias may be meant to lead to a sink.
		after.faults = slices.DeleteFunc(after.faults, func(f fault) bool { return f.mayBeIntended })
		result.faults = after.faults
	}
	if slices.ContainsFunc(after.faults, func(f fault) bool { return f.kind == api.AliasLoop }) {
		result.loop = c.screen.findLoop(cand.key, cand.members)
	}
	// The trace of a list starts at its members, so it would find the faults of new members in the old tables too.
	hasNewMembers := cand.origin == modified && cand.kind == recipientList
	if len(after.faults) == 0 || cand.origin == added || hasNewMembers {
		return result
	}

	before := c.probe(cand, c.before)
	if cand.origin == unchanged && !after.isWorseThan(before) {
		result.faults = nil
		return result
	}
	result.faults = slices.DeleteFunc(after.faults, func(f fault) bool {
		return slices.ContainsFunc(before.faults, f.isSameAs)
	})
	return result
}

// conclude reports the problems of a candidate, and follows up on the aliases that name it.
func (c *checker) conclude(cand *candidate) {
	if cand.classes != nil {
		c.reportCaused(cand.entry, conflictProblem(cand.key, cand.classes), "")
	}
	result := cand.verdict
	if result.undecided != "" {
		c.noteUndecided(cand.entry, result.undecided)
	}

	for _, kind := range []api.ProblemKind{api.AliasLoop, api.UnknownRecipient, api.InvalidAddress, api.UnknownTransport, api.MailLost} {
		// An audit reports a bad transport where it is named, and not again for each alias that leads there.
		if kind == api.UnknownTransport && c.before == nil && cand.kind != newDomain {
			continue
		}
		var faults []fault
		for _, f := range result.faults {
			if f.kind == kind {
				faults = append(faults, f)
			}
		}
		if len(faults) > 0 {
			corrections := c.corrections(cand, faults)
			message, hint := describe(cand, faults, corrections)
			if cand.isCovered {
				message = "once its temporary value expires, " + message
			}
			fix := firstOfMember(corrections, cand.members)
			problem := api.Problem{Kind: kind, Message: message, Hint: hint, Mistake: fix.mistake, Suggestion: fix.suggestion}
			c.reportCaused(cand.entry, problem, faults[0].cause())
			c.found.noteAddress(&c.found.troubled, cand.entry, result.address)
		}
	}
	if c.seeds != nil && (cand.kind == virtualAlias || cand.kind == localAlias) {
		c.seedAlias(cand)
	}
}

// describe returns the message and the hint for faults of one kind.
func describe(cand *candidate, faults []fault, corrections []correction) (message, hint string) {
	subject := shorten(cand.key)
	first := faults[0]
	isIndirect := func(f fault) bool { return !namesAddress(cand.members, f.address) }
	switch {
	case cand.verdict.isPrivate && first.kind != api.AliasLoop && slices.ContainsFunc(faults, isIndirect):
		return "mail for " + subject + " fails at an entry that the token may not see", "ask an operator to check it"
	case first.kind == api.AliasLoop && len(cand.verdict.loop) > 0 && !cand.verdict.isPrivate:
		return "mail for " + subject + " fails, because its aliases form a loop: " + describeLoop(cand.verdict.loop),
			"remove the member that leads back"
	case first.kind == api.MailLost:
		return subject + " leads to " + joinAddresses(faults) + ", whose mail does not arrive: " + publicReason(cand, first, "it is refused"),
			"replace or remove the member"
	case first.kind == api.AliasLoop:
		return "mail for " + subject + " fails: " + publicReason(cand, first, "its aliases form a loop or exceed a limit"),
			"remove the member that leads back, or shorten the list"
	case first.kind == api.UnknownTransport:
		return "mail for " + subject + " stays in the queue: " + publicReason(cand, first, "master.cf lacks its transport"),
			"add the service to master.cf, or correct the transport"
	case first.kind == api.InvalidAddress && first.address == "":
		return subject + " has no members, so Postfix defers its mail", "add a member, or delete the alias"
	case first.kind == api.InvalidAddress:
		return subject + " leads to " + joinAddresses(faults) + ", which Postfix takes for malformed", "correct the address"
	}

	verb := "does"
	if len(faults) > 1 {
		verb = "do"
	}
	return fmt.Sprintf("%s leads to %s, which %s not exist", subject, joinAddresses(faults), verb), hintForUnknown(corrections)
}

// describeLoop joins the addresses of a loop with arrows, and leaves out the middle of a long one.
func describeLoop(loop []string) string {
	const shownAtEachEnd = 4
	if len(loop) > 2*shownAtEachEnd {
		loop = slices.Concat(loop[:shownAtEachEnd], []string{"…"}, loop[len(loop)-shownAtEachEnd:])
	}
	return strings.Join(loop, " -> ")
}

// publicReason returns the reason of a fault, or a general one if the reason could quote a hidden entry.
func publicReason(cand *candidate, f fault, general string) string {
	if cand.verdict.isPrivate {
		return general
	}
	return f.reason
}

// namesAddress reports whether an address is one of the members in a list.
func namesAddress(members, address string) bool {
	return slices.ContainsFunc(route.ParseAddresses(members), func(member string) bool {
		return strings.EqualFold(member, address)
	})
}

// joinAddresses lists the first addresses of some faults.
func joinAddresses(faults []fault) string {
	var addresses []string
	for _, f := range faults[:min(len(faults), maxNamedAddresses)] {
		addresses = append(addresses, shorten(f.address))
	}
	if len(faults) > maxNamedAddresses {
		return fmt.Sprintf("%s and %d more", strings.Join(addresses, ", "), len(faults)-maxNamedAddresses)
	}
	return strings.Join(addresses, " and ")
}
