package check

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
)

// acceptance matches the words in a note or a comment that accept some kinds of problems of one entry.
var acceptance = regexp.MustCompile(`(?i)\bnocheck:[ \t]*([a-z, \t-]+)`)

// report records a problem of an entry.
func (c *checker) report(e entry, kind api.ProblemKind, message, hint string) {
	c.reportCaused(e, api.Problem{Kind: kind, Message: message, Hint: hint}, "")
}

// reportCaused completes a problem by the place of its entry, and records it unless that entry accepts it. See findings.addCaused.
func (c *checker) reportCaused(e entry, problem api.Problem, cause string) {
	if c.accepts(e, problem.Kind) {
		return
	}
	if c.sharesHost() && c.found.site.sees == nil {
		problem.Message += " (" + c.config.Dir() + ")"
	}
	problem.Table = e.table
	problem.Key = e.key
	problem.Line = e.line
	if source := c.sourceOf(e.table); source != nil {
		problem.File = source.Path
		if !e.isRule() {
			problem.Line = source.placeOf(e.key).line
		}
	}
	c.found.addCaused(problem.OnNodes(c.nodes()...), cause)
}

// sharesHost reports whether a relay of the instance has another instance too, so that its name does not tell which is meant.
func (c *checker) sharesHost() bool {
	nodes := c.nodes()
	return slices.ContainsFunc(c.found.site.instances, func(other *instance) bool {
		isShared := len(nodes) == 0 || slices.ContainsFunc(other.nodes(), func(name string) bool { return slices.Contains(nodes, name) })
		return other.config != c.config && isShared
	})
}

// sourceOf returns the file that a table was loaded from, or nil.
func (c *checker) sourceOf(table string) *file {
	return cmp.Or(c.files[table], c.found.site.sources[table])
}

// accepts reports whether an entry has "nocheck: KIND" in its note, or in the comment above it.
func (c *checker) accepts(e entry, kind api.ProblemKind) bool {
	for _, match := range acceptance.FindAllStringSubmatch(c.remarksOn(e), -1) {
		if slices.Contains(dict.Words(strings.ToLower(match[1])), string(kind)) {
			return true
		}
	}
	return false
}

// remarksOn returns the notes and the comment of an entry.
func (c *checker) remarksOn(e entry) string {
	table := c.after(e.table)
	if table == nil {
		return ""
	}
	item := table.Item([]byte(e.key))
	remarks := item.Permanent.Note + "\n" + item.Temporary.Note + "\n"
	source := c.sourceOf(e.table)
	switch {
	case e.isRule() && !e.isNetwork:
		return remarks + commentAbove(c.listingOf(e.table), e.line)
	case source != nil:
		return remarks + source.placeOf(e.key).comment
	default:
		return remarks
	}
}

// listingOf returns the lines of a pattern table after the change.
func (c *checker) listingOf(table string) *fsm.Table {
	if c.listings[table] == nil {
		c.listings[table] = c.after(table).Listing()
	}
	return c.listings[table]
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

// noteUndecided records that the mail of an entry could not be followed.
func (c *checker) noteUndecided(e entry, why string) {
	if !c.found.site.canSee(e.table, e.key) || c.accepts(e, api.Unchecked) {
		return
	}
	if c.found.site.sees != nil {
		why = ""
	}
	c.found.report.Undecided++
	c.found.report.Why = cmp.Or(c.found.report.Why, why)
	known := c.undecided[e.table]
	c.undecided[e.table] = undecided{count: known.count + 1, why: cmp.Or(known.why, why)}
}

// reportUndecided says for each table what noteUndecided has recorded.
func (c *checker) reportUndecided() {
	for _, table := range slices.Sorted(maps.Keys(c.undecided)) {
		left := c.undecided[table]
		message := "1 entry was not checked, because it depends on a table that cannot be read"
		if left.count > 1 {
			message = fmt.Sprintf("%d entries were not checked, because they depend on a table that cannot be read", left.count)
		}
		if left.why != "" {
			message += ": " + left.why
		}
		problem := api.Problem{
			Kind:    api.Unchecked,
			Table:   table,
			Message: message,
			Hint:    `make that table readable, and run "postraft check"`,
			Count:   left.count,
		}
		c.found.add(problem.OnNodes(c.nodes()...))
	}
}

// NotChecked returns the problem that a table was not checked. The empty name stands for the site.
func NotChecked(table, why, hint string) api.Problem {
	return api.Problem{Kind: api.Unchecked, Table: table, Message: "not checked, because " + why, Hint: hint}
}

// LeftOut returns the problem that an audit has left out some entries, unless their count is 0.
func LeftOut(count int) api.Problems {
	if count == 0 {
		return nil
	}
	why := fmt.Sprintf("there are too many problems or entries; %d entries are left", count)
	return api.Problems{NotChecked("", why, "correct those above, or name fewer tables")}
}
