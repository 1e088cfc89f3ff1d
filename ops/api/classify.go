package api

import (
	"cmp"
	"errors"
	"io/fs"
	"net/http"
	"os"

	"postraft/dict"
	"postraft/ops/tables/opresult"
)

// Classify returns a non-nil err as an *Error. If err is or wraps an *Error, Classify returns that
// one. An error that it does not recognize has the kind Internal.
func Classify(err error) *Error {
	if classified, ok := errors.AsType[*Error](err); ok {
		return classified
	}
	if rules, ok := errors.AsType[*dict.RulesError](err); ok {
		return ReasonLooksLikeRules.Errorf("%v", err).About(Subject{Type: rules.Types})
	}
	for _, spec := range reasonSpecs {
		if spec.sentinel != nil && errors.Is(err, spec.sentinel) {
			return &Error{
				Kind:    spec.kind,
				Text:    err.Error(),
				Summary: cmp.Or(summaryOf(err), spec.summary),
				Reason:  spec.reason,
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
		return ReasonFileFormat.Errorf("%v", err).About(Subject{Format: format})
	}
	return ReasonInvalidText.Errorf("%v", err)
}

// subjectOf returns the fields of the opresult.Refusal that err wraps, if it wraps one.
func subjectOf(err error) Subject {
	refusal, ok := errors.AsType[*opresult.Refusal](err)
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
	_, isAboutPath := errors.AsType[*fs.PathError](err)
	_, isAboutLink := errors.AsType[*os.LinkError](err)
	_, isTooLarge := errors.AsType[*http.MaxBytesError](err)
	return isAboutPath || isAboutLink || isTooLarge
}
