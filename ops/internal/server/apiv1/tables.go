package apiv1

import (
	"context"
	"errors"
	"iter"
	"strconv"
	"strings"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/internal/server/gate"
	"postraft/ops/internal/service"
	"postraft/ops/tables"
)

// listTables describes the tables that the caller may read.
func listTables(r *gate.Request) ([]fsm.TableInfo, error) {
	return r.Session.Tables(r.Context())
}

// getTable describes a table, or exports it as source text if the client accepts text/plain.
func getTable(r *gate.Request) error {
	table, err := r.Session.Table(r.Table)
	if err != nil {
		return err
	}
	header := r.Writer.Header()
	header.Set("ETag", strconv.Quote(table.Info.Digest))
	if !strings.HasPrefix(r.Header.Get("Accept"), "text/plain") {
		writeJSON(r, table.Info)
		return nil
	}

	header.Set("Content-Type", gate.TextMediaType(table.Info))
	table.WriteText(r.Writer)
	return nil
}

// importTable replaces a table with the body, which is either an entry stream or source text.
func importTable(r *gate.Request) (tables.ImportResult, error) {
	opts := importOptions(r)
	request := service.ImportRequest{
		Table:          r.Table,
		Options:        opts,
		OverrideSource: opts.Force || opts.DryRun,
	}
	importBody := importText
	if r.Header.Get("Content-Type") == api.EntriesMediaType {
		importBody = importStream
	}
	result, err := importBody(r, request)
	if err != nil {
		return tables.ImportResult{}, err
	}

	// Somebody else may already have changed the table again, so the ETag is that of the imported version.
	if digest, ok := r.Session.DigestAt(r.Table, result.Import.Version); ok {
		r.Writer.Header().Set("ETag", strconv.Quote(digest))
	}
	return result.ImportReport(), nil
}

func importText(r *gate.Request, request service.ImportRequest) (service.Result, error) {
	text, err := r.Session.ParseText(r.Context(), request, r.Body)
	if err != nil {
		return service.Result{}, err
	}
	return r.Session.ImportText(r.Context(), request, text)
}

func importStream(r *gate.Request, request service.ImportRequest) (service.Result, error) {
	// Without a leader, the request should fail before the client has sent a large table.
	if err := r.Session.Barrier(r.Context()); err != nil {
		return service.Result{}, err
	}
	ctx, entries := readEntryStream(r)
	return r.Session.ImportEntries(ctx, request, entries)
}

// importOptions returns the options in the query and in the precondition headers.
func importOptions(r *gate.Request) tables.ImportOptions {
	opts := tables.ImportOptions{
		Type:       r.Query("type"),
		Digest:     r.Query("digest"),
		Merge:      r.Flag("merge"),
		DryRun:     r.Flag("dry_run"),
		Force:      r.Flag("force"),
		MayBeEmpty: r.Flag("may_be_empty"),
		NoUTF8:     r.Flag("no_utf8"),
		UTF8:       r.Flag("utf8"),
	}
	if condition, ok := preconditionOf(r); ok {
		opts.Accept = condition.holdsFor
	}

	// A client may only choose among the ways of importing. WayProxywrite would hide the change from the
	// history, and WayRename would exempt the previous version from the history's memory limit.
	way, _ := strconv.ParseUint(r.Query("way"), 10, 8)
	opts.Way = min(max(fsm.Way(way), fsm.WayImport), fsm.WayWatchFile)
	return opts
}

// errStopReading ends fsm.ReadChanges when the consumer needs no more entries.
var errStopReading = errors.New("stop reading")

// readEntryStream returns an iterator over the entry stream in the body. If the stream is truncated or has an
// invalid entry, the returned context is canceled with that cause before the iterator ends.
func readEntryStream(r *gate.Request) (context.Context, iter.Seq2[[]byte, []byte]) {
	ctx, cancel := context.WithCancelCause(r.Context())
	return ctx, func(yield func(key, value []byte) bool) {
		err := fsm.ReadChanges(r.Body, func(change fsm.Change) error {
			if err := dict.CheckEntry(change.Key, change.New); err != nil {
				return err
			}
			if ctx.Err() != nil || !yield(change.Key, change.New) {
				return errStopReading
			}
			return nil
		})
		if err != nil && !errors.Is(err, errStopReading) {
			cancel(err)
		}
	}
}

// diffTable streams the changes that importing the entry stream in the body would make.
func diffTable(r *gate.Request) error {
	ctx, entries := readEntryStream(r)
	changes, err := r.Session.Diff(ctx, r.Table, entries)
	if err != nil {
		return err
	}
	fsm.WriteChanges(r.Writer, changes)
	return nil
}

// restoreTable restores the content that a table had at a raft index.
func restoreTable(r *gate.Request) (tables.ImportResult, error) {
	index, err := requiredNumber(r, "index")
	if err != nil {
		return tables.ImportResult{}, err
	}
	result, err := r.Session.RestoreTable(r.Context(), service.RestoreRequest{
		Table:          r.Table,
		Index:          index,
		DryRun:         r.Flag("dry_run"),
		OverrideSource: r.Flag("force"),
	})
	if err != nil {
		return tables.ImportResult{}, err
	}
	r.SetWarnings(result.Warnings)
	return result.ImportReport(), nil
}

// alterTable applies the encoded fsm.Command in the body.
func alterTable(r *gate.Request) error {
	command, err := fsm.DecodeCommand(r.Payload)
	if err != nil {
		return api.Errorf(api.BadData, "%v", err)
	}
	_, err = r.Session.AlterTable(r.Context(), command.Body)
	return err
}

// getTableUses reports which Postfix services have recently used a table.
func getTableUses(r *gate.Request) (api.TableUses, error) {
	return r.Session.TableUses(r.Context(), r.Table)
}

// saveSnapshot streams a snapshot of all tables.
func saveSnapshot(r *gate.Request) error {
	return r.Session.SaveSnapshot(r.Context(), r.Writer)
}

// restoreSnapshot restores tables from the snapshot in the body, and returns their names.
func restoreSnapshot(r *gate.Request) ([]string, error) {
	result, err := r.Session.RestoreSnapshot(r.Context(), service.SnapshotRequest{
		Snapshot:       r.Body,
		Tables:         r.URL.Query()["table"],
		OverrideSource: r.Flag("force"),
	})
	if err != nil {
		return nil, err
	}
	r.SetWarnings(result.Warnings)
	return result.Tables, nil
}
