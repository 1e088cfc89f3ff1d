package dict

// Some files can be imported only with an option, such as a CSV file whose key column is ambiguous. This file has the error that says so,
// and that proposes the options.

import (
	"fmt"
	"strings"
)

// A FormatError says that a text cannot be read as intended without a further option. It is an ErrBadSource.
//
// Its message has only the cause, because the command, the API and postraft.cf each spell options in their own way.
type FormatError struct {
	Line     int // 0 if the error is about the whole text
	Cause    string
	Remedies []Remedy // alternatives, the most likely first
}

// A Remedy is an option that resolves a FormatError.
type Remedy struct {
	Option  string // such as "columns"
	Value   string
	Purpose string // completes the sentence "Use this option ..."
}

// Error implements error.
func (e *FormatError) Error() string {
	if e.Line == 0 {
		return e.Cause
	}
	return fmt.Sprintf("line %d: %s", e.Line, e.Cause)
}

// Is makes the error an ErrBadSource.
func (e *FormatError) Is(target error) bool {
	return target == ErrBadSource
}

// Advice describes the remedies, or returns "" if there are none. spell returns an option as the user would write it.
func (e *FormatError) Advice(spell func(option, value string) string) string {
	if len(e.Remedies) == 0 {
		return ""
	}
	alternatives := make([]string, len(e.Remedies))
	for i, remedy := range e.Remedies {
		alternatives[i] = spell(remedy.Option, remedy.Value) + " " + remedy.Purpose
	}
	return "use " + strings.Join(alternatives, ", or ")
}
