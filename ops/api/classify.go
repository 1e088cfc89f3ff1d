package api

import (
	"context"
	"errors"
	"io/fs"
	"net/http"
	"os"

	"postraft/cluster"
	"postraft/dict"
	"postraft/dict/budget"
	"postraft/fsm"
	"postraft/ops/tables"
)

// errorClasses maps the errors of the lower packages to kinds and reasons. Many of these errors
// wrap a more general one, so the specific ones come first and the first match wins.
var errorClasses = []struct {
	err    error
	kind   Kind
	reason Reason
}{
	{tables.ErrRemovalLimit, BadData, ReasonRemovalLimit},
	{tables.ErrEmptyAlias, BadData, ReasonEmptyAlias},
	{tables.ErrEmptyEntries, BadData, ReasonEmptyEntries},
	{tables.ErrNothing, BadData, ReasonEmptyText},
	{tables.ErrUpgradeNeeded, Refused, ReasonUpgradeNeeded},
	{tables.ErrUndoCreate, Refused, ReasonUndoCreate},
	{tables.ErrUndoRename, Refused, ReasonUndoRename},
	{tables.ErrUndoRestore, Refused, ReasonUndoRestore},
	{tables.ErrNewestEvicted, NotFound, ReasonNewestEvicted},
	{tables.ErrResultEvicted, NotFound, ReasonResultEvicted},
	{tables.ErrOtherDomain, Denied, ReasonNone},
	{tables.ErrChanged, Changed, ReasonModified},
	{tables.ErrForgotten, NotFound, ReasonHistoryTooShort},
	{tables.ErrNoChange, NotFound, ReasonNoSuchChange},

	{cluster.ErrNoMember, NotFound, ReasonUnknownMember},
	{cluster.ErrRefused, Refused, ReasonNone},

	{fsm.ErrTooMuch, BadData, ReasonRemovalLimit},
	{fsm.ErrExists, Exists, ReasonNone},
	{fsm.ErrBadSnapshot, BadData, ReasonBadSnapshot},

	{dict.ErrUnknownOutcome, UnknownOutcome, ReasonNone},
	{dict.ErrNoTable, NoTable, ReasonUnknownTable},
	{budget.ErrExhausted, Full, ReasonMemoryBudget},
	{dict.ErrFull, Full, ReasonNone},
	{dict.ErrRetry, Retry, ReasonUnavailable},
	{dict.ErrReadOnly, Config, ReasonPatternTable},
	{dict.ErrConfig, Config, ReasonNone},
	{dict.ErrBadSource, BadData, ReasonNone},

	{context.DeadlineExceeded, Retry, ReasonUnavailable},
	{context.Canceled, Retry, ReasonUnavailable},
	{fs.ErrPermission, Denied, ReasonFilePermission},
}

// Classify returns a non-nil err as an *Error. If err is or wraps an *Error, Classify returns that
// one. An error that it does not recognize has the kind Internal.
func Classify(err error) *Error {
	if classified, ok := errors.AsType[*Error](err); ok {
		return classified
	}
	if rules, ok := errors.AsType[*dict.RulesError](err); ok {
		return Errorf(BadData, "%v", err).Because(ReasonLooksLikeRules).About(Subject{Type: rules.Types})
	}
	for _, class := range errorClasses {
		if errors.Is(err, class.err) {
			return &Error{
				Kind:    class.kind,
				Text:    err.Error(),
				Summary: summaryOf(err),
				Reason:  class.reason,
				Subject: subjectOf(err),
			}
		}
	}
	if isInputError(err) {
		return &Error{Kind: BadData, Text: err.Error(), Summary: summaryOf(err)}
	}
	return Errorf(Internal, "%v", err)
}

// HasKind reports whether err is not nil and classifies as the given kind.
func HasKind(err error, kind Kind) bool {
	return err != nil && Classify(err).Kind == kind
}

// InvalidText classifies an error from parsing a source text. Its kind is always BadData, even if
// the text uses a feature that is merely unsupported.
func InvalidText(err error) *Error {
	if _, ok := errors.AsType[*dict.RulesError](err); ok {
		return Classify(err)
	}
	if format, ok := errors.AsType[*dict.FormatError](err); ok && len(format.Remedies) > 0 {
		return Errorf(BadData, "%v", err).Because(ReasonFileFormat).About(Subject{Format: format})
	}
	return Errorf(BadData, "%v", err).Because(ReasonInvalidText)
}

// subjectOf returns the fields of the tables.Refusal that err wraps, if it wraps one.
func subjectOf(err error) Subject {
	refusal, ok := errors.AsType[*tables.Refusal](err)
	if !ok {
		return Subject{}
	}
	return Subject{
		Table:   refusal.Table,
		Type:    refusal.Type,
		Index:   refusal.Index,
		Percent: refusal.Percent,
		Removed: refusal.Removed,
		IsEmpty: refusal.IsEmpty,
	}
}

// isInputError reports whether err is about a file or an upload that the caller has supplied.
func isInputError(err error) bool {
	var pathErr *fs.PathError
	var linkErr *os.LinkError
	var sizeErr *http.MaxBytesError
	return errors.As(err, &pathErr) || errors.As(err, &linkErr) || errors.As(err, &sizeErr)
}
