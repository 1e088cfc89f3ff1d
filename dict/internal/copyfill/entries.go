package copyfill

import (
	"bytes"

	"postraft/dict/internal/copytable"
)

// entries is a stored copy together with the edits of one update.
type entries struct {
	stored Stored // nil if the copy starts afresh
	header copytable.Header
	edits  map[string]string // see Result.Edits

	found   int                 // the number of stored probes that the server had found
	buckets map[string][]string // the keys of the stored buckets, by the prefix of their set
}

// openEntries continues a stored copy if that has the same query and proofs. A copy whose values have turned out to be secret must not.
func openEntries(stored Stored, query Query) *entries {
	e := &entries{stored: stored, edits: map[string]string{}, buckets: map[string][]string{}}
	e.header = copytable.Open(e.getStored).Header
	if e.header.Definition == "" {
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

	rule := e.header.Rule
	if e.header.Definition != query.Definition || rule == nil || query.HasSecretValues != rule.HasSecretValues {
		e.stored = nil
		clear(e.buckets)
	}
	return e
}

func (e *entries) wasFinished() bool {
	return e.stored != nil && e.header.Incomplete != copytable.Unfinished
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

// summarize describes what the edits of the answers mean. asked and unasked are the probes that had no proof.
func (e *entries) summarize(rule *copytable.Rule, words copytable.Set, asked, unasked []copytable.Probe) Result {
	result := Result{StartsAfresh: e.stored == nil, Pending: len(unasked), Found: e.found}
	for key, value := range e.edits {
		wasPositive := copytable.IsPositive(e.getStored(key))
		switch {
		case wasPositive && copytable.IsPositive(value):
			result.Changed = append(result.Changed, key)
		case copytable.IsPositive(value):
			result.Added = append(result.Added, key)
		case wasPositive && !e.isReplaced(key, rule, words):
			result.Removed = append(result.Removed, key)
		}
	}
	if e.stored == nil {
		result.ReplacesFinishedCopy = e.header.Definition != "" && e.header.Incomplete != copytable.Unfinished

		// Another query may well find fewer keys. But finding none suggests an empty database, unless secrets must be dropped anyway.
		if len(result.Added)+len(unasked) == 0 && !rule.HasSecretValues {
			result.Lost = e.found
		}
		return result
	}
	result.Lost = len(result.Removed) + e.expectedLoss(asked, unasked)
	return result
}

// isReplaced reports whether a deleted entry has only become needless, because a doubt has begun or ended.
func (e *entries) isReplaced(key string, rule *copytable.Rule, words copytable.Set) bool {
	if rule.Doubt != "" {
		return copytable.HasMarker(key)
	}
	implied := copytable.Decode(e.answer(rule.ProbeFor(key, words).Key))
	implied.Value = copytable.Split(key, rule.Delimiters).Fill(implied.Value)
	return implied.Agrees(copytable.Decode(e.getStored(key)))
}

// expectedLoss estimates how many of the unasked probes are no longer found, from the share of such probes among those that were asked.
func (e *entries) expectedLoss(asked, unasked []copytable.Probe) int {
	var sample, lost, remaining int
	for _, probe := range asked {
		if !copytable.IsPositive(e.getStored(probe.Key)) {
			continue
		}
		sample++
		if !copytable.IsPositive(e.get(probe.Key)) {
			lost++
		}
	}
	for _, probe := range unasked {
		if copytable.IsPositive(e.getStored(probe.Key)) {
			remaining++
		}
	}
	return remaining * lost / max(sample, 1)
}
