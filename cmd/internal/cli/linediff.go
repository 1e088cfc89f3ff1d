package cli

import "slices"

// maxDiffLines limits the memory of diffLines, which is quadratic in the number of lines.
const maxDiffLines = 2000

// A lineChange is a line that only one of two texts has.
type lineChange struct {
	added  bool
	number int // in the text that has the line, counting from 1
	text   string
}

// diffLines returns a shortest list of changes that turns one text into the other. If more than
// maxDiffLines lie between the first and the last difference, it reports all of those as changed.
func diffLines(oldLines, newLines []string) []lineChange {
	oldLines, newLines, skipped := trimCommonLines(oldLines, newLines)
	var changes []lineChange
	remove := func(i int) {
		changes = append(changes, lineChange{number: skipped + i + 1, text: oldLines[i]})
	}
	add := func(j int) {
		changes = append(changes, lineChange{added: true, number: skipped + j + 1, text: newLines[j]})
	}

	i, j := 0, 0
	if len(oldLines) <= maxDiffLines && len(newLines) <= maxDiffLines {
		lengths := commonSubsequenceLengths(oldLines, newLines)
		for i < len(oldLines) && j < len(newLines) {
			switch {
			case oldLines[i] == newLines[j]:
				i++
				j++
			case lengths[i+1][j] >= lengths[i][j+1]:
				remove(i)
				i++
			default:
				add(j)
				j++
			}
		}
	}
	for ; i < len(oldLines); i++ {
		remove(i)
	}
	for ; j < len(newLines); j++ {
		add(j)
	}
	return changes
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
