package aliases

// This file takes candidates through the screen and the traces. It works in batches, so that one run of postmap(1) serves many lookups.

import (
	"slices"

	"postraft/ops/api"
	"postraft/ops/check/internal/model"
	"postraft/ops/check/internal/pass"
	"postraft/ops/internal/postfix/catalog"
)

const (
	// batchSize is how many candidates are examined together, so that one run of postmap(1) serves them all.
	batchSize = 4096

	// MaxExactTraces is how many aliases of a change are traced although the screen has passed them. The screen knows only
	// the transports that refuse mail, so only a change of ordinary size is worth that effort.
	MaxExactTraces = 100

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
	model.Entry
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

// aliasCandidate returns the candidate for an entry that redirects mail; see model.Entry.IsAlias.
func aliasCandidate(e model.Entry, uses model.Uses) candidate {
	alias := candidate{Entry: e, kind: virtualAlias, members: e.Value}
	switch {
	case uses.HasRole(catalog.LocalAliases):
		alias.kind = localAlias
	case e.IsRule() || uses.HasRole(catalog.BCC):
		alias.kind = recipientList
	}
	return alias
}

// rewritesOnlySenders reports whether a candidate is a canonical mapping for a domain to which nobody outside writes.
func (c *Checker) rewritesOnlySenders(cand *candidate) bool {
	_, domain := model.SplitAddress(cand.Key)
	return cand.kind == virtualAlias && c.Uses[cand.Table].IsOnlyCanonical() && (c.IsHostName(domain) || !c.Hosts(domain))
}

// enqueue schedules a candidate for the next flush.
func (c *Checker) enqueue(cand candidate) {
	c.pending = append(c.pending, cand)
	if len(c.pending) == batchSize {
		c.Flush()
	}
}

// Flush screens the pending candidates, traces those that need it, and reports their problems.
func (c *Checker) Flush() {
	batch := c.pending
	c.pending = c.pending[:0]
	if len(batch) == 0 {
		return
	}

	if c.IsAudit() || len(batch) > MaxExactTraces-c.exactTraces {
		c.screen.learnRefusals()
	}
	c.Batch(func() {
		c.screen.forget()
		for i := range batch {
			batch[i].weight = suspect
			if batch[i].kind == virtualAlias && c.Ctx.Err() == nil {
				batch[i].weight = c.screen.weigh(batch[i].Key, batch[i].members)
			}
		}
	})

	c.screen.settle()

	exact := 0
	if !c.IsAudit() {
		exact = min(len(batch), MaxExactTraces-c.exactTraces)
		c.exactTraces += exact
	}
	var done int
	c.Batch(func() { done = c.traceBatch(batch, exact) })

	for i := range batch {
		cand := &batch[i]
		switch {
		case i >= done && cand.weight == suspect:
			c.Found.Report.Unchecked++
		case c.Found.IsFull() && len(cand.verdict.faults) > 0:
			c.Found.Report.Unchecked++
		default:
			c.conclude(cand)
		}
	}
}

// traceBatch traces the suspect candidates, and the first exact others. It returns how many it has passed before it had
// to stop.
func (c *Checker) traceBatch(batch []candidate, exact int) int {
	for i := range batch {
		batch[i].verdict = verdict{}
	}
	for i := range batch {
		cand := &batch[i]
		if cand.weight != suspect && i >= exact {
			continue
		}
		if c.MustStop() {
			return i
		}
		result := c.trace(cand)
		if cand.kind == newDomain {
			cand.classes = c.ClassesOf(cand.Key)
		}
		// A trace that was interrupted may have missed a fault that existed before.
		if c.Ctx.Err() != nil {
			return i
		}
		cand.verdict = result
	}
	return len(batch)
}

// trace returns the faults that a candidate has after the change, and did not have before.
func (c *Checker) trace(cand *candidate) verdict {
	if cand.weight != suspect && !c.mayHaveFault(cand) || c.rewritesOnlySenders(cand) {
		return verdict{}
	}
	after := c.probe(cand, c.After)
	result := verdict{
		address:   after.address,
		copies:    len(after.delivered),
		isPrivate: after.isPrivate,
		faults:    after.faults,
	}
	if cand.weight == suspect && cand.kind != newDomain && cand.kind != domainRoute {
		result.undecided = after.undecided
	}
	if cand.Origin != model.Unchanged {
		// An alias may be meant to lead to a sink.
		after.faults = slices.DeleteFunc(after.faults, func(f fault) bool { return f.mayBeIntended })
		result.faults = after.faults
	}
	if slices.ContainsFunc(after.faults, func(f fault) bool { return f.kind == api.AliasLoop }) {
		result.loop = c.screen.findLoop(cand.Key, cand.members)
	}
	// The trace of a list starts at its members, so it would find the faults of new members in the old tables too.
	hasNewMembers := cand.Origin == model.Modified && cand.kind == recipientList
	if len(after.faults) == 0 || cand.Origin == model.Added || hasNewMembers {
		return result
	}

	before := c.probe(cand, c.Before)
	if cand.Origin == model.Unchanged && !after.isWorseThan(before) {
		result.faults = nil
		return result
	}
	result.faults = slices.DeleteFunc(after.faults, func(f fault) bool {
		return slices.ContainsFunc(before.faults, f.isSameAs)
	})
	return result
}

// conclude reports the problems of a candidate, and follows up on the aliases that name it.
func (c *Checker) conclude(cand *candidate) {
	if cand.classes != nil {
		c.ReportCaused(cand.Entry, pass.ConflictProblem(cand.Key, cand.classes), "")
	}
	result := cand.verdict
	if result.undecided != "" {
		c.NoteUndecided(cand.Entry, result.undecided)
	}

	for _, kind := range []api.ProblemKind{api.AliasLoop, api.UnknownRecipient, api.InvalidAddress, api.UnknownTransport, api.MailLost} {
		// An audit reports a bad transport where it is named, and not again for each alias that leads there.
		if kind == api.UnknownTransport && c.IsAudit() && cand.kind != newDomain {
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
			if cand.IsCovered {
				message = "once its temporary value expires, " + message
			}
			fix := firstOfMember(corrections, cand.members)
			problem := api.Problem{Kind: kind, Message: message, Hint: hint, Mistake: fix.mistake, Suggestion: fix.suggestion}
			c.ReportCaused(cand.Entry, problem, faults[0].cause())
			c.Found.NoteTroubled(cand.Entry, result.address)
		}
	}
	if !c.IsAudit() && (cand.kind == virtualAlias || cand.kind == localAlias) {
		c.seedAlias(cand)
	}
}
