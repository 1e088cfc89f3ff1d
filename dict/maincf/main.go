package maincf

import (
	"errors"
	"fmt"
	"strings"

	"postraft/dict"
)

// An Assignment gives a parameter a value: in a logical line of main.cf, or with an option -o in master.cf.
type Assignment struct {
	Name    string
	Value   string // unexpanded, with single blanks between its words
	Service string // the name/type of the service that has the option; empty in main.cf
	File    string
	Line    int // on which the logical line starts

	// These are the positions in the text of the file.
	Words      Words // all of the assignment, including "-o" and braces
	Argument   Span  // what follows "-o"; zero in main.cf
	ValueFrom  int   // the offset after "="
	ValueWords Words
}

func (a Assignment) fault(err error) error {
	if stray, _ := dict.StrayText(a.Value); stray != "" {
		err = fmt.Errorf("%w (the %s is part of the value)", err, stray)
	}
	return &Error{File: a.File, Line: a.Line, Err: fmt.Errorf("%s: %w", a.Name, err)}
}

// A Main is the content of main.cf, or of another file with lines of the form "name = value".
type Main struct {
	Assignments []Assignment // in order; of several for one name, Postfix uses the last
	Faults      []*Error     // the other lines, each of which keeps every Postfix program from starting
	Orphan      int          // the number of a first line that Postfix ignores because it is indented, or 0
}

// ParseMain parses the text of main.cf. file is its name, for errors and assignments.
func ParseMain(file, text string) Main {
	lines, orphan := splitLines(text)
	main := Main{Orphan: orphan}
	for _, line := range lines {
		assignment, ok := parseAssignment(text, line.words)
		if !ok {
			err := errors.New(`expected "name = value"; indent a line that continues the previous one`)
			if lookalike := dict.Lookalike([]byte(line.words.join(text))); lookalike != "" {
				err = fmt.Errorf(`expected "name = value", but the line has a %s, which is not white space for Postfix`, lookalike)
			}
			main.Faults = append(main.Faults, &Error{File: file, Line: line.number, Err: err})
			continue
		}
		assignment.File = file
		assignment.Line = line.number
		main.Assignments = append(main.Assignments, assignment)
	}
	return main
}

// Find returns the assignment that gives a parameter its value.
func (m Main) Find(name string) (assignment Assignment, isSet bool) {
	return findLast(m.Assignments, name)
}

func findLast(assignments []Assignment, name string) (last Assignment, found bool) {
	for _, assignment := range assignments {
		if assignment.Name == name {
			last = assignment
			found = true
		}
	}
	return last, found
}

// parseAssignment splits words at their first "=". It fails unless exactly one word precedes that (split_nameval.c).
func parseAssignment(text string, words Words) (assignment Assignment, ok bool) {
	for _, word := range words {
		index := strings.IndexByte(text[word.From:word.To], '=')
		if index < 0 {
			continue
		}
		equals := word.From + index
		name := words.between(0, equals)
		value := words.between(equals+1, len(text))
		return Assignment{
			Name:       name.join(text),
			Value:      value.join(text),
			Words:      words,
			ValueFrom:  equals + 1,
			ValueWords: value,
		}, len(name) == 1
	}
	return Assignment{}, false
}

// IsYes reports whether the value of a boolean parameter is true. Postfix disregards its case.
func IsYes(value string) bool {
	return strings.EqualFold(value, "yes")
}

// IsNo reports whether the value of a boolean parameter is false. The empty value of a parameter that Postfix lacks is neither.
func IsNo(value string) bool {
	return strings.EqualFold(value, "no")
}
