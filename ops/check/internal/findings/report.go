package findings

import (
	"fmt"
	"slices"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/api"
)

// A Report is the result of a review or an audit.
type Report struct {
	Problems api.Problems

	// Hidden counts further problems, in entries that the caller may not see.
	Hidden int

	// Unchecked counts the entries that were left out, because the context ended or the report was full.
	Unchecked int

	// Undecided counts the aliases that depend on a table which could not be read. Why gives the first reason, unless the
	// caller is restricted.
	Undecided int
	Why       string

	// Sampled counts the addresses that were not traced, because others of their domain stood for them.
	Sampled int

	// Affected lists a few addresses whose mail the change concerns, those with problems first. MoreAffected is true if it
	// concerns others too.
	Affected     []string
	MoreAffected bool

	// Only an audit has these; see api.Review.
	Remarks api.Problems
	Checked api.Coverage
}

// A problemID identifies problems that would tell the reader the same thing.
type problemID struct {
	kind    api.ProblemKind
	table   string
	key     string
	line    int
	message string // only for a problem that is not about an entry
}

func idOf(problem api.Problem) problemID {
	id := problemID{kind: problem.Kind, table: problem.Table, key: problem.Key, line: problem.Line}
	if problem.Key == "" {
		id.message = problem.File + problem.Message
	}
	return id
}

// Merge returns the problems of several lists. One that several have appears once, with the relays of all.
func Merge(lists ...api.Problems) api.Problems {
	var merged api.Problems
	positions := map[problemID]int{}
	for _, problem := range slices.Concat(lists...) {
		position, isKnown := positions[idOf(problem)]
		if isKnown {
			merged[position] = merged[position].OnNodes(problem.NodeNames()...)
			continue
		}
		positions[idOf(problem)] = len(merged)
		merged = append(merged, problem)
	}
	return merged
}

// NotChecked returns the problem that a table was not checked. The empty name stands for the site.
func NotChecked(table, why, hint string) api.Problem {
	return api.Problem{Kind: api.Unchecked, Table: table, Message: "not checked, because " + why, Hint: hint}
}

// IsAboutUnreadableTable reports whether a problem only says that some table cannot be read or listed here. A healthy site can have such
// tables, for example in SQL, so an audit makes remarks of them.
func IsAboutUnreadableTable(problem api.Problem) bool {
	hasUndecidedEntries := problem.Count > 0
	isWholeTable := problem.Table != "" && problem.File == "" // With a file, the text was read and is malformed.
	return problem.Kind == api.Unchecked && (hasUndecidedEntries || isWholeTable)
}

// LeftOut returns the problem that an audit has left out some entries, unless their count is 0.
func LeftOut(count int) api.Problems {
	if count == 0 {
		return nil
	}
	why := fmt.Sprintf("there are too many problems or entries; %d entries are left", count)
	return api.Problems{NotChecked("", why, "correct those above, or name fewer tables")}
}

// MissingTransport returns the cause that the entry with an unknown transport shares with the aliases that lead to it.
func MissingTransport(name string) string {
	return fmt.Sprintf("master.cf lacks the transport %q, so mail stays in the queue", Shorten(name))
}

// LineProblem describes a line that Postfix skips with a warning.
func LineProblem(table, path string, line dict.Problem) api.Problem {
	return api.Problem{
		Kind:    api.InvalidValue,
		Table:   table,
		File:    path,
		Line:    line.Line,
		Message: "Postfix ignores this line: " + line.Text,
		Hint:    "correct or delete it",
	}
}

// SyntaxProblem describes a line of main.cf or master.cf that Postfix cannot parse.
func SyntaxProblem(fault *maincf.Error) api.Problem {
	return api.Problem{Kind: api.InvalidConfig, File: fault.File, Line: fault.Line, Message: fault.Err.Error(), Hint: "correct the file"}
}

// OncePerLine drops the parser's complaint about a line whose key is reported too, with better advice.
func OncePerLine(problems api.Problems) api.Problems {
	type location struct {
		file string
		line int
	}
	hasBadKey := map[location]bool{}
	for _, problem := range problems {
		if problem.Kind == api.IneffectiveKey && problem.File != "" && problem.Key != "" {
			hasBadKey[location{file: problem.File, line: problem.Line}] = true
		}
	}
	return slices.DeleteFunc(problems, func(problem api.Problem) bool {
		return problem.Key == "" && hasBadKey[location{file: problem.File, line: problem.Line}]
	})
}
