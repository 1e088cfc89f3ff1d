package tables

import (
	"cmp"
	"slices"

	"postraft/dict"
	"postraft/fsm"
)

// An apply names the authors of the changes that it keeps or would revert. This file finds them in one pass over the history of a table,
// from the newest record backwards. The author of a value is that of the newest record that has changed it, other than an apply:
//
//   - The record of one entry has the old and the new item, and so shows that directly.
//   - The record of a whole table has only the previous version. No newer record has changed the value, so this one has if the previous
//     version differs from the current table.

// An authorQuery describes the value of a Reversal whose author is not yet known.
type authorQuery struct {
	position    int    // in Drift.Reverts
	key         string // or the network of a rule; empty for any other rule
	isTemporary bool   // which value of the key is meant

	// These are set for a rule: its line now and in the base, or "" where it is absent.
	currentLine, baseLine string
}

// differsBetween reports whether two items differ in the value that is meant.
func (q authorQuery) differsBetween(a, b dict.Item) bool {
	if q.isTemporary {
		return !a.WithPermanent(nil).Equal(b.WithPermanent(nil))
	}
	return !a.WithoutTemporary().Equal(b.WithoutTemporary())
}

// nameAuthors completes the reversals of one table, as far as the history still has their changes.
func (p *Plan) nameAuthors(name string, queries []authorQuery, reverts []Reversal) {
	isSought := map[string]bool{}
	for _, q := range queries {
		isSought[q.key] = true
	}
	records, completeAfter := p.node.FSM().History().Records(p.state, name)
	for i := range slices.Backward(records) {
		record := &records[i]
		if len(queries) == 0 {
			return
		}
		if record.Way == fsm.WayApply {
			continue
		}
		isRelevant := isSought[string(record.Key)]
		if record.Whole {
			// Before a gap, a difference may stem from a later record that was evicted.
			isRelevant = record.Before != nil && record.Index >= completeAfter
		}
		if isRelevant {
			queries = attributeTo(record, p.Peek(name), queries, reverts)
		}
	}
}

// attributeTo names the author of a record in the reversals whose values it has changed. It returns the other queries.
func attributeTo(record *fsm.Record, current *fsm.Table, queries []authorQuery, reverts []Reversal) (remaining []authorQuery) {
	var hadLine map[string]bool
	if record.Whole && dict.IsPattern(current.Type) {
		hadLine = findSoughtLines(record.Before, queries)
	}
	for _, q := range queries {
		var isAuthor bool
		switch {
		case !record.Whole:
			isAuthor = q.key == string(record.Key) && q.differsBetween(record.OldItem(), record.NewItem())
		case dict.IsPattern(current.Type):
			isAuthor = q.ruleDiffersFrom(hadLine)
		default:
			isAuthor = q.differsBetween(record.Before.Item([]byte(q.key)), current.Item([]byte(q.key)))
		}
		if isAuthor {
			setAuthor(&reverts[q.position], record)
		} else {
			remaining = append(remaining, q)
		}
	}
	return remaining
}

// findSoughtLines reports which lines of the queries a pattern table has. It compares them as they are written, which is much faster than
// parsing each version of the table.
func findSoughtLines(table *fsm.Table, queries []authorQuery) map[string]bool {
	hasLine := map[string]bool{}
	for _, q := range queries {
		hasLine[cmp.Or(q.currentLine, q.baseLine)] = false
	}
	for _, line := range table.Permanent().After(nil) {
		if _, isSought := hasLine[string(line)]; isSought {
			hasLine[string(line)] = true
		}
	}
	return hasLine
}

// ruleDiffersFrom reports whether the rule has changed since a version of the table that had the given lines.
func (q authorQuery) ruleDiffersFrom(hadLine map[string]bool) bool {
	switch q.currentLine {
	case "": // The rule was removed.
		return hadLine[q.baseLine]
	case q.baseLine: // The rule has only moved, which is attributed to the newest change of the text.
		return true
	default:
		return !hadLine[q.currentLine]
	}
}

func setAuthor(r *Reversal, record *fsm.Record) {
	r.Index = record.Index
	r.Time = record.Time
	r.Way = record.Way.String()
	r.Node = record.Node
	r.Token = record.Token
	r.User = record.User
}
