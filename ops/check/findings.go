package check

import (
	"fmt"
	"slices"
	"strings"

	"postraft/ops/api"
)

const (
	// maxUngrouped is how many problems of a change with one cause are listed one by one.
	maxUngrouped = 5

	// maxExamples is the number of addresses or keys that a grouped problem names.
	maxExamples = 3
)

// A problemID identifies problems that would tell the reader the same thing.
type problemID struct {
	kind    api.ProblemKind
	table   string
	key     string
	line    int
	message string // only for a problem that is not about an entry
}

func idOf(problem api.Problem) problemID {
	id := problemID{kind: problem.Kind, table: problem.Table, key: problem.Key, line: problem.Line}
	if problem.Key == "" {
		id.message = problem.File + problem.Message
	}
	return id
}

// Merge returns the problems of several lists. One that several have appears once, with the relays of all.
func Merge(lists ...api.Problems) api.Problems {
	var merged api.Problems
	positions := map[problemID]int{}
	for _, problem := range slices.Concat(lists...) {
		position, isKnown := positions[idOf(problem)]
		if isKnown {
			merged[position] = merged[position].OnNodes(problem.NodeNames()...)
			continue
		}
		positions[idOf(problem)] = len(merged)
		merged = append(merged, problem)
	}
	return merged
}

// hidden is the position of a problem that the caller may not see.
const hidden = -1

// findings collects the problems of all instances.
type findings struct {
	site      *Site
	limit     int
	report    Report
	positions map[problemID]int // in report.Problems
	causes    []string          // of report.Problems; see addCaused

	troubled []string // addresses with a problem
	changed  []string // other addresses that the change concerns
	madeUp   []string // addresses that stand for a domain

	// These say what an audit has covered.
	entries   map[string]int // by table
	domains   map[string]bool
	mayRelay  bool // some service relays for strangers, or is not known to refuse them
	openToAll int  // see relayVerdict

	// These say what a review has left to Site.ReviewFully.
	isUnusual    bool            // some part of the change is not routine; see routine.go
	exposingKeys map[string]bool // under which a catch-all would reach an address of the change; see standing.go
}

func newFindings(site *Site, limit int) *findings {
	return &findings{
		site:         site,
		limit:        limit,
		positions:    map[problemID]int{},
		entries:      map[string]int{},
		domains:      map[string]bool{},
		exposingKeys: map[string]bool{},
	}
}

// add records a problem. If it is known already, only its relays are added.
func (f *findings) add(problem api.Problem) {
	f.addCaused(problem, "")
}

// addCaused is add for a problem that other entries may have for the same cause, such as one missing recipient.
func (f *findings) addCaused(problem api.Problem, cause string) {
	id := idOf(problem)
	position, isKnown := f.positions[id]
	switch {
	case isKnown && position != hidden:
		f.report.Problems[position] = f.report.Problems[position].OnNodes(problem.NodeNames()...)
	case isKnown:
	case problem.Kind == api.Unchecked || f.site.canSee(problem.Table, problem.Key):
		f.positions[id] = len(f.report.Problems)
		f.report.Problems = append(f.report.Problems, problem)
		f.causes = append(f.causes, cause)
	default:
		f.positions[id] = hidden
		f.report.Hidden++
	}
}

// adopt records a problem that was found with an operator's view. Its text may quote any entry, so a restricted caller only gets a count.
func (f *findings) adopt(problem api.Problem, cause string) {
	switch _, isKnown := f.positions[idOf(problem)]; {
	case f.isFull():
		f.report.Unchecked++
	case f.site.sees == nil || isKnown:
		f.addCaused(problem, cause)
	default:
		f.positions[idOf(problem)] = hidden
		f.report.Hidden++
	}
}

