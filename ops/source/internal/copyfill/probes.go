package copyfill

// This file lists the probes. They come from the keys that the rows suggest, and from the answers that the copy already has.
//
// A probe whose proof still matches the rows needs no lookup. Any other is pending, and so is one whose answer may differ because Postfix
// now uses another encoding.

import (
	"strings"

	"postraft/dict"
	"postraft/dict/budget"
	"postraft/dict/fallback/copytable"
)

// bytesPerCopiedProbe is the room that a probe needs in a second list. Growing or sorting a list allocates that in one piece, which would
// exceed the memory budget if the budget learned of it only from the heap.
const bytesPerCopiedProbe = 32

// listProbes enters every probe in u.proofs, and in u.pending or u.renewals if it must be asked.
func (u *update) listProbes(choose keyChooser) error {
	memory := u.job.Memory.Sibling()
	defer memory.Release()

	if !u.haveTypesChanged() {
		u.oldProofs = u.entries.storedSet(copytable.ProofsPrefix)
	}
	choose(u.job, u.rule, u.words, func(key string) { u.addProbeFor(key, memory) })
	u.addStoredProbes(memory)
	return memory.Err()
}

// haveTypesChanged reports whether a column has another type or collation than when the stored answers were given. None of them is valid
// then, because the server may compare the same rows differently. The answers of a copy without stored types count as valid.
func (u *update) haveTypesChanged() bool {
	previous := u.entries.previous.Rule
	return previous != nil && previous.ColumnTypes != 0 && previous.ColumnTypes != u.rule.ColumnTypes
}

// hasEncodingChanged reports whether the stored answers may have been given in another encoding, as after an upgrade of Postfix.
func (u *update) hasEncodingChanged() bool {
	previous := u.entries.previous.Rule
	return previous != nil && previous.Encoding != u.rule.Encoding
}

// dependsOnEncoding reports whether the server may give another answer for a key in another encoding. All encodings agree on ASCII, but
// the bytes of jörg@example.com are other letters in LATIN1 than in UTF-8.
func dependsOnEncoding(query Query, key string, answer copytable.Answer) bool {
	if query.DependsOnEncoding || !dict.IsASCII([]byte(key)) || !dict.IsASCII([]byte(answer.Value)) {
		return true
	}
	// If the encoding lacks a letter of the result, PostgreSQL fails the lookup, and MySQL returns a question mark in its place.
	return answer.Status == copytable.Unknown || strings.Contains(answer.Value, "?")
}

// isRefilling reports whether a finished copy still lacks answers that a change of the encoding or of a column's type has made invalid.
// unasked are the pending probes that the budget has not reached.
func (u *update) isRefilling(unasked []copytable.Probe) bool {
	if u.entries.startsAfresh() || !u.entries.isStoredCopyFinished() || len(unasked) == 0 {
		return false
	}
	return u.hasEncodingChanged() || u.haveTypesChanged() || u.entries.previous.Rule.IsRefilling
}

// addProbeFor lists the probe that has the answer for a key.
func (u *update) addProbeFor(key string, memory *budget.Reservation) {
	if key == "" || len(key) > copytable.MaxKeyLen {
		return
	}
	probe := u.rule.ProbeFor(key, u.words)
	if u.isListed(probe) || u.isUselessTemplate(probe.Key) {
		return
	}
	if err := memory.Reserve(bytesPerCopiedProbe); err != nil {
		return // The reservation keeps the error for listProbes.
	}

	answer := u.entries.answer(probe.Key)
	proof := probe.Proof(answer)
	isInOtherEncoding := u.hasEncodingChanged() && dependsOnEncoding(u.job.Query, probe.Key, copytable.Decode(answer))
	if isInOtherEncoding || !u.oldProofs.Contains(proof) {
		u.proofs[probe.Position()] = noProof
		u.pending = append(u.pending, probe)
		return
	}
	u.proofs[probe.Position()] = proof
	if u.renewalOffset(probe) < u.job.RenewSpan {
		u.renewals = append(u.renewals, probe)
	}
}

// addStoredProbes deals with the stored answers that the rows have not suggested. One that is still a probe stays, because Postfix has
// looked it up at some time. Any other is deleted, such as that for ann@example.com once "ann" is in no row, so that a template covers it.
func (u *update) addStoredProbes(memory *budget.Reservation) {
	for key := range u.entries.storedProbes {
		if u.isListed(copytable.Probe{Key: key}) {
			continue
		}
		if u.mayBePrivate(key) {
			u.entries.set(key, "")
			continue
		}
		isStillProbe := !u.isUselessTemplate(key) && u.rule.ProbeFor(key, u.words).Key == key
		if isStillProbe {
			u.learned++
		} else {
			u.entries.set(key, "")
		}
		u.addProbeFor(key, memory)
	}
}

func (u *update) isListed(probe copytable.Probe) bool {
	_, isListed := u.proofs[probe.Position()]
	return isListed
}

// isUselessTemplate reports whether a probe is a template that no lookup would use, because the rule has a doubt.
func (u *update) isUselessTemplate(probe string) bool {
	return u.hasDoubt() && copytable.HasMarker(probe)
}

// isGeneralTemplate reports whether a probe is a template that depends only on the rows on which all probes depend.
func (u *update) isGeneralTemplate(probe copytable.Probe) bool {
	return copytable.HasMarker(probe.Key) && probe.Stamp == u.rule.CommonRows
}
