package client

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"strconv"

	"postraft/ops/api"
)

// SaveSnapshot writes a snapshot of all tables to w. After an error, the data is incomplete.
// It is not available with a token.
func (c *Client) SaveSnapshot(ctx context.Context, w io.Writer) error {
	return c.download(ctx, request{path: apiPath("snapshot")}, w)
}

// RestoreSnapshot is RestoreSnapshotReport for callers that need only the names of the restored tables.
func (c *Client) RestoreSnapshot(ctx context.Context, snapshot io.Reader, names []string, force bool) ([]string, error) {
	report, err := c.RestoreSnapshotReport(ctx, snapshot, names, force)
	return report.Tables, err
}

// RestoreSnapshotReport restores the named tables from a snapshot, or all tables if names is empty.
// Naming a table that is synchronized from a source requires force.
func (c *Client) RestoreSnapshotReport(ctx context.Context, snapshot io.Reader, names []string, force bool) (api.RestoreReport, error) {
	return call[api.RestoreReport](ctx, c, request{
		method: http.MethodPut,
		path:   apiPath("snapshot"),
		query:  url.Values{"table": names, "force": {strconv.FormatBool(force)}, "report": {"true"}},
		upload: snapshot,
		effect: changesTables,
	})
}

// DiffSnapshot is PreviewRestore without force.
func (c *Client) DiffSnapshot(ctx context.Context, snapshot io.Reader, names []string) (api.RestoreReport, error) {
	return c.PreviewRestore(ctx, snapshot, names, false)
}

// PreviewRestore reports what RestoreSnapshotReport would change, and whether it would be refused.
func (c *Client) PreviewRestore(ctx context.Context, snapshot io.Reader, names []string, force bool) (api.RestoreReport, error) {
	return call[api.RestoreReport](ctx, c, request{
		method:   http.MethodPost,
		path:     apiPath("snapshot", "diff"),
		query:    url.Values{"table": names, "force": {strconv.FormatBool(force)}},
		isDryRun: true,
		upload:   snapshot,
	})
}
