package findings

// This file keeps a report short. It replaces many problems that have one cause by a single one, and cuts long keys.

import (
	"fmt"
	"slices"
	"strings"

	"postraft/ops/api"
)

const (
	// maxUngrouped is how many problems of a change with one cause are listed one by one.
	maxUngrouped = 5

	// MaxExamples is the number of addresses or keys that a grouped problem names.
	MaxExamples = 3
)

// Group replaces many problems with one cause by the first of them. Nothing can be added afterwards.
func (f *Collector) Group() {
	type groupID struct {
		kind  api.ProblemKind
		cause string
	}
	members := map[groupID]api.Problems{}
	for i, problem := range f.Report.Problems {
		if f.causes[i] != "" {
			id := groupID{kind: problem.Kind, cause: f.causes[i]}
			members[id] = append(members[id], problem)
		}
	}

	var grouped api.Problems
	for i, problem := range f.Report.Problems {
		group := members[groupID{kind: problem.Kind, cause: f.causes[i]}]
		hasTypo := slices.ContainsFunc(group, func(member api.Problem) bool { return member.Mistake != "" })
		switch {
		case len(group) <= maxUngrouped && hasTypo && problem.Mistake == "":
			// The entry with the mistyped address has the problem, and not each list that includes it.
		case len(group) <= maxUngrouped:
			grouped = append(grouped, problem)
		case idOf(problem) == idOf(group[0]):
			grouped = append(grouped, summarize(group))
		}
	}
	f.Report.Problems = grouped
}

func summarize(group api.Problems) api.Problem {
	var keys []string
	for _, member := range group[:MaxExamples+1] {
		keys = append(keys, member.Key)
	}
	problem := WithExamples(group[0], len(group), keys)
	problem.Message += fmt.Sprintf(", and the same goes for %d more entries, such as %s", len(group)-1, List(keys[1:]))
	problem.CausedBy = group[0].Causes()
	for _, member := range group {
		problem = problem.OnNodes(member.NodeNames()...)
		if member.Table != problem.Table || !slices.Equal(member.Causes(), problem.CausedBy) {
			problem.CausedBy = nil // The examples cannot be listed under one cause and one table.
		}
	}
	return problem
}

// WithCause returns a problem with the text that it shares with the problems of other entries, and a hint that suits them all.
func WithCause(problem api.Problem, text, hint string) api.Problem {
	problem.Scope = &api.Scope{CausedBy: []api.Cause{{Text: text, Hint: hint}}}
	return problem
}

// WithExamples returns a problem that stands for count entries or addresses, and names a few of them.
func WithExamples(problem api.Problem, count int, examples []string) api.Problem {
	problem.Count = count
	problem.Scope = &api.Scope{Nodes: problem.NodeNames(), Examples: examples}
	return problem
}

// List joins a few keys or addresses as in "a, b and c".
func List(texts []string) string {
	var shortened []string
	for _, text := range texts {
		shortened = append(shortened, Shorten(text))
	}
	last := len(shortened) - 1
	if last < 1 {
		return strings.Join(shortened, "")
	}
	return strings.Join(shortened[:last], ", ") + " and " + shortened[last]
}

// Shorten cuts a key or value that is too long for a message.
func Shorten(text string) string {
	const maxLength = 120
	if len(text) <= maxLength {
		return text
	}
	return strings.ToValidUTF8(text[:maxLength], "") + "…"
}
