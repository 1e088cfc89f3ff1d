package copyfill

// A fallback copy records with each answer the state of the rows from which it has come, and uses the answer whenever the rows are in that
// state. Reading the rows and making all lookups in one transaction would keep the tables locked for too long, so most lookups happen in later
// transactions, where some rows may differ. An answer from such rows must not be recorded for the earlier ones:
//
//	the rows of the job    ann is active
//	a later transaction    ann is disabled    the server says "not found"
//	the next round         ann is active      the copy would keep "not found", because the rows are as recorded
//
// So the rows are read again in each transaction. If they differ, this file finds out which keys that can affect. Those wait for the next
// round, and all others go ahead, so that a copy is filled even while its database keeps changing.

import "errors"

// errRowsChanged means that an answer must be dropped, because it may not apply to the rows of the job.
var errRowsChanged = errors.New("the rows of the key have changed")

// noteLaterRows records the rows that the following lookups see.
func (u *update) noteLaterRows(tables map[string]*Rows) {
	u.laterRows = new(indexRows(u.job.Query, tables, u.rule))
}

// haveRowsChangedFor reports whether the rows that can affect a key differ between the job and the latest lookup.
//
// Two kinds of row can affect ann@example.com: those that contain one of its words, which are "ann" and "example.com", and the common rows,
// which contain no key and may affect all. A rowIndex has a digest of the rows for each word, and one of the common rows. The probe of a key
// combines the digests that apply to it, and the copy stores each answer under its probe. So it is enough to compare the two probes.
func (u *update) haveRowsChangedFor(key string) bool {
	if u.laterRows == nil {
		return false
	}
	laterRule := *u.rule
	u.laterRows.applyTo(&laterRule)
	probeInJob := u.rule.ProbeFor(key, u.words)
	laterProbe := laterRule.ProbeFor(key, u.laterRows.words)
	return laterProbe != probeInJob
}
