package probing

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/internal/copytable"
)

const witnessDoubt = "the server has answered a key differently than its other answers implied"

// Entries returns the entries of the copy, in no order.
func (p *Prober) Entries() iter.Seq2[string, string] {
	header := p.header()
	entries := p.storedAnswers()
	return func(yield func(key, value string) bool) {
		for _, part := range []map[string]string{header.Entries(), entries} {
			for key, value := range part {
				if value != "" && !yield(key, value) {
					return
				}
			}
		}
	}
}

// Incomplete returns why the copy answers only the keys that it has asked, or "" if it answers others too.
func (p *Prober) Incomplete() string {
	switch {
	case !p.isFinished:
		return copytable.Unfinished
	case p.knownDoubt() == "" && len(p.verifier.witnesses) > 0:
		return witnessDoubt
	default:
		return p.knownDoubt()
	}
}

// knownDoubt returns the doubt that follows from the query and the rows alone.
func (p *Prober) knownDoubt() string {
	return cmp.Or(p.query.Doubt, p.rowsDoubt, p.probesDoubt)
}

func (p *Prober) header() copytable.Header {
	return copytable.Header{
		Definition: p.query.Definition,
		Delimiters: p.query.Delimiters,
		Wildcards:  p.query.Wildcards,
		Incomplete: p.Incomplete(),
		ControlKey: p.controlKey(),
		Witnesses:  strings.Join(slices.Sorted(maps.Keys(p.verifier.witnesses)), " "),
	}
}

// storedAnswers returns the entries apart from the header.
func (p *Prober) storedAnswers() map[string]string {
	switch {
	case p.entries != nil:
	case p.Incomplete() == "":
		p.entries = p.compress(maps.Values(p.probes))
	default:
		p.entries = p.listAnswers()
	}
	return p.entries
}

// listAnswers returns the entries of an incomplete copy, which are the answers for real keys.
func (p *Prober) listAnswers() map[string]string {
	entries := map[string]string{}
	for key, pr := range p.probes {
		// In a table of passwords, a name that is not a key may be a password.
		if pr.answer.Status != copytable.Unknown && !copytable.HasMarker(key) && !p.query.HasSecretValues {
			entries[key] = pr.answer.Encode()
		}
	}
	return entries
}

// compress returns the entries of a complete copy of some probes. They are the answers that differ from what more general entries imply.
func (p *Prober) compress(probes iter.Seq[*probe]) map[string]string {
	byGenerality := map[int][]*probe{}
	for pr := range probes {
		rank := copytable.Split(pr.key, p.query.Delimiters).Generality()
		byGenerality[rank] = append(byGenerality[rank], pr)
	}

	entries := copytable.NewEntries()
	if p.query.HasKeyInDN {
		copytable.LimitToASCIIDomains(entries)
	}
	partial := p.asComplete(entries)
	for _, rank := range slices.Backward(slices.Sorted(maps.Keys(byGenerality))) {
		for _, pr := range byGenerality[rank] {
			if p.needsEntry(pr, partial) {
				copytable.Store(entries, pr.key, pr.answer)
			}
		}
	}
	return entries
}

// needsEntry reports whether a probe must be added to a copy that has all more general ones.
func (p *Prober) needsEntry(pr *probe, general copytable.Copy) bool {
	if !dict.IsASCII([]byte(pr.key)) {
		// A similar key may be stored later, and would take away an implied answer. But a name that is not a key may be a password.
		return !p.query.HasSecretValues || pr.answer.Status == copytable.Unknown
	}
	implied := general.Probe(pr.key)
	mayBePassword := p.query.HasSecretValues && implied.Status == copytable.Unknown && !copytable.HasMarker(pr.key)
	return implied != pr.answer && !mayBePassword
}

// asComplete returns a copy whose templates apply.
func (p *Prober) asComplete(entries map[string]string) copytable.Copy {
	return copytable.Copy{
		Header: copytable.Header{Delimiters: p.query.Delimiters, Wildcards: p.query.Wildcards},
		Get:    func(key string) string { return entries[key] },
	}
}
