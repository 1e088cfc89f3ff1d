package review

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"postraft/ops/api"
	"postraft/ops/service"
)

// This file puts the findings of a Change into words. Every fault must reach somebody: the caller if possible, and otherwise the log.
// A job, such as the sync of a source, has no caller, and a token may not see the entries of other domains.

// refusal returns the error for a change whose problems the policy does not allow.
func (c *Change) refusal() error {
	table := c.policy.refusingTable
	problems := c.findings.report.Problems
	cause := "problems in entries that the token may not see"
	place := " in table " + table
	if faults := problems.Faults(); len(faults) > 0 {
		cause = faults.Summary()
		if slices.ContainsFunc(faults, func(fault api.Problem) bool { return fault.Table != table }) {
			place = ", and table " + table + " refuses changes with problems"
		}
	}
	refusal := api.ReasonProblems.Errorf("the change of table %s is refused, because it would cause %s", table, cause).
		WithCause("it would cause %s%s", cause, place).About(api.Subject{Table: table})
	refusal.Review = &api.Review{Problems: problems}
	if c.viewer.IsJob() {
		return refusal.AdviseUnchanged("to see the problems, repeat the sync or the import with --dry-run; --force accepts them")
	}
	return refusal
}

// Report sets the review of a result, so it must precede the advisers that add to that.
func (c *Change) Report(_ context.Context, result *service.Result) {
	if c.request.DryRun {
		result.Review = c.previewed(result.Review.Preview)
	} else {
		result.Review = c.committed(result.Tables)
	}
}

// committed returns what the caller is told after the named tables have been changed, and logs what no caller gets to see.
func (c *Change) committed(changed []string) api.Review {
	c.logUnseen(changed)
	review := c.summary()
	if !c.findings.lacksPostfix() {
		return review
	}

	// A cluster may have no Postfix on purpose. So the log and the first caller are told once, and scripts are not warned every time.
	c.reviewer.noPostfixLogged.Do(func() {
		c.reviewer.config.Logger.Info("changes are not checked for problems, because " + noPostfix)
	})
	if c.policy.expectsCompleteness() || c.viewer.IsJob() {
		return review
	}
	if c.reviewer.noPostfixReported.CompareAndSwap(false, true) {
		review.Notices = append(review.Notices, noPostfixNotice)
	}
	return review
}

func (c *Change) logUnseen(changed []string) {
	logger := c.reviewer.config.Logger
	report := c.findings.report
	faults := len(report.Problems.Faults()) + report.Hidden
	if report.Hidden > 0 || (c.viewer.IsJob() && faults > 0) {
		logger.Warn("a change has introduced problems; list them with: postraft check", "tables", changed, "problems", faults)
	}
	if c.viewer.IsJob() && len(c.findings.emptied) > 0 {
		logger.Warn("a change has deleted the last recipients of a domain that is still hosted, so Postfix rejects their mail",
			"tables", changed, "domains", listEmptiedDomains(c.findings.emptied))
	}
	unchecked := report.Unchecked + report.Undecided
	if c.viewer.IsJob() && unchecked > 0 {
		logger.Info("a change could not be checked completely", "tables", changed, "unchecked", unchecked)
	}
}

// summary returns what the replies to a dry run and to a committed change have in common.
func (c *Change) summary() api.Review {
	review := api.Review{
		Problems:  c.findings.report.Problems,
		Unchecked: c.findings.report.Unchecked,
		Notices:   c.notices,
	}
	// A caller that words the effects itself, as the console does, finds the blocked domains among those of the preview.
	if len(c.findings.blocked) > 0 && !c.request.SkipEffects {
		review.Notices = append(review.Notices, c.findings.blocked.notice(c.findings.view))
	}
	if len(c.findings.emptied) > 0 {
		review.Notices = append(review.Notices, emptiedDomainsNotice(c.findings.emptied))
	}
	if c.findings.view == nil || !c.policy.expectsCompleteness() {
		return review
	}
	for _, unknown := range c.viewer.unknownRelays(c.findings.view) {
		review.Notices = append(review.Notices, "on "+strings.Join(unknown.NodeNames(), ", ")+", "+unknown.Message)
	}
	if c.findings.lacksPostfix() {
		review.Notices = append(review.Notices, noPostfixNotice)
	}
	if c.findings.report.Sampled > 0 && c.policy.waitsForFindings() {
		notice := fmt.Sprintf("a sample of the affected addresses was traced, which left out %d", c.findings.report.Sampled)
		review.Notices = append(review.Notices, notice)
	}
	return review
}
