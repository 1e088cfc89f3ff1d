package pass

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/check/internal/model"
)

// acceptance matches the words in a note or a comment that accept some kinds of problems of one entry.
var acceptance = regexp.MustCompile(`(?i)\bnocheck:[ \t]*([a-z, \t-]+)`)

// AddProblem records a problem of the instance that belongs to no entry.
func (p *Pass) AddProblem(problem api.Problem) {
	p.Found.Add(problem.OnNodes(p.Nodes()...))
}

// AddRemark records a finding about the instance that is not known to harm mail.
func (p *Pass) AddRemark(remark api.Problem) {
	p.Found.AddRemark(remark.OnNodes(p.Nodes()...))
}

// ReportCaused completes a problem by the place of its entry, and records it unless that entry accepts it.
// Problems with an equal cause, unless that is empty, can be grouped.
func (p *Pass) ReportCaused(e model.Entry, problem api.Problem, cause string) {
	p.ReportOn(p.Nodes(), e, problem, cause)
}

// ReportOn is like ReportCaused, for a problem that only some relays of the instance have.
func (p *Pass) ReportOn(nodes []string, e model.Entry, problem api.Problem, cause string) {
	if p.Accepts(e, problem.Kind) {
		return
	}
	if p.sharesHost(nodes) && !p.Site.IsRestricted() {
		instance := " (" + p.Config.Dir() + ")"
		problem.Message += instance
		for i := range problem.Causes() {
			problem.CausedBy[i].Text += instance
		}
	}
	p.Found.AddCaused(p.placed(problem, e).OnNodes(nodes...), cause)
}

// RemarkOn records a finding about an entry that is not known to harm mail, unless that entry accepts it.
func (p *Pass) RemarkOn(e model.Entry, remark api.Problem) {
	if !p.Accepts(e, remark.Kind) {
		p.AddRemark(p.placed(remark, e))
	}
}

// placed returns a problem with the place of its entry.
func (p *Pass) placed(problem api.Problem, e model.Entry) api.Problem {
	problem.Table = e.Table
	problem.Key = e.Key
	problem.Line = e.Line
	if source := p.sourceOf(e.Table); source != nil {
		problem.File = source.Path
		if !e.IsRule() {
			problem.Line = source.PlaceOf(e.Key).Line
		}
	}
	return problem
}

// sharesHost reports whether one of some relays has another instance too, so that its name does not tell which is meant.
func (p *Pass) sharesHost(nodes []string) bool {
	return slices.ContainsFunc(p.Site.Instances, func(other *model.Instance) bool {
		isShared := len(nodes) == 0 || slices.ContainsFunc(other.Nodes(), func(name string) bool { return slices.Contains(nodes, name) })
		return other.Config != p.Config && isShared
	})
}

// sourceOf returns the file that a table was loaded from, or nil.
func (p *Pass) sourceOf(table string) *model.File {
	return cmp.Or(p.Files[table], p.Site.Sources[table])
}

// Accepts reports whether an entry has "nocheck: KIND" in its note, or in the comment above it.
func (p *Pass) Accepts(e model.Entry, kind api.ProblemKind) bool {
	return IsAcceptedBy(p.remarksOn(e), kind)
}

// IsAcceptedBy reports whether a note or a comment has "nocheck: KIND".
func IsAcceptedBy(remarks string, kind api.ProblemKind) bool {
	for _, match := range acceptance.FindAllStringSubmatch(remarks, -1) {
		if slices.Contains(dict.Words(strings.ToLower(match[1])), string(kind)) {
			return true
		}
	}
	return false
}

// remarksOn returns the notes and the comment of an entry.
func (p *Pass) remarksOn(e model.Entry) string {
	table := p.After(e.Table)
	if table == nil {
		return ""
	}
	item := table.Item([]byte(e.Key))
	remarks := item.Permanent.Note + "\n" + item.Temporary.Note + "\n"
	source := p.sourceOf(e.Table)
	switch {
	case e.IsRule() && !e.IsNetwork:
		return remarks + commentAbove(p.ListingOf(e.Table), e.Line)
	case source != nil:
		return remarks + source.PlaceOf(e.Key).Comment
	default:
		return remarks
	}
}

// ListingOf returns the lines of a pattern table after the change.
func (p *Pass) ListingOf(table string) *fsm.Table {
	if p.listings[table] == nil {
		p.listings[table] = p.After(table).Listing()
	}
	return p.listings[table]
}

// commentAbove returns the comment lines directly above a line of a pattern table.
func commentAbove(listing *fsm.Table, line int) string {
	comment := ""
	for line--; line > 0; line-- {
		text, _ := listing.Get(pattern.LineKey(line))
		if !strings.HasPrefix(strings.TrimSpace(string(text)), "#") {
			break
		}
		comment += string(text) + "\n"
	}
	return comment
}

// An undecided counts the entries of a table whose mail could not be followed.
type undecided struct {
	count int
	why   string // for the first of them
}

// NoteUndecided records that the mail of an entry could not be followed.
func (p *Pass) NoteUndecided(e model.Entry, why string) {
	if !p.Site.CanSee(e.Table, e.Key) || p.Accepts(e, api.Unchecked) {
		return
	}
	if p.Site.IsRestricted() {
		why = ""
	}
	p.Found.Report.Undecided++
	p.Found.Report.Why = cmp.Or(p.Found.Report.Why, why)
	known := p.undecided[e.Table]
	p.undecided[e.Table] = undecided{count: known.count + 1, why: cmp.Or(known.why, why)}
}

// ReportUndecided says for each table what NoteUndecided has recorded.
func (p *Pass) ReportUndecided() {
	for _, table := range slices.Sorted(maps.Keys(p.undecided)) {
		left := p.undecided[table]
		message := "1 entry was not checked, because it depends on a table that cannot be read or listed"
		if left.count > 1 {
			message = fmt.Sprintf("%d entries were not checked, because they depend on a table that cannot be read or listed", left.count)
		}
		if left.why != "" {
			message += ": " + left.why
		}
		problem := api.Problem{
			Kind:    api.Unchecked,
			Table:   table,
			Message: message,
			Hint:    `if that table is unavailable, repair it and run "postraft check"; otherwise try some addresses with "postraft route"`,
			Count:   left.count,
		}
		p.AddProblem(problem)
	}
}
