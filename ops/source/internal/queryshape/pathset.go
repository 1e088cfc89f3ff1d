package queryshape

// When a row changes, a fallback copy must discard the answers that the row may have affected. A path says which those are: it is a column
// that the query compares with the lookup key (see paths.go). This file combines the paths of several conditions:
//
//	user = '%u' AND domain = '%d'    either path is enough, so the one that fewer keys share is used (narrowestOf)
//	mail = '%s' OR alias = '%s'      a key can reach the row in both ways, so both paths are needed (unionOf)
//	mail = '%s' OR active = 1        every key can reach the row, so no path is known

import "strings"

// A pathSet has the paths of a condition: a key can affect a row only through one of them. The zero value means that no path is known,
// so that a row may matter for every key.
type pathSet struct {
	paths   []Path
	breadth breadth // of the broadest path
}

// A breadth ranks paths by the number of keys that can reach one row. The lower it is, the fewer answers a changed row withdraws.
type breadth int

const (
	oneAddress  breadth = iota // the column is compared with the whole key, or with its local part
	oneDomain                  // it is compared with the domain of the key
	throughJoin                // it is compared with another table, all of whose joined rows count as changed
)

func (s pathSet) isKnown() bool {
	return s.paths != nil
}

// narrowestOf returns the paths for conditions that are joined by AND. The paths of any operand would be right, so it takes the first
// of those with the lowest breadth.
func narrowestOf(operands ...pathSet) pathSet {
	var best pathSet
	for _, operand := range operands {
		if operand.isKnown() && (!best.isKnown() || operand.breadth < best.breadth) {
			best = operand
		}
	}
	return best
}

// unionOf returns the paths for conditions that are joined by OR. If the paths of one operand are unknown, so is the result.
func unionOf(operands ...pathSet) pathSet {
	var union pathSet
	for _, operand := range operands {
		if !operand.isKnown() {
			return pathSet{}
		}
		union.paths = append(union.paths, operand.paths...)
		union.breadth = max(union.breadth, operand.breadth)
	}
	return union
}

// breadthOf says whether a text with marks for the key selects the rows of one address, or those of a whole domain.
func breadthOf(marked string) breadth {
	if strings.ContainsAny(marked, wholeKeyMark+localPartMark) {
		return oneAddress
	}
	return oneDomain
}
