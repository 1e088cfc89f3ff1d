package apiv1

// Some changes are harmless only together. If a user is renamed in the table of recipients and in the table of aliases, either import alone
// leaves an alias without its recipient. This file imports several tables as one change, so that the checks see only the final state.

import (
	"bufio"
	"slices"

	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/server/gate"
	"postraft/ops/service"
	"postraft/ops/tables"
)

// importTogether atomically replaces the entries of several tables. For each one, the query has the parameters "table", "type" and "digest",
// and the body has an entry stream. The digest is that of the entries which the table must still have.
func importTogether(r *gate.Request) (api.BatchReply, error) {
	query := r.URL.Query()
	names := query["table"]
	types := query["type"]
	digests := query["digest"]
	if len(names) == 0 || len(types) != len(names) || len(digests) != len(names) {
		return api.BatchReply{}, api.Errorf(api.Usage, "want the parameters table, type and digest, once for each table")
	}

	// Without a leader, the request should fail before the client has sent large tables.
	ctx := r.Context()
	if err := r.Session.Barrier(ctx); err != nil {
		return api.BatchReply{}, err
	}

	// The operation reads the streams in order. They share one buffer, so that none of them consumes the start of the next.
	body := bufio.NewReaderSize(r.Body, fsm.StreamBufferSize)
	op := &tables.ImportTables{}
	for i, name := range names {
		if slices.Contains(names[:i], name) {
			return api.BatchReply{}, api.Errorf(api.Usage, "the query names table %.200q twice", name)
		}
		imported := &tables.ImportTable{Table: name, Options: tables.ImportOptions{Type: types[i], IfDigest: digests[i]}}
		ctx, imported.Entries = readEntryStream(ctx, body)
		op.Imports = append(op.Imports, imported)
	}
	result, err := r.Session.Submit(ctx, op, service.WriteOptions{})
	if err != nil {
		return api.BatchReply{}, err
	}
	r.SetWarnings(result.Warnings)
	return api.BatchReply{Index: result.Index, Changed: result.Changed, Review: result.Review}, nil
}
