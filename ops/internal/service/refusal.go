package service

// This file words the refusal of a change. A change that is refused returns an error, whereas its dry run succeeds, and has that error in
// Result.Refusal and in its preview. Both must give the same advice, so whoever adds advice does that for both at once, with Explain.

import "postraft/ops/api"

// Explain rewords the outcome of a change: its error, or the refusal that its dry run has found. explain is never called with nil, and
// returns its argument if it has nothing to add.
func Explain(result Result, err error, explain func(error) error) (Result, error) {
	if err != nil {
		return result, explain(err)
	}
	if result.Refusal != nil {
		result.SetRefusal(explain(result.Refusal))
	}
	return result, nil
}

// SetRefusal records why the change of a dry run would be refused. The result must have a preview.
func (r *Result) SetRefusal(refusal error) {
	described := api.ForOperator(refusal)
	r.Refusal = refusal
	r.Review.Preview.Refused = described.Error()
	r.Review.Preview.Refusal = &api.PreviewRefusal{
		Kind:    described.Kind,
		Text:    described.Text,
		Next:    described.Next,
		Summary: described.Summary,
	}
}
