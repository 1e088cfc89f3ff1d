package client

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/url"
	"slices"

	"postraft/dict"
	"postraft/ops/api"
)

// Check returns the problems of the named tables, or of the whole site if there are no names.
func (c *Client) Check(ctx context.Context, tables []string) (api.Review, error) {
	return call[api.Review](ctx, c, request{path: apiPath("check"), query: url.Values{"table": tables}})
}

// makeDryRun turns a change into a dry run. It first makes sure that the agent knows the parameter, because an older
// one would ignore it and make the change.
func (c *Client) makeDryRun(ctx context.Context, req *request) error {
	if err := c.requireFeature(ctx, api.FeatureDryRun, "a dry run of this change"); err != nil {
		return err
	}
	if req.query == nil {
		req.query = url.Values{}
	}
	req.query.Set("dry_run", "true")
	req.effect = readsOnly
	req.isDryRun = true
	return nil
}

// requireFeature returns an error unless the agent lists a feature in api.FeaturesHeader. purpose completes "too old for".
func (c *Client) requireFeature(ctx context.Context, feature, purpose string) error {
	header, err := c.fetchHeader(ctx, request{path: apiPath("members")})
	if err != nil {
		return err
	}
	if !slices.Contains(dict.Words(header.Get(api.FeaturesHeader)), feature) {
		return api.Errorf(api.Config, "the agent is too old for %s", purpose).Advise("upgrade and restart it first")
	}
	return nil
}

// requireNotes returns an error if the agent would ignore a note or an expiry.
func (c *Client) requireNotes(ctx context.Context) error {
	return c.requireFeature(ctx, api.FeatureNotes, "notes and temporary entries")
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
