package client

import (
	"context"
	"encoding/json"
	"io"
	"iter"
	"net/http"
	"net/url"
	"strconv"
	"sync"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/tables"
)

// Import replaces the content of a table with entries, whose keys must be in strictly ascending
// order. If opts has a Digest, the entries are sent only if the table does not have it yet.
//
// It does not fold the keys, and Postfix never finds a key with capital letters. For a hash table,
// apply [dict.Fold] to each key before you sort them.
func (c *Client) Import(ctx context.Context, table string, opts tables.ImportOptions,
	entries iter.Seq2[[]byte, []byte]) (tables.ImportResult, error) {
	upload, stop := encodeEntries(opts.Annotations, entries)
	defer stop()
	req := request{
		method:    http.MethodPut,
		path:      apiPath("tables", table),
		query:     importQuery(opts),
		upload:    upload,
		mediaType: api.EntriesMediaType,
		ifMatch:   opts.IfDigest,
		isDryRun:  opts.DryRun,
	}
	if !opts.DryRun {
		req.effect = changesTables
	}
	return call[tables.ImportResult](ctx, c, req)
}

// Diff calls emit for each change that an import of the entries would make, in key order. Like
// [Client.Import], it does not fold the keys.
func (c *Client) Diff(ctx context.Context, table string, entries iter.Seq2[[]byte, []byte], emit func(fsm.Change) error) error {
	upload, stop := encodeEntries(nil, entries)
	defer stop()
	req := request{
		method:    http.MethodPost,
		path:      apiPath("tables", table, "diff"),
		upload:    upload,
		mediaType: api.EntriesMediaType,
	}
	return c.stream(ctx, req, func(body io.Reader) error {
		return fsm.ReadChanges(body, emit)
	})
}

// DiffAnnotated returns the changes that an import of the entries and of at least one annotation would make, in key order.
// Like [Client.Import], it does not fold the keys.
func (c *Client) DiffAnnotated(ctx context.Context, table string, entries iter.Seq2[[]byte, []byte],
	annotations []dict.Annotation) ([]api.EntryChange, error) {
	upload, stop := encodeEntries(annotations, entries)
	defer stop()
	reply, err := call[api.DiffReply](ctx, c, request{
		method:    http.MethodPost,
		path:      apiPath("tables", table, "diff"),
		query:     url.Values{"annotated": {"true"}},
		upload:    upload,
		mediaType: api.EntriesMediaType,
	})
	return reply.Changes, err
}

// encodeEntries returns an upload that is encoded while it is read: the annotations, if there are any, and
// the entries. The caller must call stop, which ends the encoding goroutine and waits for it.
func encodeEntries(annotations []dict.Annotation, entries iter.Seq2[[]byte, []byte]) (stream io.Reader, stop func()) {
	reader, writer := io.Pipe()
	var encoder sync.WaitGroup
	encoder.Go(func() {
		// Writing fails only if the request has ended, and the request reports why.
		if len(annotations) > 0 && api.WriteAnnotations(writer, annotations) != nil {
			return
		}
		writer.CloseWithError(fsm.WriteChanges(writer, fsm.Additions(entries)))
	})
	return reader, func() {
		reader.Close()
		encoder.Wait()
	}
}

func importQuery(opts tables.ImportOptions) url.Values {
	query := url.Values{
		"type":         {opts.Type},
		"digest":       {opts.Digest},
		"way":          {strconv.Itoa(int(opts.Way))},
		"merge":        {strconv.FormatBool(opts.Merge)},
		"dry_run":      {strconv.FormatBool(opts.DryRun)},
		"force":        {strconv.FormatBool(opts.Force)},
		"may_be_empty": {strconv.FormatBool(opts.MayBeEmpty)},
		"no_utf8":      {strconv.FormatBool(opts.NoUTF8)},
		"utf8":         {strconv.FormatBool(opts.UTF8)},
	}
	if len(opts.Annotations) > 0 {
		query.Set("annotated", "true")
	}
	return query
}

// SourceStates returns the state of all tables that are synchronized from a source.
func (c *Client) SourceStates(ctx context.Context) ([]api.SourceState, error) {
	return call[[]api.SourceState](ctx, c, request{path: apiPath("sources")})
}

// ForgetSource ends a source that no node defines any more. The table keeps its entries.
func (c *Client) ForgetSource(ctx context.Context, table string) error {
	return c.exec(ctx, request{
		method: http.MethodDelete,
		path:   apiPath("sources", table),
		effect: changesCluster,
	})
}

// SyncSource synchronizes a table from its source now. It periodically calls progress with the
// number of rows read so far.
func (c *Client) SyncSource(ctx context.Context, table string, opts tables.ImportOptions,
	progress func(rows int64)) (tables.ImportResult, error) {
	opts.DryRun = opts.DryRun || c.DryRun
	req := request{
		method:    http.MethodPost,
		path:      apiPath("sources", table),
		query:     importQuery(opts),
		effect:    changesTables,
		noTimeout: true,
	}
	var result tables.ImportResult
	err := c.stream(ctx, req, func(body io.Reader) error {
		var err error
		result, err = c.readSyncLines(body, progress)
		return err
	})
	return result, err
}

// readSyncLines reads the reply to a sync request up to its last line.
func (c *Client) readSyncLines(body io.Reader, progress func(rows int64)) (tables.ImportResult, error) {
	decoder := json.NewDecoder(body)
	for {
		var line api.SyncLine
		if err := decoder.Decode(&line); err != nil {
			return tables.ImportResult{}, api.Errorf(api.UnknownOutcome, "the agent closed the connection")
		}
		if line.Error != nil {
			return tables.ImportResult{}, line.Error
		}
		if line.Review != nil && c.OnReview != nil {
			c.OnReview(*line.Review)
		}
		if line.Result != nil {
			return *line.Result, nil
		}
		progress(line.Rows)
	}
}
