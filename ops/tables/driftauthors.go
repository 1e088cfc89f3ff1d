package tables

import (
	"cmp"
	"slices"

	"postraft/dict"
	"postraft/fsm"
)

// This file finds out who has made the changes that an apply would revert. It walks the history of a table backwards once for all of them.
// The first record that it meets before which a value was not as it is now has written that value.

// A suspect is a Reversal whose author is still sought.
type suspect struct {
	position    int    // in Drift.Reverts
	key         string // or the network of a rule; empty for any other rule
	isTemporary bool   // which value of the key is meant

	// These are set for a rule: its line now and in the base, or "" where it is absent.
	currentLine, baseLine string
}

// differsBetween reports whether two items differ in the value that is meant.
func (s suspect) differsBetween(a, b dict.Item) bool {
	if s.isTemporary {
		return !a.WithPermanent(nil).Equal(b.WithPermanent(nil))
	}
	return !a.WithoutTemporary().Equal(b.WithoutTemporary())
}

// nameAuthors completes the reversals of one table, as far as the history still has their changes.
func (p *Plan) nameAuthors(name string, suspects []suspect) {
	isSought := map[string]bool{}
	for _, s := range suspects {
		isSought[s.key] = true
	}
	records, completeAfter := p.node.FSM().History().Records(p.state, name)
	for i := range slices.Backward(records) {
		record := &records[i]
		if len(suspects) == 0 || record.Way == fsm.WayApply {
			return
		}
		var hasWritten func(suspect) bool
		switch {
		case !record.Whole && isSought[string(record.Key)]:
			hasWritten = func(s suspect) bool {
				return s.key == string(record.Key) && s.differsBetween(record.OldItem(), record.NewItem())
			}
		// Before a gap, a difference may stem from a later record that was evicted.
		case record.Whole && record.Before != nil && record.Index >= completeAfter:
			hasWritten = differenceTest(record.Before, p.Peek(name), suspects)
		default:
			continue
		}

		var remaining []suspect
		for _, s := range suspects {
			if hasWritten(s) {
				p.result.Applied.Reverts[s.position].setAuthor(record)
			} else {
				remaining = append(remaining, s)
			}
		}
		suspects = remaining
	}
}

// differenceTest returns a function that reports whether one of the suspects was different in an earlier version of its table. It looks
// for the lines of rules as they are written, which is much faster than parsing each version.
func differenceTest(earlier, current *fsm.Table, suspects []suspect) func(suspect) bool {
	if !dict.IsPattern(current.Type) {
		return func(s suspect) bool {
			return s.differsBetween(earlier.Item([]byte(s.key)), current.Item([]byte(s.key)))
		}
	}
	hadLine := map[string]bool{}
	for _, s := range suspects {
		hadLine[cmp.Or(s.currentLine, s.baseLine)] = false
	}
	for _, line := range earlier.Permanent().After(nil) {
		if _, isSought := hadLine[string(line)]; isSought {
			hadLine[string(line)] = true
		}
	}
	return func(s suspect) bool {
		if s.currentLine == "" {
			return hadLine[s.baseLine]
		}
		// A rule that has only moved is put down to the newest change of the text.
		return !hadLine[s.currentLine] || s.currentLine == s.baseLine
	}
}

func (r *Reversal) setAuthor(record *fsm.Record) {
	r.Index = record.Index
	r.Time = record.Time
	r.Way = record.Way.String()
	r.Node = record.Node
	r.Token = record.Token
	r.User = record.User
}
