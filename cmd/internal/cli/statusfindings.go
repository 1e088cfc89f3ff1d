package cli

// The agent notices failures by itself, but faults of entries and settings are found only by "postraft check". A person must not be told
// "OK" while an alias loses mail. So the status on a terminal runs that check too, unless it would take long.

import (
	"context"
	"time"

	"postraft/ops/api"
)

// The overview of the console has the same limits.
const (
	maxCheckedEntries = 50_000
	quickCheckTimeout = 3 * time.Second
)

// maxShownFindings keeps the status on one screen.
const maxShownFindings = 2

// findings is the result of the check. The zero value means that there was none.
type findings struct {
	isChecked bool
	problems  api.Problems // without those that the status has itself
}

// quickCheck checks the site if the status goes to a terminal. Monitoring runs the status often, and must not pay for that.
func (c *statusCommand) quickCheck(ctx context.Context, status api.Status) findings {
	entries := 0
	for _, table := range status.Tables {
		entries += table.Entries
	}
	if c.json || !isTerminal(c.config.Stdout) || entries > maxCheckedEntries {
		return findings{}
	}
	agent := c.client().WithTimeout(min(c.timeout, quickCheckTimeout))
	agent.Local = true
	agent.Warn = func(string) {} // The status says the same.
	review, err := agent.Check(ctx, nil)
	if err != nil {
		return findings{} // The verdict then says that nothing was checked.
	}
	return findings{isChecked: true, problems: review.Problems.Beside(status)}
}

// impact returns the worst impact of the problems, or the empty value if there are none.
func (f findings) impact() api.Impact {
	var worst api.Impact
	for _, problem := range f.problems {
		switch problem.Kind {
		case api.MailLost, api.MailDiverted, api.UnknownRecipient, api.AliasLoop, api.OpenRelay, api.UnknownTransport, api.MissingTable:
			worst = worst.Worse(api.ImpactRejected)
		default:
			worst = worst.Worse(api.ImpactUnknown)
		}
	}
	return worst
}

// printFindings prints the first few problems, with the numbers from first on.
func (c *statusCommand) printFindings(found findings, first int) {
	for i, problem := range found.problems[:min(len(found.problems), maxShownFindings)] {
		c.printBlankLine()
		c.printItem(itemNumber(first+i), problem.Fact())
		c.printItem("   found  ", "by postraft check, as "+string(problem.Kind))
		c.printItem("   do     ", problem.Hint)
	}
	if hidden := len(found.problems) - maxShownFindings; hidden > 0 {
		c.printBlankLine()
		c.printf("For the other %s, run: postraft check", countOf(hidden, "problem"))
	}
}
