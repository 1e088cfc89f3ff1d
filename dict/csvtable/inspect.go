package csvtable

import (
	"bytes"
	"errors"

	"postraft/dict"
)

// A Sample is the start of a CSV file, for a person who is to choose its columns.
type Sample struct {
	Header []string   // nil if the file has none
	Rows   [][]string // the first rows below it

	// Columns has the numbers of the columns for key, value, note and expires, counted from 1. A number is 0 if the file has no such
	// column, and the first if the options select several. All are 0 if the reader cannot tell.
	Columns [fieldCount]int
}

// Inspect returns the start of a text in UTF-8 as Read would see it. Whatever Read would refuse, it shows as well as it can.
func Inspect(text []byte, opts Options) Sample {
	start := text[:min(len(text), maxSampleSize)]
	var sample Sample
	var divided sheet
	inferred, err := inferLayout(start, opts)
	if err == nil {
		divided = inferred.sheet
	} else {
		divided = guessSheet(start, opts)
	}
	if err == nil && !inferred.dropsData(text) {
		for field, set := range inferred.columns {
			sample.Columns[field] = set.first() + 1
		}
	}

	sample.Header = divided.header.cells
	for _, row := range divided.data {
		sample.Rows = append(sample.Rows, row.cells)
	}
	return sample
}

// dropsData reports whether Read would refuse the layout because of a column with addresses or dates.
func (l *layout) dropsData(text []byte) bool {
	unread := newUnreadTracker(l)
	records := newScanner(bytes.NewReader(text), l.separator)
	for {
		rec, err := records.next()
		if err != nil {
			return false
		}
		if l.skipReason(rec) != "" {
			continue
		}
		err = l.checkRecord(rec, unread)
		if _, needsOption := errors.AsType[*dict.FormatError](err); needsOption {
			return true
		}
	}
}

// guessSheet divides the start of a file whose layout cannot be inferred.
func guessSheet(start []byte, opts Options) sheet {
	separator := opts.Separator
	if separator == 0 {
		// After an error, the rows are shown unsplit.
		separator, _ = detectSeparator(start)
	}
	rows := readSample(start, separator)
	divided, err := divide(rows, opts)
	if err != nil {
		return sheet{data: rows}
	}
	return divided
}
