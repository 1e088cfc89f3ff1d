package copylag

// While no sync can be stored, an agent that has the database's login compares each copy with its server, in a look. That replaces the
// guess that a copy is outdated after two minutes: a copy that equals its server keeps answering for as long as the looks say so, and a
// copy that differs is noticed even if no mail arrives.
//
// Invariant: a look discards evidence only if it began after the last difference. A look that began at 10:00:00 may have read a row before
// Postfix found it changed at 10:00:01.

import "time"

// A Finding is the result of a look that has worked.
type Finding int

// The findings.
const (
	FoundNothingYet Finding = iota // no answer differs so far, but the look has skipped the large tables
	FoundEqual                     // the look is complete, and a sync would change no answer
	FoundChange                    // a sync would add or change an answer
	FoundDeletion                  // a sync would only delete answers
	FoundLag                       // the server lacks some keys, but it may be a replica that has not received them yet
	FoundEmptied                   // the server's table has lost all rows, so a sync would keep the copy as it is
)

// A Look is one comparison of a copy with its server.
type Look struct {
	Began   time.Time
	Version uint64 // of the copy
	Finding Finding
}

// NoteLook records a look at a table. From now on, the two minutes do not count for that table, until StopLooking is called.
func (t *Tracker) NoteLook(table string, look Look) {
	t.update(table, func(r Record) Record {
		t.isLookedAt[table] = true
		return r.withFailure(look.Began).withLook(look) // As after a failure, the time until the next counted answer is no uptime.
	})
}

// StopLooking records that a look at a table has failed, or that no further one will follow.
func (t *Tracker) StopLooking(table string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.isLookedAt, table)
}

func (r Record) withLook(look Look) Record {
	isNewest := look.Began.After(r.LastDifference)
	switch {
	case look.Finding == FoundChange:
		return r.withDifference(ChangedKey, look.Began, look.Version)
	case look.Finding == FoundDeletion:
		return r.withDifference(DeletedKey, look.Began, look.Version)
	case look.Finding == FoundEqual && isNewest:
		return r.withoutEvidence()
	case look.Finding == FoundEmptied && isNewest && r.isExplainedByHold():
		return r.withoutEvidence()
	default:
		return r
	}
}
