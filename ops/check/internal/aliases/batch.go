package aliases

// A trace is too slow for a table with a million aliases. So each batch of candidates takes three steps:
//
//  1. The screen (screen.go) proves with a few lookups that all members of an ordinary alias exist. The other candidates are suspect.
//     An audit then clears more of them with a second screen (auditscreen.go).
//  2. The suspect candidates are traced. So are the first few others in a change, because a trace finds more than the screen does.
//  3. The faults are reported.
//
// Steps 1 and 2 run inside Checker.Batch, which collects their lookups in local tables for one run of postmap(1). It repeats a step until
// all lookups have had real answers, so a step must overwrite whatever its previous run has left.

import "slices"

const (
	// batchSize is how many candidates are examined together.
	batchSize = 4096

	// maxBatchBytes limits the members of a batch, and maxUnreportedFaults the faults that wait for step 3. Without these limits, the
	// memory of a check would grow with the length of the lists.
	maxBatchBytes       = 512 << 10
	maxUnreportedFaults = 10_000

	// minAuditScreened is the number of suspects in a batch from which the audit screen saves more traces than it needs itself.
	minAuditScreened = 20

	// MaxExactTraces is how many candidates of a change are traced even if the screen has passed them.
	MaxExactTraces = 100
)

// enqueue schedules a candidate for the next Flush.
func (c *Checker) enqueue(cand candidate) {
	c.pending = append(c.pending, cand)
	c.pendingBytes += len(cand.members)
	if len(c.pending) == batchSize || c.pendingBytes >= maxBatchBytes {
		c.Flush()
	}
}

// Flush examines the pending candidates, and reports their problems.
func (c *Checker) Flush() {
	batch := c.pending
	c.pending = c.pending[:0]
	c.pendingBytes = 0
	if len(batch) == 0 {
		return
	}

	alwaysTraced := c.reserveExactTraces(len(batch))
	c.screenBatch(batch)
	if c.IsAudit() {
		c.screenSuspects(batch)
	}

	for len(batch) > 0 {
		var finished int
		c.Batch(func() { finished = c.traceBatch(batch, alwaysTraced) })
		done := finished
		if c.MustStop() {
			done = len(batch) // The rest is never traced.
		}
		c.reportBatch(batch[:done], finished)
		clear(batch[:done])
		batch = batch[done:]
		alwaysTraced -= done
	}
}

// reportBatch reports the problems of some candidates. Those from the position finished on have not been traced.
func (c *Checker) reportBatch(batch []candidate, finished int) {
	for i := range batch {
		cand := &batch[i]
		lacksTrace := cand.isSuspect && i >= finished
		exceedsReport := len(cand.verdict.faults) > 0 && c.Found.IsFull()
		if lacksTrace || exceedsReport {
			c.Found.Report.Unchecked++
			continue
		}
		c.reportVerdict(cand)
		if !c.IsAudit() && (cand.kind == virtualAlias || cand.kind == localAlias) {
			c.seedAlias(cand) // The aliases that include this one may have to be examined too.
		}
	}
}

// reserveExactTraces takes up to count traces from the budget of MaxExactTraces, and returns how many it got. An audit gets none.
func (c *Checker) reserveExactTraces(count int) int {
	if c.IsAudit() {
		return 0
	}
	granted := min(count, MaxExactTraces-c.exactTraces)
	c.exactTraces += granted
	return granted
}

// screenBatch sets isSuspect and weight for each candidate. The screen understands only virtual aliases.
func (c *Checker) screenBatch(batch []candidate) {
	c.Batch(func() {
		c.screen.forget() // The previous run may have cached provisional answers.
		for i := range batch {
			cand := &batch[i]
			cand.isSuspect = true
			if cand.kind == virtualAlias && c.Ctx.Err() == nil {
				cand.weight = c.screen.weigh(cand.Key, cand.members)
				cand.isSuspect = cand.weight == suspect
			}
		}
	})
	c.screen.settle() // The last run had real answers, which later batches can reuse.
}

// screenSuspects clears isSuspect for the candidates that the audit screen passes.
func (c *Checker) screenSuspects(batch []candidate) {
	var suspects []*candidate
	for i := range batch {
		if cand := &batch[i]; cand.isSuspect && !cand.isDomain() && !cand.IsCovered {
			suspects = append(suspects, cand)
		}
	}
	// The traces for a restricted caller stop at other domains, which the audit screen does not model.
	if len(suspects) < minAuditScreened || c.Site.IsRestricted() {
		return
	}

	var isSupported bool
	c.Batch(func() { isSupported = c.screen.supportsAuditScreen() })
	if !isSupported {
		return
	}
	c.Batch(func() {
		c.screen.forget() // The previous run may have cached provisional answers.
		second := newAuditScreen(c.screen)
		isSuspect := func(recipient string) bool { return !second.passes(recipient) }
		for _, cand := range suspects {
			cand.isSuspect = c.Ctx.Err() != nil || slices.ContainsFunc(c.addressesOf(cand), isSuspect)
		}
	})
	c.screen.settle()
}

// traceBatch sets the verdicts of the first alwaysTraced candidates, and of all suspect ones. It returns the position at which it had to
// stop, or len(batch). It also stops once it has found maxUnreportedFaults.
func (c *Checker) traceBatch(batch []candidate, alwaysTraced int) int {
	for i := range batch {
		batch[i].verdict = verdict{}
	}
	faults := 0
	for i := range batch {
		cand := &batch[i]
		if !cand.isSuspect && i >= alwaysTraced {
			continue
		}
		if c.MustStop() || faults >= maxUnreportedFaults {
			return i
		}
		result := c.judge(cand)
		if cand.kind == newDomain {
			cand.classes = c.ClassesOf(cand.Key)
		}
		// An interrupted trace may have missed a fault in the old tables, which would then look new.
		if c.Ctx.Err() != nil {
			return i
		}
		cand.verdict = result
		faults += len(result.faults)
	}
	return len(batch)
}
