package console

import (
	"iter"
	"strconv"
	"strings"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/postfix/role"
)

// An alias can have thousands of recipients, so lists show only an excerpt of each value.
const (
	// leadingParts is the number of parts at the start of a value that are always shown.
	leadingParts = 3

	// maxExcerptParts limits an excerpt, however many of its parts are highlighted.
	maxExcerptParts = 50

	// maxFoldedParts limits the further parts that a person can unfold without leaving the page.
	maxFoldedParts = 200

	// maxPartBytes is the length at which a single part is cut off.
	maxPartBytes = 500
)

// An excerpt is the beginning of a value, plus those later parts that matter in the context of the page.
type excerpt struct {
	Parts  []excerptPart
	More   int      // number of other parts
	Folded []string // the first of those

	// Details has the note and the expiry, if the page shows them together with the value.
	Details fsm.Entry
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
		if (i < leadingParts || highlighted) && len(result.Parts) < maxExcerptParts {
			result.Parts = append(result.Parts, excerptPart{Text: shorten(text), Highlighted: highlighted})
			continue
		}
		result.More++
		if len(result.Folded) < maxFoldedParts {
			result.Folded = append(result.Folded, shorten(text))
		}
	}
	return result
}

// Len returns the number of all parts.
func (e *excerpt) Len() int {
	return len(e.Parts) + e.More
}

func shorten(text string) string {
	if len(text) <= maxPartBytes {
		return text
	}
	return strings.ToValidUTF8(text[:maxPartBytes], "") + "…"
}

// splitForDisplay splits a value that looks like a list of recipients. Any other value is a single part.
func splitForDisplay(value string) []string {
	isRuleOrComment := strings.HasPrefix(value, "/") || strings.HasPrefix(value, "#")
	if isRuleOrComment || dict.IsActionOrTransport(value) {
		return []string{value}
	}

	// Postfix would also take the words of a sentence or of a TLS policy for recipients.
	parts := role.SplitRecipients(value)
	if len(parts) > strings.Count(value, ",")+1 && len(parts) > strings.Count(value, "@") {
		return []string{value}
	}
	return parts
}

// searchExcerpt highlights the parts of a value that contain the search text, ignoring case.
func searchExcerpt(value, search string) *excerpt {
	search = strings.ToLower(search)
	return newExcerpt(value, func(part string) bool {
		return search != "" && strings.Contains(strings.ToLower(part), search)
	})
}

// changeExcerpt highlights the parts of an item's value that the other version of it lacks. It returns nil if there is no entry.
func changeExcerpt(item, other dict.Item) *excerpt {
	if item.Current().Value == nil {
		return nil
	}
	inOther := map[string]bool{}
	for _, part := range splitForDisplay(string(other.Current().Value)) {
		inOther[part] = true
	}
	details := fsm.NewItemEntry(nil, item)
	result := newExcerpt(details.Value, func(part string) bool {
		return !inOther[part]
	})
	result.Details = details
	return result
}

// A difference is a list of changed entries with their values before and after.
type difference struct {
	Rows []differenceRow
	More int  // number of changes that did not fit
	Cut  bool // further changes did not fit and were not counted

	deleted map[string]int // the number of entries that addAll has seen deleted, by table
}

// Len returns the number of changes, as far as they were counted.
func (d difference) Len() int {
	return len(d.Rows) + d.More
}

// A differenceRow is one changed entry or rule.
type differenceRow struct {
	Table  string
	Key    string
	Line   int      // number of the rule in a pattern table; 0 for an entry
	Before *excerpt // nil if the entry was added
	After  *excerpt // nil if the entry was deleted
}

func (d *difference) addAll(r *request, changes iter.Seq2[string, fsm.Change]) {
	d.deleted = map[string]int{}
	for table, change := range changes {
		d.add(r, table, change, previewSize)
		if change.New == nil {
			d.deleted[table]++
		}
	}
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
		Before: changeExcerpt(change.OldItem(), change.NewItem()),
		After:  changeExcerpt(change.NewItem(), change.OldItem()),
	}
	if dict.IsPattern(r.Session.TypeOf(table)) {
		// The keys of a pattern table are its line numbers, or else single networks.
		row.Line, _ = strconv.Atoi(row.Key)
	}
	d.Rows = append(d.Rows, row)
}
