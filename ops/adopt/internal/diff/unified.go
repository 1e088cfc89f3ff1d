package diff

import (
	"fmt"
	"slices"
	"strings"

	"postraft/dict/pattern"
	"postraft/ops/adopt/internal/observe"
)

// contextLines is the number of unchanged lines that a diff shows around each change.
const contextLines = 2

// A File describes the change of main.cf or master.cf.
type File struct {
	Name    string
	Added   int      // the number of new lines
	Removed int      // the number of lines that go
	Unified []string // the lines of a unified diff, which patch(1) accepts unless they hide a password
}

// Files returns the files that some steps change.
func Files(observed *observe.Settings, steps *Steps) []File {
	if steps.Edits == nil {
		return nil
	}
	after := steps.Edits.finalDraft(observed)
	filter := newPasswordFilter(observed)
	files := []File{
		compareFile(observed, "main.cf", observed.MainCF, after.main.Bytes(), filter.hideInMain),
		compareFile(observed, "master.cf", observed.MasterCF, after.master.Bytes(), filter.hideInMaster),
	}
	return slices.DeleteFunc(files, func(file File) bool { return file.Added+file.Removed == 0 })
}

// A diffLine is a line of either version of a file.
type diffLine struct {
	mark      string // "-" if it is only in the old version, "+" if only in the new one, and otherwise " "
	text      string // with its newline, which only the last line of a file can lack
	oldNumber int    // of this line in the old version, or of the next one that is there
	newNumber int    // likewise
}

// compareFile returns the change of a file. It compares the real lines, but shows those that hidePasswords returns for them.
func compareFile(observed *observe.Settings, name string, before, after []byte, hidePasswords func(text string) string) File {
	lines := alignLines(splitLines(string(before)), splitLines(string(after)))
	shownBefore := splitLines(hidePasswords(string(before)))
	shownAfter := splitLines(hidePasswords(string(after)))
	for i, line := range lines {
		if line.mark == "+" {
			lines[i].text = shownAfter[line.newNumber-1]
		} else {
			lines[i].text = shownBefore[line.oldNumber-1]
		}
	}
	file := File{
		Name:    name,
		Added:   countMarks(lines, "+"),
		Removed: countMarks(lines, "-"),
		Unified: []string{"--- " + observed.Path(name), "+++ " + observed.Path(name)},
	}
	for _, hunk := range hunksOf(lines) {
		file.Unified = append(file.Unified, formatHunk(hunk)...)
	}
	return file
}

// formatHunk returns the header and the lines of a hunk, without newlines.
func formatHunk(hunk []diffLine) []string {
	oldRange := formatRange(hunk[0].oldNumber, len(hunk)-countMarks(hunk, "+"))
	newRange := formatRange(hunk[0].newNumber, len(hunk)-countMarks(hunk, "-"))
	formatted := []string{fmt.Sprintf("@@ -%s +%s @@", oldRange, newRange)}
	for _, line := range hunk {
		text, hasNewline := strings.CutSuffix(line.text, "\n")
		formatted = append(formatted, line.mark+text)
		if !hasNewline {
			formatted = append(formatted, `\ No newline at end of file`)
		}
	}
	return formatted
}

// formatRange describes the lines that a hunk has of one version. An empty range is named by the line before it, as in diff(1).
func formatRange(first, length int) string {
	if length == 0 {
		first--
	}
	return fmt.Sprintf("%d,%d", first, length)
}

// splitLines keeps the newlines, so that a line which only gains one counts as changed.
func splitLines(text string) []string {
	return slices.Collect(strings.Lines(text))
}

// alignLines returns the lines of both versions in one sequence.
func alignLines(before, after []string) []diffLine {
	isRemoved := map[int]bool{}
	isAdded := map[int]bool{}
	for _, change := range pattern.DiffLines(before, after) {
		if change.Added {
			isAdded[change.Number] = true
		} else {
			isRemoved[change.Number] = true
		}
	}

	var lines []diffLine
	oldNumber, newNumber := 1, 1
	for oldNumber <= len(before) || newNumber <= len(after) {
		line := diffLine{oldNumber: oldNumber, newNumber: newNumber}
		switch {
		case isRemoved[oldNumber]:
			line.mark, line.text = "-", before[oldNumber-1]
			oldNumber++
		case isAdded[newNumber]:
			line.mark, line.text = "+", after[newNumber-1]
			newNumber++
		default:
			line.mark, line.text = " ", before[oldNumber-1]
			oldNumber++
			newNumber++
		}
		lines = append(lines, line)
	}
	return lines
}

// hunksOf returns the runs of lines that are changed, or near a change.
func hunksOf(lines []diffLine) [][]diffLine {
	var hunks [][]diffLine
	isInHunk := false
	for i, line := range lines {
		nearby := lines[max(i-contextLines, 0):min(i+contextLines+1, len(lines))]
		isShown := countMarks(nearby, " ") < len(nearby)
		if isShown && !isInHunk {
			hunks = append(hunks, nil)
		}
		if isShown {
			hunks[len(hunks)-1] = append(hunks[len(hunks)-1], line)
		}
		isInHunk = isShown
	}
	return hunks
}

func countMarks(lines []diffLine, mark string) int {
	count := 0
	for _, line := range lines {
		if line.mark == mark {
			count++
		}
	}
	return count
}
