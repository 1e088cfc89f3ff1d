package console

// This file works out what a person has pasted into the import form: lines as Postfix reads them, or rows of a spreadsheet.

import (
	"errors"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/csvtable"
	"postraft/dict/tablefile"
)

// formatSampleBytes is how much of a text decides its format.
const formatSampleBytes = 64 << 10

// isCSV reports whether a text for a hash table is CSV, or has been copied from a spreadsheet.
func isCSV(text string) bool {
	sample := text[:min(len(text), formatSampleBytes)]
	if len(sample) < len(text) {
		sample = sample[:strings.LastIndexByte(sample, '\n')+1]
	}
	if hasSpreadsheetCells(sample) {
		return true
	}
	_, _, err := dict.LoadSource(strings.NewReader(sample), dict.SourceOptions{Lenient: true})
	wrongFormat, isWrongFormat := errors.AsType[*dict.FormatError](err)
	return isWrongFormat && slices.ContainsFunc(wrongFormat.Remedies, func(remedy dict.Remedy) bool {
		return remedy.Value == string(tablefile.CSV)
	})
}

// hasSpreadsheetCells reports whether the tabs in a text separate cells. Two columns without a header are also valid lines, and
// mean the same as such. Source text uses tabs for alignment too, but then has empty cells after the key.
func hasSpreadsheetCells(text string) bool {
	tabs := 0
	for line := range strings.Lines(text) {
		if strings.TrimSpace(line) == "" {
			continue
		}
		count := strings.Count(line, "\t")
		_, afterKey, _ := strings.Cut(line, "\t")
		if count == 0 || tabs > 0 && count != tabs || strings.HasPrefix(afterKey, "\t") || strings.HasPrefix(line, "#") {
			return false
		}
		tabs = count
	}
	if tabs != 1 {
		return tabs > 1
	}
	return csvtable.Inspect([]byte(text), csvtable.Options{Separator: '\t'}).Header != nil
}

// A joinedLine is a line of source text that Postfix appends to the previous entry, because it starts with white space.
type joinedLine struct {
	number int
	text   string
}

// joinedLines returns the continuation lines that were probably meant as entries of their own. The continuation of a list of
// recipients has a comma next to the line break or after its first word, and is left out.
func joinedLines(text string) []joinedLine {
	var joined []joinedLine
	previous := ""
	number := 0
	for line := range strings.Lines(text) {
		number++
		content := strings.Trim(line, dict.Blanks)
		if content == "" || content[0] == '#' {
			continue
		}
		if dict.IsBlank(line[0]) && previous != "" && !continuesList(previous, content) {
			joined = append(joined, joinedLine{number: number, text: content})
		}
		previous = content
	}
	return joined
}

func continuesList(previous, line string) bool {
	words := strings.FieldsFunc(line, func(r rune) bool { return strings.ContainsRune(dict.Blanks, r) })
	if strings.HasPrefix(line, ",") || strings.HasSuffix(words[0], ",") {
		return true
	}
	// Two words without a comma between them are a key and a value, even after a stray comma.
	return len(words) == 1 && (strings.HasSuffix(previous, ",") || !strings.ContainsAny(previous, dict.Blanks))
}
