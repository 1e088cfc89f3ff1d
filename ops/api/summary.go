package api

// Each layer that an error passes may add to its text, as in "write to table virtual: no leader: try again later". That suits a log. A
// person needs only the cause and the next step, so an Error has these two as fields of their own. They come from the type of the
// error, and never from its text.

import (
	"errors"
	"io/fs"

	"postraft/cluster/clustererr"
	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/tables/opresult"
)

// A Summary has the parts from which a front end builds one sentence and one hint. Neither says whether a change was saved, because
// that follows from the Kind.
type Summary struct {
	// Cause is a clause that can start a sentence or follow "because", such as "the cluster has no leader". If it is empty, Error.Text
	// is the best description.
	Cause string `json:"cause,omitempty"`

	// Hint is the next step. It may be empty.
	Hint string `json:"hint,omitempty"`
}

// A summarizer is an error of a lower package that knows its own Summary.
type summarizer interface {
	error
	Summary() (cause, hint string)
}

// summaryOf returns the Summary of an error of a lower package. It is zero if the error says no more than the row of its reason.
func summaryOf(err error) Summary {
	if errors.Is(err, dict.ErrUnknownOutcome) {
		return Summary{Cause: "the cluster did not confirm it in time"}
	}
	if known, ok := errors.AsType[summarizer](err); ok {
		cause, hint := known.Summary()
		return Summary{Cause: cause, Hint: hint}
	}
	// An error that wraps a PathError says what the file was needed for, which a summary would lose.
	pathErr, isAboutFile := err.(*fs.PathError)
	switch {
	case isAboutFile && errors.Is(err, fs.ErrNotExist):
		return Summary{Cause: "there is no file or directory " + pathErr.Path}
	case isAboutFile && errors.Is(err, fs.ErrPermission):
		return Summary{Cause: "this user may not access " + pathErr.Path}
	case errors.Is(err, clustererr.ErrNoLeader):
		return Summary{Cause: "no leader has answered in time"}
	case errors.Is(err, opresult.ErrContended):
		return Summary{Cause: "others kept changing the same entries", Hint: "try again"}
	case errors.Is(err, fsm.ErrNewerSnapshot):
		return Summary{Cause: "the snapshot is from a newer version of postraft", Hint: "upgrade postraft first"}
	default:
		return Summary{}
	}
}
