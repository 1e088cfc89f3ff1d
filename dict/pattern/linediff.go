package pattern

import (
	"slices"
	"strings"
)

// maxMatrixLines limits the memory of an exact comparison, which is quadratic in the number of lines.
const maxMatrixLines = 2000

// A LineChange is a line that only one of two texts has.
type LineChange struct {
	Added  bool
	Number int // in the text that has the line, counting from 1
	Text   string
}

// DiffLines returns changes that turn one text into the other, in the order of the texts. It is a shortest list unless the texts
// differ over thousands of lines. Such texts are first cut at lines that occur once in each, as in a patience diff.
func DiffLines(oldLines, newLines []string) []LineChange {
	return appendDiff(nil, section{lines: oldLines}, section{lines: newLines})
}

// A section is a range of the lines of a text.
type section struct {
	lines  []string
	offset int // the number of lines before it
}

func (s section) slice(from, to int) section {
	return section{lines: s.lines[from:to], offset: s.offset + from}
}

func appendDiff(changes []LineChange, before, after section) []LineChange {
	oldLines, newLines, skipped := trimCommonLines(before.lines, after.lines)
	before = section{lines: oldLines, offset: before.offset + skipped}
	after = section{lines: newLines, offset: after.offset + skipped}
	if len(oldLines) <= maxMatrixLines && len(newLines) <= maxMatrixLines {
		return appendUnmatched(changes, before, after, longestCommonLines(oldLines, newLines))
	}

	anchors := uniqueCommonLines(oldLines, newLines)
	if len(anchors) == 0 {
		return appendUnmatched(changes, before, after, nil)
	}
	var from linePair
	for _, anchor := range append(anchors, linePair{before: len(oldLines), after: len(newLines)}) {
		if anchor != from {
			changes = appendDiff(changes, before.slice(from.before, anchor.before), after.slice(from.after, anchor.after))
		}
		from = linePair{before: anchor.before + 1, after: anchor.after + 1}
	}
	return changes
}

// A linePair has the positions of equal lines in two sections.
type linePair struct {
	before int
	after  int
}

// appendUnmatched appends a change for each line that is in none of the pairs.
func appendUnmatched(changes []LineChange, before, after section, pairs []linePair) []LineChange {
	var from linePair
	for _, pair := range append(pairs, linePair{before: len(before.lines), after: len(after.lines)}) {
		for i := from.before; i < pair.before; i++ {
			changes = append(changes, LineChange{Number: before.offset + i + 1, Text: before.lines[i]})
		}
		for i := from.after; i < pair.after; i++ {
			changes = append(changes, LineChange{Added: true, Number: after.offset + i + 1, Text: after.lines[i]})
		}
		from = linePair{before: pair.before + 1, after: pair.after + 1}
	}
	return changes
}

// longestCommonLines returns a longest common subsequence of two texts.
func longestCommonLines(oldLines, newLines []string) []linePair {
	lengths := commonSubsequenceLengths(oldLines, newLines)
	var pairs []linePair
	for i, j := 0, 0; i < len(oldLines) && j < len(newLines); {
		switch {
		case oldLines[i] == newLines[j]:
			pairs = append(pairs, linePair{before: i, after: j})
			i++
			j++
		case lengths[i+1][j] >= lengths[i][j+1]:
			i++
		default:
			j++
		}
	}
	return pairs
}

// uniqueCommonLines returns as many as possible of the lines that occur once in each text and have the same order in both.
func uniqueCommonLines(oldLines, newLines []string) []linePair {
	type occurrence struct {
		inOld, inNew int32 // how often the line occurs
		position     int   // in newLines
	}
	occurrences := make(map[string]occurrence, len(newLines))
	for i, line := range newLines {
		occurrences[line] = occurrence{inNew: occurrences[line].inNew + 1, position: i}
	}
	for _, line := range oldLines {
		if found, ok := occurrences[line]; ok {
			found.inOld++
			occurrences[line] = found
		}
	}
	var pairs []linePair
	for i, line := range oldLines {
		if found := occurrences[line]; found.inOld == 1 && found.inNew == 1 {
			pairs = append(pairs, linePair{before: i, after: found.position})
		}
	}
	return longestAscending(pairs)
}

// longestAscending returns a longest subsequence of the pairs in which the field after ascends.
func longestAscending(pairs []linePair) []linePair {
	var tails []int // tails[n] is the index of the smallest pair that ends an ascending subsequence of n+1 pairs
	predecessors := make([]int, len(pairs))
	for i, pair := range pairs {
		n, _ := slices.BinarySearchFunc(tails, pair.after, func(tail, after int) int { return pairs[tail].after - after })
		if n > 0 {
			predecessors[i] = tails[n-1]
		}
		if n == len(tails) {
			tails = append(tails, i)
		}
		tails[n] = i
	}
	if len(tails) == 0 {
		return nil
	}
	ascending := make([]linePair, len(tails))
	i := tails[len(tails)-1]
	for n := range slices.Backward(ascending) {
		ascending[n] = pairs[i]
		i = predecessors[i]
	}
	return ascending
}

// splitLines returns the lines of a text, each with its newline.
func splitLines(text []byte) []string {
	return slices.Collect(strings.Lines(string(text)))
}

// trimCommonLines removes the lines that both texts start and end with. skipped is the number of
// lines removed from the start.
func trimCommonLines(a, b []string) (restOfA, restOfB []string, skipped int) {
	for len(a) > 0 && len(b) > 0 && a[0] == b[0] {
		a = a[1:]
		b = b[1:]
		skipped++
	}
	for len(a) > 0 && len(b) > 0 && a[len(a)-1] == b[len(b)-1] {
		a = a[:len(a)-1]
		b = b[:len(b)-1]
	}
	return a, b, skipped
}

// commonSubsequenceLengths returns a matrix whose element [i][j] is the length of the longest
// common subsequence of a[i:] and b[j:].
func commonSubsequenceLengths(a, b []string) [][]int {
	lengths := make([][]int, len(a)+1)
	for i := range lengths {
		lengths[i] = make([]int, len(b)+1)
	}
	for i := range slices.Backward(a) {
		for j := range slices.Backward(b) {
			if a[i] == b[j] {
				lengths[i][j] = lengths[i+1][j+1] + 1
			} else {
				lengths[i][j] = max(lengths[i+1][j], lengths[i][j+1])
			}
		}
	}
	return lengths
}
