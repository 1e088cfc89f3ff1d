package cachebuffer

// This file discards what verify(8) has learned from outdated tables.
//
// A relay is stale while the changes of the cluster may not reach it, as in a network partition. Its probes then pass through old aliases,
// so a new alias is rejected, and a deleted one is found valid. The rejection would last for three hours. The wrong "valid" would last for
// a month, and on all relays. So each entry remembers the freshness of the relay at the start of its probe, and is outdated:
//
//   - if it is local, such as a rejection, as soon as the relay has caught up;
//   - if it is a "valid" that has not been sent yet, as soon as the relay learns that a table has changed meanwhile.
//
// An outdated entry is neither read nor sent, so verify(8) probes the address again.

// A freshness is one result of Tables.Freshness.
type freshness struct {
	catchUps      uint64
	isStale       bool
	tablesVersion uint64
}

func (b *Buffer) currentFreshness() freshness {
	catchUps, isStale, tablesVersion := b.tables.Freshness()
	return freshness{catchUps: catchUps, isStale: isStale, tablesVersion: tablesVersion}
}

// setFreshness dates a new entry, which replaces an earlier one or nil. A result dates from the start of its probe, because the relay may
// have caught up while the probe was under way. If verify(8) has started several probes, the result may be that of the first.
func (e *entry) setFreshness(earlier *entry, now freshness) {
	e.firstProbe = now
	if earlier != nil && earlier.verification.isProbing {
		e.firstProbe = earlier.firstProbe
	}
	if e.verification.isProbing {
		e.freshness = now
	} else {
		e.freshness = e.firstProbe
	}
}

// isOutdated applies the rules at the top of this file.
func (e *entry) isOutdated(now freshness) bool {
	hasCaughtUp := now.catchUps > e.freshness.catchUps
	switch {
	case e.verification.isLocal():
		return hasCaughtUp
	case e.verification.status == statusValid:
		// A relay can send a batch shortly before it knows that it has caught up.
		wasStale := hasCaughtUp || now.isStale
		return wasStale && now.tablesVersion != e.freshness.tablesVersion
	default:
		return false // Neither a deletion nor a result of postscreen(8) depends on the aliases.
	}
}
