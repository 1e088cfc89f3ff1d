package copylag

// While no sync can be stored, an agent that has the database's login compares each copy with its server. This file records the findings.
//
// Without comparisons, a Tracker can only guess: it calls a copy behind once the server has been up for maxUptime (record.go). Comparisons
// suspend that uptime limit. A copy that equals its server then keeps answering, and one that differs is noticed even if no mail arrives.
//
// Invariant: a comparison clears the evidence against a copy only if it began after the last difference was seen:
//
//	10:00:00   comparison A begins, and reads a row
//	10:00:01   the row changes, and Postfix gets the new value   the copy is behind
//	10:00:02   A ends with FoundEqual                            it stays behind
//	10:05:00   the change is undone
//	10:05:10   comparison B begins, and ends with FoundEqual     it is no longer behind

import "time"

// A Finding is the result of a comparison that has succeeded.
type Finding int

// The findings.
const (
	FoundNothingYet Finding = iota // no answer differs so far, but the comparison has skipped the server's large tables
	FoundEqual                     // all rows were compared, and a sync would change no answer
	FoundChange                    // a sync would add or change an answer
	FoundDeletion                  // a sync would only delete answers
	FoundLag                       // the server lacks some keys, but it may be a replica that has not received them yet
	FoundEmptied                   // the server's table has lost all rows, so a sync would keep the copy as it is
)

// A Comparison is one comparison of a copy with its server.
type Comparison struct {
	Began   time.Time
	Version uint64 // of the copy
	Finding Finding
}

// NoteComparison records a comparison that has succeeded, and suspends the table's uptime limit until StopComparing is called.
func (t *Tracker) NoteComparison(table string, comparison Comparison) {
	t.update(table, func(r Record) Record {
		t.isCompared[table] = true
		return r.withUptimePaused(comparison.Began).withComparison(comparison)
	})
}

// StopComparing makes the uptime limit apply to a table again. Call it when a comparison has failed, or no more will follow.
func (t *Tracker) StopComparing(table string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.isCompared, table)
}

// withComparison adds or clears evidence according to a finding.
func (r Record) withComparison(c Comparison) Record {
	beganAfterLastDifference := c.Began.After(r.LastDifference)
	switch c.Finding {
	case FoundChange:
		return r.withDifference(ChangedKey, c.Began, c.Version)
	case FoundDeletion:
		return r.withDifference(DeletedKey, c.Began, c.Version)
	case FoundEqual:
		if beganAfterLastDifference {
			return r.withoutEvidence()
		}
	case FoundEmptied:
		// A sync would keep the deleted keys on purpose, so they are no evidence. A changed key still is.
		if beganAfterLastDifference && r.isExplainedByHold() {
			return r.withoutEvidence()
		}
	case FoundNothingYet, FoundLag:
		// These prove neither that the copy is right nor that it is wrong.
	}
	return r
}
