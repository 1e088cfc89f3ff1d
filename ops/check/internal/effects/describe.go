package effects

// This file words the problem for the addresses that a domain-wide entry harms, for example:
//
//	because of @example.com, mail for ann@example.com goes to office@example.com instead of its own mailbox
//
// A message never names an address that the caller may not see.

import (
	"fmt"
	"strings"

	"postraft/ops/api"
	"postraft/ops/check/internal/findings"
	"postraft/ops/postfix/catalog"
)

// reportVictims reports one problem for victims of the same kind. It blames the cause of the first.
func (c *Checker) reportVictims(group *sampleGroup, victims []victim) {
	var examples []string
	for _, v := range victims {
		if len(examples) < findings.MaxExamples && c.Site.CanSee(v.Table, v.Key) {
			examples = append(examples, v.Key)
			c.Found.NoteTroubled(v.Entry, v.Key)
		}
	}

	blamed := victims[0].blamed
	message := describeVictims(victims, examples)
	if traced := len(group.samples()); traced < group.total {
		message += fmt.Sprintf(" (of a sample of %d among %d)", traced, group.total)
	}
	problem := api.Problem{Kind: victims[0].kind, Message: message, Hint: c.hintForHarm(blamed)}
	if blamed.Key != "" {
		problem = problem.BlamedOn(findings.Shorten(blamed.Key))
	}
	c.ReportCaused(blamed.Entry, findings.WithExamples(problem, len(victims), examples), "")
}

// describeVictims says what happens to the first victim, and how many others there are. examples has the addresses that it may name.
func describeVictims(victims []victim, examples []string) string {
	first := victims[0]
	mayNameFirst := len(examples) > 0 && examples[0] == first.Key
	if !mayNameFirst {
		return fmt.Sprintf("mail for %d existing addresses no longer reaches them", len(victims))
	}

	message := "mail for " + findings.Shorten(first.Key) + " " + first.description
	if len(victims) == 1 {
		return message
	}
	if len(victims) == 2 && len(examples) == 2 {
		return fmt.Sprintf("%s, and %s is affected too", message, findings.Shorten(examples[1]))
	}
	if len(examples) > 1 {
		examples = examples[1:] // The message has named the first already.
	}
	return fmt.Sprintf("%s, and %d more addresses are affected, such as %s", message, len(victims)-1, findings.List(examples))
}

// hintForHarm says how to keep a cause without the harm.
func (c *Checker) hintForHarm(blamed cause) string {
	uses := c.Uses[blamed.Table]
	switch {
	case strings.HasPrefix(blamed.Key, "@") && uses.HasRole(catalog.Aliases):
		return "give each mailbox an alias to itself, which takes precedence"
	case blamed.Key == "*":
		return `give each hosted domain its own entry, such as "example.com :"`
	case blamed.IsRule() || blamed.Key == "":
		return "make the rules more specific"
	default:
		return "remove those addresses first, or in the same change"
	}
}
