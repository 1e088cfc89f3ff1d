package client

// This file imports several tables with one request. The query names the tables, and the body has their entries in the same order.

import (
	"context"
	"io"
	"iter"
	"net/http"
	"net/url"
	"sync"

	"postraft/fsm"
	"postraft/ops/api"
)

// A TableImport has the new content of one table for [Client.ImportTogether].
type TableImport struct {
	Table    string
	Type     string
	IfDigest string                    // that the table must still have; see tables.ImportOptions
	Entries  iter.Seq2[[]byte, []byte] // as for [Client.Import]
}

// ImportTogether replaces the content of several tables as one change, and returns its raft index. The agent checks only the combined
// result, so a recipient and the aliases that name it can be renamed together. A token cannot make this request.
func (c *Client) ImportTogether(ctx context.Context, imports []TableImport) (index uint64, err error) {
	query := url.Values{}
	for _, imported := range imports {
		query.Add("table", imported.Table)
		query.Add("type", imported.Type)
		query.Add("digest", imported.IfDigest)
	}

	reader, writer := io.Pipe()
	var encoder sync.WaitGroup
	encoder.Go(func() { writer.CloseWithError(writeEntryStreams(writer, imports)) })
	defer encoder.Wait()
	defer reader.Close() // This ends the encoder if the agent has not read everything.

	reply, err := call[api.BatchReply](ctx, c, request{
		method:    http.MethodPost,
		path:      apiPath("imports"),
		query:     query,
		upload:    reader,
		mediaType: api.EntriesMediaType,
		effect:    changesTables,
	})
	if err != nil {
		return 0, err
	}
	return reply.Index, nil
}

// writeEntryStreams writes the entries of each import as a stream of its own.
func writeEntryStreams(w io.Writer, imports []TableImport) error {
	for _, imported := range imports {
		if err := fsm.WriteChanges(w, fsm.Additions(imported.Entries)); err != nil {
			return err
		}
	}
	return nil
}