// removeIf takes back the problems that satisfy a condition. Nothing can be added afterwards.
func (f *findings) removeIf(condition func(api.Problem) bool) {
	for i, problem := range slices.Backward(f.report.Problems) {
		if condition(problem) {
			f.report.Problems = slices.Delete(f.report.Problems, i, i+1)
			f.causes = slices.Delete(f.causes, i, i+1)
		}
	}
}

// addRemark records a finding that is not known to harm mail.
func (f *findings) addRemark(remark api.Problem) {
	f.report.Remarks = Merge(f.report.Remarks, api.Problems{remark})
}

// countDomains records the domains of some addresses as hosted.
func (f *findings) countDomains(addresses []string) {
	for _, address := range addresses {
		_, domain := splitAddress(address)
		f.domains[domain] = true
	}
}

func (f *findings) coverage() api.Coverage {
	covered := api.Coverage{Tables: len(f.entries), Domains: len(f.domains), NoOpenRelay: !f.mayRelay && f.site.sees == nil}
	for _, count := range f.entries {
		covered.Entries += count
	}
	return covered
}

// isFull reports whether the search should end.
func (f *findings) isFull() bool {
	return len(f.positions) >= f.limit
}

// group replaces many problems with one cause by the first of them. Nothing can be added afterwards.
func (f *findings) group() {
	type groupID struct {
		kind  api.ProblemKind
		cause string
	}
	members := map[groupID]api.Problems{}
	for i, problem := range f.report.Problems {
		if f.causes[i] != "" {
			id := groupID{kind: problem.Kind, cause: f.causes[i]}
			members[id] = append(members[id], problem)
		}
	}

	var grouped api.Problems
	for i, problem := range f.report.Problems {
		group := members[groupID{kind: problem.Kind, cause: f.causes[i]}]
		switch {
		case len(group) <= maxUngrouped:
			grouped = append(grouped, problem)
		case idOf(problem) == idOf(group[0]):
			grouped = append(grouped, summarize(group))
		}
	}
	f.report.Problems = grouped
}

// summarize returns one problem that stands for several.
func summarize(group api.Problems) api.Problem {
	var keys []string
	for _, member := range group[:maxExamples+1] {
		keys = append(keys, member.Key)
	}
	problem := withExamples(group[0], len(group), keys)
	problem.Message += fmt.Sprintf(", and the same goes for %d more entries, such as %s", len(group)-1, listOf(keys[1:]))
	for _, member := range group {
		problem = problem.OnNodes(member.NodeNames()...)
	}
	return problem
}

func withExamples(problem api.Problem, count int, examples []string) api.Problem {
	problem.Count = count
	problem.Scope = &api.Scope{Nodes: problem.NodeNames(), Examples: examples}
	return problem
}

// listOf joins a few keys or addresses as in "a, b and c".
func listOf(texts []string) string {
	var shortened []string
	for _, text := range texts {
		shortened = append(shortened, shorten(text))
	}
	last := len(shortened) - 1
	if last < 1 {
		return strings.Join(shortened, "")
	}
	return strings.Join(shortened[:last], ", ") + " and " + shortened[last]
}

// noteAddress appends the address for an entry to a list of affected addresses, if that has room and the caller may see it.
func (f *findings) noteAddress(list *[]string, e entry, address string) {
	if strings.HasPrefix(address, anyLocalPart+"@") {
		list = &f.madeUp
	}
	if len(*list) < maxAffected && f.site.canSee(e.table, e.key) && !slices.Contains(*list, address) {
		*list = append(*list, address)
	}
}

func (f *findings) finish() Report {
	// The changed addresses explain the others, so one of them is always shown. A made-up address would hide harm to real ones.
	addresses := slices.Concat(f.troubled[:min(len(f.troubled), maxAffected-1)], f.changed)
	if len(f.troubled) == 0 {
		addresses = append(addresses, f.madeUp...)
	}
	for _, address := range addresses {
		if len(f.report.Affected) < maxAffected && !slices.Contains(f.report.Affected, address) {
			f.report.Affected = append(f.report.Affected, address)
		}
	}
	return f.report
}
