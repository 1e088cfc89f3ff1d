package api

// This file has the reply to an import. Its Reading passes on what the parser has said about the file, as do the replies to a diff and an
// apply.

import (
	"postraft/dict/tablefile"
	"postraft/ops/tables/opresult"
)

// CSVMediaType is the media type of a table as CSV.
const CSVMediaType = "text/csv"

// A Reading says how the file of an import or a diff was read.
type Reading struct {
	Summary  []string `json:"summary,omitempty"`  // for CSV: the columns that were used or not, and the lines that were skipped
	Warnings []string `json:"warnings,omitempty"` // about doubtful lines
}

// ReadingOf returns the messages about a file.
func ReadingOf(file tablefile.File) Reading {
	reading := Reading{Summary: file.Summary}
	for _, problem := range file.Problems {
		reading.Warnings = append(reading.Warnings, problem.String())
	}
	return reading
}

// An ImportReply is the result of importing a file.
type ImportReply struct {
	opresult.ImportResult
	Reading
	Review
}
