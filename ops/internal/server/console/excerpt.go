package console

import (
	"strconv"
	"strings"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/internal/role"
)

// An alias can have thousands of recipients, so lists show only an excerpt of each value.
const (
	// leadingParts is the number of parts at the start of a value that are always shown.
	leadingParts = 4

	// maxExcerptParts limits an excerpt, however many of its parts are highlighted.
	maxExcerptParts = 50

	// maxPartBytes is the length at which a single part is cut off.
	maxPartBytes = 500
)

// An excerpt is the beginning of a value, plus those later parts that matter in the context of the page.
type excerpt struct {
	Parts []excerptPart
	More  int // number of omitted parts
}

// An excerptPart is one recipient of a list, or a whole value of another kind.
type excerptPart struct {
	Text        string
	Highlighted bool
}

func newExcerpt(value string, highlight func(part string) bool) *excerpt {
	result := &excerpt{}
	for i, text := range splitForDisplay(value) {
		highlighted := highlight(text)
		if (i >= leadingParts && !highlighted) || len(result.Parts) == maxExcerptParts {
			result.More++
			continue
		}
		if len(text) > maxPartBytes {
			text = strings.ToValidUTF8(text[:maxPartBytes], "") + "…"
		}
		result.Parts = append(result.Parts, excerptPart{Text: text, Highlighted: highlighted})
	}
	return result
}

// splitForDisplay splits a value that looks like a list of recipients. Any other value is a single part.
func splitForDisplay(value string) []string {
	isRuleOrComment := strings.HasPrefix(value, "/") || strings.HasPrefix(value, "#")
	if isRuleOrComment || dict.IsActionOrTransport(value) {
		return []string{value}
	}
	return role.SplitRecipients(value)
}

// searchExcerpt highlights the parts of a value that contain the search text, ignoring case.
func searchExcerpt(value, search string) *excerpt {
	search = strings.ToLower(search)
	return newExcerpt(value, func(part string) bool {
		return search != "" && strings.Contains(strings.ToLower(part), search)
	})
}

// changeExcerpt highlights the parts of a value that the other version of it lacks. It returns nil if value is nil,
// which stands for no entry.
func changeExcerpt(value, other []byte) *excerpt {
	if value == nil {
		return nil
	}
	inOther := map[string]bool{}
	for _, part := range splitForDisplay(string(other)) {
		inOther[part] = true
	}
	return newExcerpt(string(value), func(part string) bool {
		return !inOther[part]
	})
}

// A difference is a list of changed entries with their values before and after.
type difference struct {
	Rows []differenceRow
	More int  // number of changes that did not fit
	Cut  bool // further changes did not fit and were not counted
}

// A differenceRow is one changed entry or rule.
type differenceRow struct {
	Table  string
	Key    string
	Line   int      // number of the rule in a pattern table; 0 for an entry
	Before *excerpt // nil if the entry was added
	After  *excerpt // nil if the entry was deleted
}

// add appends a change. If the difference already has limit rows, the change is only counted.
func (d *difference) add(r *request, table string, change fsm.Change, limit int) {
	if len(d.Rows) >= limit {
		d.More++
		return
	}
	row := differenceRow{
		Table:  table,
		Key:    string(change.Key),
		Before: changeExcerpt(change.Old, change.New),
		After:  changeExcerpt(change.New, change.Old),
	}
	if r.Session.HoldsRules(table) {
		// The keys of a pattern table are its line numbers.
		row.Line, _ = strconv.Atoi(row.Key)
	}
	d.Rows = append(d.Rows, row)
}
