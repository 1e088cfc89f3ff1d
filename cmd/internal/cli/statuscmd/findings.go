package statuscmd

// The agent notices failures by itself, but faults of entries and settings are found only by "postraft check". A person must not be told
// "OK" while an alias loses mail. So the status on a terminal runs that check too, unless it would take long.

import (
	"context"
	"time"

	"postraft/cmd/internal/cli/describe"
	"postraft/cmd/internal/cli/screen"
	"postraft/dict/base/plural"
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
	isSkipped bool // a person would have got the check, but it takes too long or has failed

	// These leave out the problems that the status has itself.
	problems []describe.ProblemGroup
	impact   api.Impact
}

// quickCheck checks the site if the status goes to a terminal. Monitoring runs the status often, and must not pay for that.
func (c *statusCommand) quickCheck(ctx context.Context, status api.Status) findings {
	entries := 0
	for _, table := range status.Tables {
		entries += table.Entries
	}
	if c.JSON || !screen.IsTerminal(c.Stdout) {
		return findings{}
	}
	if entries > maxCheckedEntries {
		return findings{isSkipped: true}
	}
	agent := c.DetailsClient().WithTimeout(c.TimeoutOr(quickCheckTimeout)) // The status has the agent's warnings already.
	review, err := agent.Check(ctx, nil)
	if err != nil {
		return findings{isSkipped: true}
	}
	problems := review.Problems.Beside(status)
	return findings{isChecked: true, problems: describe.GroupProblems(problems), impact: problems.Impact()}
}

// printFindings prints the first few problems, with the numbers from first on.
func (c *statusCommand) printFindings(found findings, first int) {
	for i, problem := range found.problems[:min(len(found.problems), maxShownFindings)] {
		c.PrintBlankLine()
		c.printAgentFlags(problem.Hint)
		c.PrintItem(itemNumber(first+i), problem.Text)
		for _, affected := range problem.Affected {
			c.PrintItem("   ", affected)
		}
		c.PrintItem("   found  ", "by postraft check, as "+string(problem.Kind))
		c.PrintSteps("   do     ", problem.Hint)
	}
	if hidden := len(found.problems) - maxShownFindings; hidden > 0 {
		c.PrintBlankLine()
		c.PrintWrappedf("To see %s, run: %s", plural.Count(hidden, "more problem", "more problems"), c.Suggest("check"))
	}
}
