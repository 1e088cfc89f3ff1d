package copyfill

// A stored copy without Rule.HasOnlyNamedData has an unfiltered sample: it may include private tables and columns that no query names.
// Their values can be in four places of that copy. Its first update removes them, without sending them to the server again:
//
//	place                                                      what the update does
//	Report.Sample, the names with which relays test the copy   It replaces them, as every update does.
//	the answers for keys that a relay has made of those names  It deletes them.
//	the witnesses                                              It keeps only those that the new sample yields too.
//	the answers of a copy with a doubt                         It keeps only those for the names of the site.
//
// The last place exists because a query that is not understood took all its keys from such tables, and not only a sample. Those keys
// cannot be told from the addresses that the site has deleted, so the copy forgets both. All other answers stay valid.

import (
	"slices"
	"strings"

	"postraft/dict/fallback/copytable"
)

// withheldWitness takes the place of a witness that may be private. Deleting that witness would let the copy infer answers again, although
// the server may still contradict them. The placeholder cannot be tested, so it stays until an update discards the stored copy.
const withheldWitness = "{withheld}"

// hasUnfilteredSample reports whether the stored copy may have sampled private tables or columns.
func (e *entries) hasUnfilteredSample() bool {
	return e.previous.Rule != nil && !e.previous.Rule.HasOnlyNamedData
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

// A nameSet is a set of addresses, users and domains.
type nameSet map[string]bool

// newNameSet returns the set of some keys, and of their users and domains.
func newNameSet(keys []string) nameSet {
	names := nameSet{}
	for _, key := range keys {
		for _, part := range partsOf(key) {
			names[part] = true
		}
	}
	return names
}

// A privacyFilter recognizes the keys that may be private in a copy with an unfiltered sample.
type privacyFilter struct {
	sampled  nameSet // the names in the stored sample and witnesses
	public   nameSet // the names in the new sample, and in the rows of the queries
	hadDoubt bool    // the stored copy has a doubt
}

// newPrivacyFilter returns nil if the stored copy has no unfiltered sample.
func newPrivacyFilter(stored *entries, job Job) *privacyFilter {
	if !stored.hasUnfilteredSample() {
		return nil
	}
	storedSample := copytable.NewFromStrings(stored.getStored).Report().Sample
	site := job.Names()
	public := append(site.localParts(), site.domains(), job.Query.Domains, challengeKeys(job.Sample))
	return &privacyFilter{
		sampled:  newNameSet(strings.Fields(storedSample + " " + stored.previous.Witnesses)),
		public:   newNameSet(slices.Concat(public...)),
		hadDoubt: stored.previous.Rule.Doubt != "",
	}
}

// mayBePrivate reports whether a stored key that the rows do not suggest must be removed.
func (u *update) mayBePrivate(key string) bool {
	filter := u.privacy
	if filter == nil {
		return false
	}
	isPublic := func(name string) bool { return name == "" || filter.public[name] }
	for _, part := range partsOf(key) {
		if filter.sampled[part] && !isPublic(part) {
			return true
		}
	}
	if !filter.hadDoubt {
		return false
	}
	// An address that the server finds in a domain of the site is not private, although a pattern may be all that the rows have of it.
	parts := copytable.Split(key, "+")
	if parts.Domain != "" && copytable.IsPositive(u.entries.getStored(key)) {
		return !isPublic(parts.Domain)
	}
	return !isPublic(parts.User) || !isPublic(parts.Domain)
}

// partsOf returns a key, its user without an extension, and its domain.
func partsOf(key string) []string {
	parts := copytable.Split(key, "+")
	return []string{key, parts.User, parts.Domain}
}
