package client

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/url"

	"postraft/ops/api"
)

// Check returns the problems of the named tables, or of the whole site if there are no names.
func (c *Client) Check(ctx context.Context, tables []string) (api.Review, error) {
	return call[api.Review](ctx, c, request{path: apiPath("check"), query: url.Values{"table": tables}})
}

// makeDryRun turns a change into a dry run.
func makeDryRun(req *request) {
	if req.query == nil {
		req.query = url.Values{}
	}
	req.query.Set("dry_run", "true")
	req.effect = readsOnly
	req.isDryRun = true
}

// decodeReviewed decodes the reply to a change, and passes its review to onReview. A reply that is not a JSON object has an
// empty review.
func decodeReviewed[T any](body io.Reader, reply *T, onReview func(api.Review)) error {
	var document json.RawMessage
	if err := json.NewDecoder(body).Decode(&document); err != nil {
		return err
	}
	var review api.Review
	if bytes.HasPrefix(document, []byte("{")) {
		if err := json.Unmarshal(document, &review); err != nil {
			return err
		}
	}
	onReview(review)
	return json.Unmarshal(document, reply)
}
