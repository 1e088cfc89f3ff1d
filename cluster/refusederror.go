package cluster

// This file has the error with which the cluster refuses a request of an operator, such as the removal of a running node.

import "postraft/cluster/clustererr"

// A refusedError is an ErrRefused that keeps its cause and its hint apart, so that a command can show them as two sentences.
type refusedError struct {
	cause string // such as "node mx2 is running"
	hint  string // may be empty
}

// Error implements error.
func (e refusedError) Error() string {
	text := clustererr.ErrRefused.Error() + ": " + e.cause
	if e.hint == "" {
		return text
	}
	return text + "; " + e.hint
}

// Unwrap returns ErrRefused.
func (e refusedError) Unwrap() error {
	return clustererr.ErrRefused
}

// Summary returns the cause and the hint.
func (e refusedError) Summary() (cause, hint string) {
	return e.cause, e.hint
}
