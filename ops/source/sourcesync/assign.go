package sourcesync

import (
	"slices"
)

// An assignment says who reads a source, and which definition is in effect. The zero value assigns nobody.
type assignment struct {
	Generation uint64  `json:"generation"`        // grows with each change
	Reader     string  `json:"reader"`            // server id
	Digest     string  `json:"digest,omitempty"`  // empty until a sync has succeeded
	Trouble    trouble `json:"trouble,omitempty"` // why the standbys should try to read

	// Original is the server id of the reader before a failover, of the source's home, or empty. That node gets the source as soon as it
	// can read.
	Original string `json:"original,omitempty"`
}

// A trouble is a lasting reason to look for another reader.
type trouble string

const (
	noTrouble     trouble = ""
	readerFailing trouble = "failing"
	readerDown    trouble = "down"
)

// allows reports whether a node with the given definition may become the reader.
func (a assignment) allows(digest string) bool {
	return a.Digest == "" || a.Digest == digest
}

// reassign returns the assignment that a source should have, given the trouble of its present reader. These are the invariants:
//
//   - A reader is replaced only by a node that has just read the source, or when it no longer defines the source.
//   - The definition in effect changes only when the reader has read with a new one, or when the reader is gone and no node has it.
func (s sharedSource) reassign(current trouble) assignment {
	next := s.assignment
	reader, isAssigned := s.reader()
	if isAssigned {
		next.Trouble = current
		if reader.HasRead {
			next.Digest = reader.Digest
		}
		if _, isDefiner := s.definer(next.Original); !isDefiner {
			next.Original = ""
		}
		if s.home != "" && s.home != next.Reader && next.Digest != "" {
			next.Original = s.home
		}
		if successor, ok := s.successor(next); ok {
			next = next.handOver(successor)
		}
	} else {
		next = s.assignAfresh()
	}

	if next != s.assignment {
		next.Generation = s.assignment.Generation + 1
	}
	return next
}

// findHomes gives each source in a database its home: the node that reads the most tables of that database, among those that can read
// this source. The tables of a database thus gather on one node, wherever they were first assigned.
func findHomes(sources map[string]sharedSource) {
	type nodeDatabase struct{ id, database string }
	counts := map[nodeDatabase]int{}
	for _, shared := range sources {
		if reader, isAssigned := shared.reader(); isAssigned && reader.Database != "" {
			counts[nodeDatabase{id: reader.ID, database: reader.Database}]++
		}
	}
	for table, shared := range sources {
		most := 0
		for _, d := range shared.definers {
			count := counts[nodeDatabase{id: d.ID, database: d.Database}]
			if count > most && d.IsAlive && d.Unusable == nil && shared.assignment.allows(d.Digest) {
				most = count
				shared.home = d.ID
			}
		}
		sources[table] = shared
	}
}

// successor returns the node that should replace the reader of an assignment now.
func (s sharedSource) successor(a assignment) (id string, ok bool) {
	volunteers := slices.DeleteFunc(s.standbys(), func(d definer) bool { return !d.CanTakeOver || !a.allows(d.Digest) })
	switch {
	case slices.ContainsFunc(volunteers, func(d definer) bool { return d.ID == a.Original }):
		return a.Original, true
	case a.Trouble != noTrouble && len(volunteers) > 0:
		return volunteers[0].ID, true
	default:
		return "", false
	}
}

// handOver returns the assignment with another reader.
func (a assignment) handOver(reader string) assignment {
	hasSynchronized := a.Digest != ""
	if reader == a.Original {
		a.Original = ""
	} else if a.Original == "" && hasSynchronized {
		a.Original = a.Reader
	}
	a.Reader = reader
	a.Trouble = noTrouble
	return a
}

// assignAfresh chooses a reader for a source without one. If that node cannot read, it is replaced like any other.
func (s sharedSource) assignAfresh() assignment {
	candidates := slices.DeleteFunc(slices.Clone(s.definers), definer.isPending)
	digest := s.assignment.Digest
	hasDigest := func(d definer) bool { return digest != "" && d.Digest == digest }
	switch {
	case slices.ContainsFunc(candidates, hasDigest):
		candidates = slices.DeleteFunc(candidates, func(d definer) bool { return !hasDigest(d) })
	case len(candidates) == 0, digest != "" && len(candidates) < len(s.definers):
		return s.assignment // A node that has just started may have the definition in effect.
	default:
		digest = ""
	}
	best := slices.MaxFunc(candidates, func(a, b definer) int { return a.suitability() - b.suitability() })
	if home := slices.IndexFunc(candidates, func(d definer) bool { return d.ID == s.home }); home >= 0 {
		best = candidates[home]
	}
	return assignment{Reader: best.ID, Digest: digest}
}

// suitability ranks the candidates. The leader is preferred, because its commits need not be forwarded.
func (d definer) suitability() int {
	switch {
	case d.Unusable != nil:
		return 0
	case !d.IsAlive:
		return 1
	case !d.IsLeader:
		return 2
	default:
		return 3
	}
}
