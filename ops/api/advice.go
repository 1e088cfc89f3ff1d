package api

// This file adds the advice of the catalog (reasons.go) to an error.

import (
	"cmp"
	"context"
	"slices"
	"strings"
)

// ForOperator classifies a non-nil err and fills in Error.Next, unless it is already set.
func ForOperator(err error) *Error {
	described := *Classify(err)
	described.Text = withoutGoTerms(described.Text)
	if described.Next != "" {
		return &described
	}
	spec := described.Reason.spec()
	advice := ""
	if spec.advice != nil {
		advice = spec.advice(described.Subject)
	}
	described.Next = joinClauses(spec.outcome, advice)
	described.Summary.Hint = cmp.Or(described.Summary.Hint, advice)
	return &described
}

// ConsoleText returns the sentences that the console shows instead of the text of e, or "". They say whether to try again, so they
// fit only an error that has the usual kind of its reason.
func (e *Error) ConsoleText() string {
	spec := e.Reason.spec()
	if e.Kind != spec.kind {
		return ""
	}
	return spec.consoleText
}

// ConsoleAdvice returns the sentences that the console shows after the text of an error, or "".
func (r Reason) ConsoleAdvice() string {
	return r.spec().consoleAdvice
}

// spec returns the row of a reason. The row of ReasonNone is empty.
func (r Reason) spec() reasonSpec {
	i := slices.IndexFunc(reasonSpecs, func(spec reasonSpec) bool { return spec.reason == r })
	if r == ReasonNone || i < 0 {
		return reasonSpec{}
	}
	return reasonSpecs[i]
}

// joinClauses joins two clauses, of which either may be empty.
func joinClauses(first, second string) string {
	if first == "" || second == "" {
		return first + second
	}
	return first + "; " + second
}

// NodeLeftError returns the error for a node that is no longer a member, with the steps to rejoin.
func NodeLeftError(kind Kind) *Error {
	return Errorf(kind, "this node has left its cluster or was removed").
		Because(ReasonNodeLeft).
		Advise("to rejoin, run on a member: postraft invite | ssh HOST postraft init --join - --switch-cluster; " +
			"if init did not set up this node, add --reset to its agent's flags for one start")
}

// withoutGoTerms translates the two errors of package context, whose texts speak of Go instead of the request. Libraries quote them in
// their own errors, so they cannot be replaced where they arise.
func withoutGoTerms(text string) string {
	return strings.NewReplacer(context.DeadlineExceeded.Error(), "timed out", context.Canceled.Error(), "interrupted").Replace(text)
}
