package services

import (
	"slices"

	"postraft/ops/api"
	"postraft/ops/check/internal/model"
	"postraft/ops/check/internal/pass"
)

// The relay test (relay.go) and the flow test (flow.go) ask the questions of the package comment. A failed test is called a bad answer.

// A Checker tests the SMTP services of one pass.
type Checker struct {
	*pass.Pass
	retest retests // the tests that a review has to run; see retest.go
}

// New returns a Checker for a pass.
func New(p *pass.Pass) *Checker {
	return &Checker{Pass: p}
}

// A badAnswer is a problem that a test has revealed.
type badAnswer struct {
	problem api.Problem
	blamed  model.Entry // the zero value blames the configuration

	// cause is equal for the answers that one correction would repair, on whichever service.
	cause string
}

// badAnswers has one answer for each cause.
type badAnswers []badAnswer

func (b badAnswers) has(cause string) bool {
	return slices.ContainsFunc(b, func(answer badAnswer) bool { return answer.cause == cause })
}

// add adds an answer, unless there is one with the same cause.
func (b *badAnswers) add(answer badAnswer) {
	if !b.has(answer.cause) {
		*b = append(*b, answer)
	}
}

// Audit runs both tests. It reports a bad answer if the table or the configuration that is to blame is in the scope.
func (c *Checker) Audit(scope pass.Scope) {
	recipients := c.RecipientPerDomain()
	c.Found.CountDomains(recipients)
	recipients = recipients[:min(len(recipients), maxAuditedDomains)]

	relaying := c.auditRelaying()
	// A service that leaves relay control to a policy service may be safe, so it gets only a remark.
	for _, answer := range relaying.delegated {
		if scope.Includes(answer.blamed.Table) {
			c.AddRemark(answer.problem)
		}
	}
	for _, answer := range slices.Concat(relaying.open, c.askFlow(c.After, recipients)) {
		if scope.Includes(answer.blamed.Table) && c.Ctx.Err() == nil {
			c.ReportCaused(answer.blamed, answer.problem, answer.cause)
		}
	}
}

// auditRelaying runs the relay test, and records whether the audit can vouch that there is no open relay.
func (c *Checker) auditRelaying() relayVerdict {
	disguises := c.suffixDisguises()
	dependsOnTables := c.tablesCanOpenRelay()
	if dependsOnTables {
		disguises = append(disguises, c.disguises()...)
	}
	verdict := c.askRelaying(c.After, disguises)

	c.Found.OpenToAll += verdict.openToAll
	unreadTableMayPermit := verdict.isGuess && dependsOnTables
	if len(verdict.open) > 0 || verdict.isUncertain || unreadTableMayPermit {
		c.Found.MayRelay = true
	}
	return verdict
}

// Review runs the tests that the noted changes may have affected, and reports the bad answers that are new.
func (c *Checker) Review() {
	c.reviewRelaying()
	if c.retest.flow {
		c.reviewFlow()
	}
	if (c.retest.relaying || c.retest.flow) && c.Ctx.Err() != nil {
		c.Found.Report.Unchecked++
	}
}

// reviewRelaying runs the relay test with the disguises that the change may have enabled, if there are any.
func (c *Checker) reviewRelaying() {
	var disguises []disguise
	if c.retest.suffixes {
		disguises = c.suffixDisguises()
	}
	if c.retest.relaying && c.tablesCanOpenRelay() {
		disguises = append(disguises, c.disguises()...)
	}
	if len(disguises) == 0 {
		return
	}
	after := c.askRelaying(c.After, disguises)
	if len(after.open) == 0 {
		return
	}
	before := c.askRelaying(c.Before, disguises)
	if after.openToAll < before.openToAll {
		return // Closing a relay for all but a few senders is an improvement, which must not be refused.
	}
	c.reportNew(after.open, before.open)
}

func (c *Checker) reviewFlow() {
	recipients := c.RecipientPerDomain()
	recipients = recipients[:min(len(recipients), maxSampledDomains)]
	after := c.askFlow(c.After, recipients)
	if len(after) > 0 {
		c.reportNew(after, c.askFlow(c.Before, recipients))
	}
}

// reportNew reports the answers whose cause did not exist before the change. The problems are grouped by table instead of by cause, so
// that an import of many permitting entries yields one problem.
func (c *Checker) reportNew(after, before badAnswers) {
	for _, answer := range after {
		// After an interruption, before may be incomplete.
		if !before.has(answer.cause) && c.Ctx.Err() == nil {
			c.ReportCaused(answer.blamed, answer.problem, answer.blamed.Table)
		}
	}
}
