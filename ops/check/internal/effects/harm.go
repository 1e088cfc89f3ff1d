package effects

// Each sampled address is traced twice: through the baseline, which lacks the causes, and through the tables that have them.
//
// For example, mail for ann@example.com reaches her mailbox in the baseline, but goes to office@example.com once the catch-all
// "@example.com office@example.com" exists. ann@example.com is then a victim, and the catch-all is blamed.

import (
	"cmp"

	"postraft/dict/mailaddr"
	"postraft/ops/api"
	"postraft/ops/check/internal/model"
)

// maxShownSamples is how many samples of each group are offered to the report as examples of what a change affects.
const maxShownSamples = 2

// A harm says how the delivery to one address has become worse.
type harm struct {
	kind        api.ProblemKind // MailLost or MailDiverted
	description string          // completes the sentence "mail for ADDRESS ..."
}

// A victim is a sampled address that a cause harms.
type victim struct {
	sample
	harm
	blamed cause
	after  delivery // with the causes in place
}

// A comparison is the setting in which causes are tried.
type comparison struct {
	baseline model.Tables // the tables without the causes

	// isIntended reports whether the operator presumably wants the harm, so that it is not reported. See intent.go.
	isIntended func(victim) bool
}

type groupResult struct {
	victims   []victim
	undecided string // why some sample could not be traced; empty if all could
}

// compare traces the samples of some groups, and reports their victims.
func (c *Checker) compare(groups []*sampleGroup, setting comparison) {
	if len(groups) == 0 {
		return
	}
	// Batch may repeat the traces, so nothing is reported before it returns.
	results := make([]groupResult, len(groups))
	c.Batch(func() {
		for i, group := range groups {
			results[i] = c.compareGroup(group, setting)
		}
	})
	for i, group := range groups {
		c.reportGroup(group, results[i])
	}
}

// compareGroup traces each sample of a group without the causes and with them.
func (c *Checker) compareGroup(group *sampleGroup, setting comparison) groupResult {
	var result groupResult
	senders := group.senders()
	for _, address := range group.samples() {
		if c.Ctx.Err() != nil {
			break
		}
		before := c.traceDelivery(address.Key, setting.baseline, senders)
		after := c.traceDelivery(address.Key, c.After, senders)
		if why := cmp.Or(before.undecided, after.undecided); why != "" {
			result.undecided = why
			continue
		}
		found, isHarmed := c.harmBetween(before, after, address.Key)
		if !isHarmed || c.Accepts(address.Entry, found.kind) {
			continue
		}
		v := victim{sample: address, harm: found, blamed: c.blame(group, address.Key), after: after}
		if !setting.isIntended(v) {
			result.victims = append(result.victims, v)
		}
	}
	return result
}

// blame returns the cause in a group that best explains the harm to an address: the rule that matches it, or else the first cause.
func (c *Checker) blame(group *sampleGroup, address string) cause {
	matchingLines := map[string]int{} // by table, so that each is searched once
	for _, cause := range group.causes {
		if !cause.IsRule() {
			continue
		}
		if _, isKnown := matchingLines[cause.Table]; !isKnown {
			matchingLines[cause.Table] = model.MatchingLine(c.After(cause.Table), address)
		}
		if matchingLines[cause.Table] == cause.Line {
			return cause
		}
	}
	return group.causes[0]
}

// reportGroup reports one problem for each kind of harm in a group, and records how much of the group was examined.
func (c *Checker) reportGroup(group *sampleGroup, result groupResult) {
	traced := group.samples()
	if c.Ctx.Err() != nil {
		c.Found.Report.Unchecked += len(traced)
		return
	}
	c.Found.Report.Sampled += group.total - len(traced)

	// Without a victim, the caller must learn that the result is incomplete.
	if len(result.victims) == 0 {
		if group.listError != nil {
			c.NoteUndecided(group.causes[0].Entry, group.listError.Error())
		} else if result.undecided != "" {
			c.NoteUndecided(group.causes[0].Entry, result.undecided)
		}
	}

	byKind := map[api.ProblemKind][]victim{}
	for _, v := range result.victims {
		byKind[v.kind] = append(byKind[v.kind], v)
	}
	if lost := byKind[api.MailLost]; len(lost) > 0 {
		c.noteLostDomains(lost)
		c.reportVictims(group, lost)
	}
	if diverted := byKind[api.MailDiverted]; len(diverted) > 0 {
		c.reportVictims(group, diverted)
	}

	if group.total > maxShownSamples {
		c.Found.Report.MoreAffected = true
	}
	for _, address := range traced[:min(len(traced), maxShownSamples)] {
		c.Found.NoteChanged(address.Entry, address.Key)
	}
}

// noteLostDomains adds the domains of some victims to LostDomains, unless a "nocheck" note suppresses their problem.
func (c *Checker) noteLostDomains(victims []victim) {
	if c.Accepts(victims[0].blamed.Entry, api.MailLost) {
		return
	}
	for _, v := range victims {
		c.LostDomains[mailaddr.Domain(v.Key)] = true
	}
}
