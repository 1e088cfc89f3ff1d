package describe

// This file lays out problems for a terminal. The agent reports one problem for each entry, but one mistake can break many entries. So the
// problems with the same cause are shown once, with one remedy:
//
//	Warning: ann@example.com does not exist. [unknown-recipient]
//	  Affected entries in virtual: bob@example.com, info@example.com
//	  Add the address, or take it out of the aliases that name it.
//
// A problem that shares no cause with another keeps its own message, which names its entry.

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"postraft/cmd/internal/cli/screen"
	"postraft/ops/api"
)

// maxAffected is how many entries one line of a ProblemGroup names.
const maxAffected = 20

// A ProblemGroup is one thing that is wrong, with all that it affects.
type ProblemGroup struct {
	Kind     api.ProblemKind
	Text     string   // a clause that says what is wrong
	Affected []string // one line for each table or file; empty if Text names the only entry
	Hint     string
}

// A causeKey is equal for the problems that have the same cause.
type causeKey struct {
	kind api.ProblemKind
	text string
}

func keyOfCause(problem api.Problem, cause api.Cause) causeKey {
	return causeKey{kind: problem.Kind, text: cause.Text}
}

// GroupProblems groups problems by their causes, and keeps their order. An alias with two missing members can be in two groups. A group
// has the hint of its first problem.
func GroupProblems(problems api.Problems) []ProblemGroup {
	byCause := map[causeKey]api.Problems{}
	for _, problem := range problems {
		for _, cause := range problem.Causes() {
			key := keyOfCause(problem, cause)
			byCause[key] = append(byCause[key], problem)
		}
	}

	var groups []ProblemGroup
	isShown := map[causeKey]bool{}
	for _, problem := range problems {
		isShared := func(cause api.Cause) bool { return isSummary(problem) || len(byCause[keyOfCause(problem, cause)]) > 1 }
		if !slices.ContainsFunc(problem.Causes(), isShared) {
			groups = append(groups, groupOfOne(problem))
			continue
		}
		for _, cause := range problem.Causes() {
			key := keyOfCause(problem, cause)
			if isShown[key] {
				continue
			}
			isShown[key] = true
			groups = append(groups, ProblemGroup{Kind: problem.Kind, Text: cause.Text, Affected: listAffected(byCause[key]), Hint: cause.Hint})
		}
	}
	return groups
}

// isSummary reports whether the agent has sent one problem in place of many. It then names only a few entries.
func isSummary(problem api.Problem) bool {
	return problem.Count > 1
}

func groupOfOne(problem api.Problem) ProblemGroup {
	if problem.OnAllRelays {
		problem.Message = cmp.Or(problem.ShortMessage, problem.Message)
	}
	return ProblemGroup{Kind: problem.Kind, Text: problem.Fact(), Hint: problem.Hint}
}

// listAffected returns lines such as "Affected entries in virtual on mx2: bob@example.com, info@example.com".
func listAffected(problems api.Problems) []string {
	var headings []string
	names := map[string][]string{}
	for _, problem := range problems {
		heading, name := locate(problem)
		if names[heading] == nil {
			headings = append(headings, heading)
		}
		names[heading] = append(names[heading], name)
	}

	var lines []string
	for _, heading := range headings {
		listed := names[heading]
		if more := len(listed) - maxAffected; more > 0 {
			listed = append(listed[:maxAffected], fmt.Sprintf("and %d more, which --json lists", more))
		}
		lines = append(lines, heading+": "+strings.Join(listed, ", "))
	}
	return lines
}

// locate returns the name of the entry, table or file that has a problem, and the heading under which to list it.
func locate(problem api.Problem) (heading, name string) {
	heading = "Affected"
	name = cmp.Or(problem.File, problem.Table)
	if problem.Key != "" {
		heading = "Affected entries in " + name
		name = problem.Key
	}
	if isSummary(problem) {
		name = fmt.Sprintf("%s and %d more", strings.Join(problem.Examples, ", "), problem.Count-len(problem.Examples))
	} else if problem.Line > 0 {
		name += fmt.Sprintf(" (line %d)", problem.Line)
	}
	if !problem.OnAllRelays && len(problem.NodeNames()) > 0 {
		heading += " on " + strings.Join(problem.NodeNames(), ", ")
	}
	return heading, name
}

// FormatProblems returns one paragraph for each group, wrapped for a terminal. Each starts with the label, such as "Warning".
func FormatProblems(terminal io.Writer, label string, groups []ProblemGroup) string {
	var paragraphs []string
	for _, group := range groups {
		lines := []string{screen.Wrap(terminal, label+": ", fmt.Sprintf("%s [%s]", screen.WithPeriod(group.Text), group.Kind))}
		for _, affected := range group.Affected {
			lines = append(lines, screen.Wrap(terminal, "  ", affected))
		}
		lines = append(lines, screen.Wrap(terminal, "  ", screen.AsHint(group.Hint)))
		paragraphs = append(paragraphs, strings.Join(lines, "\n"))
	}
	return strings.Join(paragraphs, "\n\n")
}
