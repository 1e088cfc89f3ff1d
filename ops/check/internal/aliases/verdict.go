package aliases

// This file decides which faults of an alias are due to the change under review, and reports them.
//
// Suppose that sales@example.com leads to ann and bob, and that bob has long been missing. A change that deletes ann is told about ann
// only. So an alias with faults is traced a second time, through the tables before the change. In an audit every alias counts as new.

import (
	"slices"

	"postraft/dict/mailaddr"
	"postraft/ops/api"
	"postraft/ops/check/internal/model"
	"postraft/ops/check/internal/pass"
)

// A verdict is the result of tracing a candidate.
type verdict struct {
	address   string   // the address that was traced
	faults    []fault  // the faults that the change introduces
	copies    int      // the number of copies that arrive
	undecided string   // why the mail could not be traced; empty if it could
	loop      []string // the aliases that form a loop, if it is known
	isPrivate bool     // the mail passes through an entry that the caller may not see
}

func (c *Checker) judge(cand *candidate) verdict {
	if !cand.isSuspect && !c.mayHaveFault(cand) {
		return verdict{}
	}
	if c.rewritesOnlySenders(cand) {
		return verdict{}
	}
	after := c.probe(cand, c.After)
	if cand.Origin != model.Unchanged {
		// Whoever writes an alias that leads to a discarded address probably means it.
		after.faults = slices.DeleteFunc(after.faults, func(f fault) bool { return f.mayBeIntended })
	}

	result := verdict{address: after.address, copies: len(after.delivered), isPrivate: after.isPrivate}
	if cand.isSuspect && !cand.isDomain() {
		result.undecided = after.undecided
	}
	if slices.ContainsFunc(after.faults, func(f fault) bool { return f.kind == api.AliasLoop }) {
		result.loop = c.screen.findLoop(cand.Key, cand.members)
	}
	result.faults = c.newFaults(cand, after)
	return result
}

// rewritesOnlySenders reports whether a candidate is a canonical mapping for a domain to which nobody outside writes.
func (c *Checker) rewritesOnlySenders(cand *candidate) bool {
	domain := mailaddr.Domain(cand.Key)
	return cand.kind == virtualAlias && c.Uses[cand.Table].IsOnlyCanonical() && (c.IsHostName(domain) || !c.Hosts(domain))
}

// newFaults returns those faults of an outcome that the candidate did not have before the change.
func (c *Checker) newFaults(cand *candidate, after outcome) []fault {
	// The trace of a recipientList starts at its present members, so it would find their faults in the old tables too.
	hasNewMembers := cand.Origin == model.Modified && cand.kind == recipientList
	if len(after.faults) == 0 || cand.Origin == model.Added || hasNewMembers {
		return after.faults
	}
	before := c.probe(cand, c.Before)
	if cand.Origin == model.Unchanged && !after.isWorseThan(before) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(after.faults), func(f fault) bool {
		return slices.ContainsFunc(before.faults, f.isSameAs)
	})
}

// reportVerdict reports the problems of a candidate, one for each kind of fault.
func (c *Checker) reportVerdict(cand *candidate) {
	if cand.classes != nil {
		c.ReportCaused(cand.Entry, pass.ConflictProblem(cand.Key, cand.classes), "")
	}
	if cand.verdict.undecided != "" {
		c.NoteUndecided(cand.Entry, cand.verdict.undecided)
	}
	for _, kind := range []api.ProblemKind{api.AliasLoop, api.UnknownRecipient, api.InvalidAddress, api.UnknownTransport, api.MailLost} {
		// An audit reports a bad transport where it is named, and not again for each alias that leads there.
		if kind == api.UnknownTransport && c.IsAudit() && cand.kind != newDomain {
			continue
		}
		faults := slices.DeleteFunc(slices.Clone(cand.verdict.faults), func(f fault) bool { return f.kind != kind })
		if len(faults) > 0 {
			c.reportFaults(cand, faults)
		}
	}
}

// reportFaults reports one problem for some faults of the same kind.
func (c *Checker) reportFaults(cand *candidate, faults []fault) {
	corrections := c.corrections(cand, faults)
	message, hint := describe(cand, faults, corrections)
	if cand.IsCovered {
		message = "once its temporary value expires, " + message
	}
	fix := firstDirectCorrection(corrections, cand.members)
	problem := api.Problem{Kind: faults[0].kind, Message: message, Hint: hint, Mistake: fix.mistake, Suggestion: fix.suggestion}
	problem.Scope = &api.Scope{CausedBy: causesOf(cand, faults, corrections, hint)}
	c.ReportCaused(cand.Entry, problem, faults[0].cause())
	c.Found.NoteTroubled(cand.Entry, cand.verdict.address)
}
