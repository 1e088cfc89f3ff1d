package csvtable

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"postraft/dict"
	"postraft/dict/base/plural"
)

// maxListedRanges limits the line numbers that a Skip lists.
const maxListedRanges = 10

// A Report says how a file was read.
type Report struct {
	Columns  string         // describes the columns that were used
	Unread   []string       // describes each of the others
	Skipped  []Skip         // lines that are not entries by their nature
	Warnings []dict.Problem // bad rows that Options.Lenient has skipped, and doubtful rows

	// HasDefaultValue says that neither the file nor the options have a value, so that every value is "OK".
	HasDefaultValue bool

	// TemporaryDigest identifies the rows with an expiry as they are written, so it does not depend on when they are read. Only Load
	// sets it, and only if there are such rows.
	TemporaryDigest []byte
}

// A Skip describes the lines that were skipped for one reason.
type Skip struct {
	Reason string
	Count  int

	ranges   []lineRange // the first ones
	lastLine int
}

type lineRange struct {
	first int
	last  int
}

// skip records a skipped line. Lines must be recorded in ascending order.
func (r *Report) skip(line int, reason string) {
	index := slices.IndexFunc(r.Skipped, func(s Skip) bool { return s.Reason == reason })
	if index < 0 {
		index = len(r.Skipped)
		r.Skipped = append(r.Skipped, Skip{Reason: reason})
	}
	r.Skipped[index].add(line)
}

// add records one more line. It ignores a repetition of the last one, because a row may have several keys.
func (s *Skip) add(line int) {
	if line == s.lastLine {
		return
	}
	s.lastLine = line
	s.Count++

	last := len(s.ranges) - 1
	if last >= 0 && s.ranges[last].last == line-1 {
		s.ranges[last].last = line
	} else if len(s.ranges) < maxListedRanges {
		s.ranges = append(s.ranges, lineRange{first: line, last: line})
	}
}

// String returns a text such as "lines 2, 5-7 (empty)".
func (s Skip) String() string {
	var numbers []string
	listed := 0
	for _, r := range s.ranges {
		number := strconv.Itoa(r.first)
		if r.last > r.first {
			number += "-" + strconv.Itoa(r.last)
		}
		numbers = append(numbers, number)
		listed += r.last - r.first + 1
	}

	text := plural.Form(s.Count, "line ", "lines ") + strings.Join(numbers, ", ")
	if s.Count > listed {
		text += fmt.Sprintf(" and %d more", s.Count-listed)
	}
	return fmt.Sprintf("%s (%s)", text, s.Reason)
}

// Summary returns the sentences that describe Columns, Unread and Skipped.
func (r Report) Summary() []string {
	summary := []string{"read as CSV: " + r.Columns}
	if len(r.Unread) > 0 {
		summary = append(summary, "not read: "+strings.Join(r.Unread, ", "))
	}
	if len(r.Skipped) == 0 {
		return summary
	}
	skipped := make([]string, len(r.Skipped))
	for i, skip := range r.Skipped {
		skipped[i] = skip.String()
	}
	return append(summary, "skipped "+strings.Join(skipped, ", "))
}
