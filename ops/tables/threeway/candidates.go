package threeway

// To sort a draft, order.go asks for each line which others must precede it. Comparing every pair would take too long for a large table,
// so this file names the candidates. In a list of 100,000 banned addresses, 10.0.0.1 is compared with 10.0.0.0/8, but not with 10.0.0.2.
//
// Invariant: the candidates of a line include every line that must precede it. Additional ones only cost time.

import (
	"net/netip"
	"slices"
)

// A candidateIndex finds the lines of a draft that may have to precede another.
type candidateIndex struct {
	all []*draftLine

	// These are the candidates for a network.
	overlapping     map[*draftLine][]*draftLine // the other networks that contain it, or that it contains
	nonNetworkRules []*draftLine

	// Only a non-network rule needs these, so they are nil if the draft has none.
	isMoved    map[ruleID]bool // both edits have the rule, but at different places
	newOrMoved []*draftLine    // without comments and blank lines
}

func (r *Rules) newCandidateIndex(lines []*draftLine) *candidateIndex {
	prefixLengths := slices.Concat(r.current.prefixLengths, r.wanted.prefixLengths)
	slices.Sort(prefixLengths)
	index := &candidateIndex{all: lines, overlapping: overlappingNetworks(lines, slices.Compact(prefixLengths))}
	for _, line := range lines {
		if line.isNonNetworkRule() {
			index.nonNetworkRules = append(index.nonNetworkRules, line)
		}
	}
	if len(index.nonNetworkRules) == 0 {
		return index
	}

	index.isMoved = r.wanted.movedSince(r.current)
	for _, line := range lines {
		if line.affectsLookups() && index.isNewOrMoved(line) {
			index.newOrMoved = append(index.newOrMoved, line)
		}
	}
	return index
}

// isNewOrMoved reports whether the two edits disagree about a line: one lacks it, or has it at another place.
func (c *candidateIndex) isNewOrMoved(line *draftLine) bool {
	return line.presence != inBoth || c.isMoved[line.ruleID]
}

// toPrecede returns the candidates to precede a line. It may leave out the lines above the index from, which are sorted already.
func (c *candidateIndex) toPrecede(line *draftLine, from int) []*draftLine {
	switch {
	case !line.affectsLookups():
		return nil
	case line.isNetwork():
		return slices.Concat(c.overlapping[line], c.nonNetworkRules)
	case c.isNewOrMoved(line):
		return c.all[from:]
	default:
		// The lines on which the edits agree keep their order, so none of those below this line can precede it.
		return slices.Concat(c.all[from:line.index], c.newOrMoved)
	}
}

// overlappingNetworks returns, for each network among some lines, the others that contain it or that it contains. prefixLengths are
// those of all the networks, in ascending order.
func overlappingNetworks(lines []*draftLine, prefixLengths []int) map[*draftLine][]*draftLine {
	byNetwork := map[netip.Prefix][]*draftLine{}
	for _, line := range lines {
		if line.isNetwork() {
			byNetwork[line.network] = append(byNetwork[line.network], line)
		}
	}

	overlapping := map[*draftLine][]*draftLine{}
	for _, inner := range lines {
		if !inner.isNetwork() {
			continue
		}
		for _, bits := range prefixLengths {
			if bits > inner.network.Bits() {
				break
			}
			enclosing := netip.PrefixFrom(inner.network.Addr(), bits).Masked()
			for _, outer := range byNetwork[enclosing] {
				if outer != inner {
					overlapping[inner] = append(overlapping[inner], outer)
					overlapping[outer] = append(overlapping[outer], inner)
				}
			}
		}
	}
	return overlapping
}
