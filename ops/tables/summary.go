package tables

// The common errors of this package have a summary for a person. It consists of a cause, which is a clause such as `there is no
// table "virtual"`, and a hint. A command shows these on a terminal, whereas a log gets the whole text of the error.

import (
	"errors"
	"fmt"

	"postraft/cluster/clustererr"
	"postraft/dict"
)

// A summarizedError adds a summary to an error, whose own text stays as it is.
type summarizedError struct {
	error
	cause string
	hint  string // empty if the usual advice for the error applies
}

// Unwrap returns the original error.
func (e summarizedError) Unwrap() error {
	return e.error
}

// Summary returns the cause and the hint.
func (e summarizedError) Summary() (cause, hint string) {
	return e.cause, e.hint
}

// A summarizer is an error of this package or of package cluster that has a summary.
type summarizer interface {
	error
	Summary() (cause, hint string)
}

// withKeepModifiedHint returns an error whose text and summary both advise --keep-modified, before any hint that it has already.
func withKeepModifiedHint(err error) error {
	const hint = "to keep the later changes and undo the rest, add --keep-modified"
	hinted := summarizedError{error: fmt.Errorf("%w; %s", err, hint), cause: err.Error(), hint: hint}
	if summarized, ok := errors.AsType[summarizer](err); ok {
		var earlierHint string
		hinted.cause, earlierHint = summarized.Summary()
		if earlierHint != "" {
			hinted.hint += "; " + earlierHint
		}
	}
	return hinted
}

// refusedError returns a clustererr.ErrRefused with a cause, and a hint that may be empty.
func refusedError(cause, hint string) error {
	text := cause
	if hint != "" {
		text += "; " + hint
	}
	return summarizedError{error: fmt.Errorf("%w: %s", clustererr.ErrRefused, text), cause: cause, hint: hint}
}

// An invalidError is a dict.ErrBadSource whose text needs no summary, because it says only what is wrong.
type invalidError string

func invalidf(format string, args ...any) error {
	return invalidError(fmt.Sprintf(format, args...))
}

// Error implements error.
func (e invalidError) Error() string {
	return string(e)
}

// Unwrap returns dict.ErrBadSource.
func (e invalidError) Unwrap() error {
	return dict.ErrBadSource
}
