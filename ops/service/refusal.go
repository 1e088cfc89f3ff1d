package service

// This file keeps the wording of a refusal the same for a real change and for its dry run. The two report a refusal differently:
//
//   - A real change fails, and returns the refusal as its error.
//   - A dry run succeeds. Result.Refusal holds the error that the real change would return, and the preview holds its text.
//
// To add advice such as "import with --merge" to a refusal, call Explain, which handles both cases.

import "postraft/ops/api"

// Explain takes the result and the error of a change or a dry run, and returns them with addAdvice applied to the refusal, if any.
// addAdvice is never called with nil. It must return its argument if it has nothing to add.
func Explain(result Result, err error, addAdvice func(error) error) (Result, error) {
	if err != nil {
		return result, addAdvice(err)
	}
	if result.Refusal != nil {
		result.SetRefusal(addAdvice(result.Refusal))
	}
	return result, nil
}

// SetRefusal records in the result of a dry run why the real change would be refused. It is the way to keep the error and its two forms
// in the preview consistent. Call it only for a dry run: a real change has no preview, so r.Review.Preview is nil.
func (r *Result) SetRefusal(refusal error) {
	r.Refusal = refusal

	// API clients get the refusal both as one line and in parts. ForOperator adds the default advice if the error has none.
	described := api.ForOperator(refusal)
	r.Review.Preview.Refused = described.Error()
	r.Review.Preview.Refusal = &api.PreviewRefusal{
		Kind:    described.Kind,
		Text:    described.Text,    // what is wrong
		Next:    described.Next,    // what to do next
		Summary: described.Summary, // the short form for a terminal
	}
}
