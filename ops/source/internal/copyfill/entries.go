package copyfill

// The entries of a fallback copy are its answers, a header that describes its query, and two sets of hashes: the words of the rows, and the
// proofs of the answers. A set is too large for one entry, so it is split into buckets, whose keys share a prefix. Package copytable defines
// their format. This file lets an update read those entries as if its edits had been made, and records only the edits that change something.

import (
	"bytes"

	"postraft/dict/fallback/copytable"
)

// entries is a stored copy together with the edits of one update.
type entries struct {
	// These describe the stored copy, even if the update does not continue it.
	previous copytable.Header
	found    int // the number of its probes that the server had found

	// These are empty if the update starts afresh.
	stored  Stored
	buckets map[string][]string // the keys of the stored buckets, by the prefix of their set

	edits map[string]string // see Result.Edits
}

// openEntries continues a stored copy if that has the same query and proofs. A copy whose values have turned out to be secret must not.
func openEntries(stored Stored, query Query) *entries {
	e := &entries{stored: stored, edits: map[string]string{}, buckets: map[string][]string{}}
	e.previous = copytable.NewFromStrings(e.getStored).Header()
	if e.previous.QueryDigest == "" {
		e.stored = nil
		return e
	}
	for key, value := range stored.All() {
		if copytable.IsProbe(string(key)) && copytable.IsPositive(string(value)) {
			e.found++
		}
		for _, prefix := range []string{copytable.WordsPrefix, copytable.ProofsPrefix} {
			if bytes.HasPrefix(key, []byte(prefix)) {
				e.buckets[prefix] = append(e.buckets[prefix], string(key))
			}
		}
	}

	rule := e.previous.Rule
	if e.previous.QueryDigest != query.Definition || rule == nil || query.HasSecretValues != rule.HasSecretValues {
		e.stored = nil
		clear(e.buckets)
	}
	return e
}

func (e *entries) startsAfresh() bool {
	return e.stored == nil
}

func (e *entries) isStoredCopyFinished() bool {
	return e.previous.QueryDigest != "" && e.previous.Incomplete != copytable.Unfinished
}

func (e *entries) getStored(key string) string {
	if e.stored == nil {
		return ""
	}
	value, _ := e.stored.Get([]byte(key))
	return string(value)
}

// get returns the value of an entry after the edits so far, or "" if there is none.
func (e *entries) get(key string) string {
	if value, isEdited := e.edits[key]; isEdited {
		return value
	}
	return e.getStored(key)
}

// answer returns the encoded answer for a probe, which is "not found" if it has no entry.
func (e *entries) answer(probe string) string {
	if value := e.get(probe); value != "" {
		return value
	}
	return copytable.Answer{Status: copytable.NotFound}.Encode()
}

// set gives an entry a value, or deletes it if that is empty.
func (e *entries) set(key, value string) {
	if value == e.getStored(key) {
		delete(e.edits, key)
	} else {
		e.edits[key] = value
	}
}

// storedProbes yields the key of each stored answer.
func (e *entries) storedProbes(yield func(string) bool) {
	if e.stored == nil {
		return
	}
	for key := range e.stored.All() {
		if probe := string(key); copytable.IsProbe(probe) && !yield(probe) {
			return
		}
	}
}

func (e *entries) storedSet(prefix string) copytable.Set {
	var set copytable.Set
	for _, key := range e.buckets[prefix] {
		set = set.AppendBucket(e.getStored(key))
	}
	return set
}

func (e *entries) replaceSet(prefix string, set copytable.Set) {
	for _, key := range e.buckets[prefix] {
		e.edits[key] = ""
	}
	for key, value := range set.Buckets(prefix) {
		e.set(key, value)
	}
}
