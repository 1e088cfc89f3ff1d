package copyfill

// A stored copy without column types has an unfiltered sample: one of all columns, including private ones that no query names. Their
// values can be in three places of that copy. Its first update removes them, without sending them to the server again:
//
//	place                                                      what the update does
//	Report.Sample, the names with which relays test the copy   It replaces them, as every update does.
//	the answers for keys that a relay has made of those names  It deletes them.
//	the witnesses                                              It keeps only those that the new sample yields too.
//
// All other answers stay valid.

import (
	"slices"
	"strings"

	"postraft/dict/fallback/copytable"
)

// withheldWitness takes the place of a witness that may be private. Deleting that witness would let the copy infer answers again, although
// the server may still contradict them. The placeholder cannot be tested, so it stays until an update discards the stored copy.
const withheldWitness = "{withheld}"

// hasUnfilteredSample reports whether the stored copy may have sampled private columns. A copy with a filtered sample has a hash in
// Rule.ColumnTypes, even if no types are known.
func (e *entries) hasUnfilteredSample() bool {
	return e.previous.Rule != nil && e.previous.Rule.ColumnTypes == 0
}

// publicWitnesses returns the witnesses of the stored copy, with withheldWitness for each that may be private.
func publicWitnesses(stored *entries, sample []SampleTable) []string {
	witnesses := strings.Fields(stored.previous.Witnesses)
	if stored.hasUnfilteredSample() && len(witnesses) > 0 {
		public := challengeKeys(sample)
		for i, witness := range witnesses {
			if !slices.Contains(public, witness) {
				witnesses[i] = withheldWitness
			}
		}
	}
	if stored.startsAfresh() {
		return slices.DeleteFunc(witnesses, func(witness string) bool { return witness == withheldWitness })
	}
	return witnesses
}

// privateNames is a set of addresses, users and domains that may come from a column which no query names.
type privateNames map[string]bool

// findPrivateNames returns the names that may be private in an unfiltered sample. It starts with all names in the stored sample and
// witnesses, and removes those that are known to be public, because the new sample or the rows of a query have them too.
func findPrivateNames(stored *entries, job Job) privateNames {
	if !stored.hasUnfilteredSample() {
		return nil
	}
	private := privateNames{}
	for _, name := range strings.Fields(copytable.NewFromStrings(stored.getStored).Report().Sample + " " + stored.previous.Witnesses) {
		for _, part := range partsOf(name) {
			private[part] = true
		}
	}
	if len(private) == 0 {
		return nil
	}

	site := job.Names()
	public := append(site.localParts(), site.domains(), job.Query.Domains, challengeKeys(job.Sample))
	for _, name := range slices.Concat(public...) {
		for _, part := range partsOf(name) {
			delete(private, part)
		}
	}
	return private
}

// occurIn reports whether a key is one of the names, or has one as its user or its domain.
func (p privateNames) occurIn(key string) bool {
	return slices.ContainsFunc(partsOf(key), func(part string) bool { return part != "" && p[part] })
}

// partsOf returns a key, its user without an extension, and its domain.
func partsOf(key string) []string {
	parts := copytable.Split(key, "+")
	return []string{key, parts.User, parts.Domain}
}
