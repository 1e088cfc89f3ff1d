package apiv1

import (
	"bufio"
	"context"
	"errors"
	"io"
	"iter"
	"strconv"

	"postraft/dict"
	"postraft/dict/csvtable"
	"postraft/dict/tablefile"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/server/gate"
	"postraft/ops/service"
	"postraft/ops/tables"
)

func listTables(r *gate.Request) ([]fsm.TableInfo, error) {
	if limit := r.Session.InputLimit(); limit > 0 {
		r.Writer.Header().Set(api.InputLimitHeader, strconv.FormatInt(limit, 10))
	}
	return r.Session.Tables(r.Context())
}

// listPurposes says what the tables that the caller may read are for, or only the table in the query, which need not exist.
func listPurposes(r *gate.Request) ([]api.TablePurpose, error) {
	if r.Query("table") == "" {
		return r.Session.Purposes(r.Context())
	}
	purpose, err := r.Session.Purpose(r.Context(), r.Query("table"))
	if err != nil {
		return nil, err
	}
	return []api.TablePurpose{purpose}, nil
}

// getTable describes a table, or exports it if the request asks for source text or CSV.
func getTable(r *gate.Request) error {
	format, err := exportFormat(r)
	if err != nil {
		return err
	}
	table, err := r.Session.Table(r.Table)
	if err != nil {
		return err
	}
	if format.Format == tablefile.CSV && dict.IsPattern(table.Info.Type) {
		return api.Errorf(api.Usage, "table %s has rules, and CSV is for tables of fixed keys", r.Table).Advise("export it as text")
	}
	if format.Format != tablefile.Auto {
		if err := r.Session.Memory().Reserve(service.BufferBytes); err != nil {
			return err
		}
	}

	header := r.Writer.Header()
	header.Set("Vary", "Accept")
	header.Set("ETag", tableETag(table.Info, format))
	answered, err := answerConditional(r)
	if answered || err != nil {
		return err
	}

	switch format.Format {
	case tablefile.CSV:
		header.Set("Content-Type", api.CSVMediaType+"; charset=utf-8; header=present")
		r.SendDownload(func(w io.Writer) error {
			return csvtable.Write(w, csvtable.ItemRows(table.Items()), format.CSV.Separator)
		})
	case tablefile.Text:
		header.Set("Content-Type", gate.TextMediaType(table.Info))
		text := table.Text()
		text.Notes = format.Notes
		r.SendDownload(text.Write)
	default:
		writeJSON(r, table.Info)
	}
	return nil
}

// importTable replaces a table with the body, which is an entry stream, source text or CSV.
func importTable(r *gate.Request) (api.ImportReply, error) {
	request := service.NewImportRequest(r.Table, importOptions(r))
	request.OverrideSource = request.Options.Force
	if condition, ok := preconditionOf(r); ok {
		request.If = tables.IfContent(r.Table, condition.holdsForTable)
	}
	var result service.Result
	var reading api.Reading
	var err error
	if hasEntryStream(r) {
		result, err = importStream(r, request)
	} else {
		result, reading, err = importText(r, request)
	}
	result, err = service.Explain(result, err, func(err error) error { return explainImportRefusal(r, err) })
	if err != nil {
		return api.ImportReply{}, err
	}

	for _, warning := range result.Warnings {
		switch {
		case warning.Kind == api.WarnAdoptedFile && request.DryRun:
			// "postraft adopt" compares its files with dry runs, and prints their warnings, but it has no change in mind.
			result.Review.Notices = append(result.Review.Notices, warning.String())
		case warning.Kind == api.WarnAdoptedFile, warning.Kind == api.WarnFlawedEntry, warning.Kind == api.WarnCachedRejection:
			r.SetWarnings([]api.Warning{warning})
		}
	}
	setImportETag(r, result.Import.Version)
	return api.ImportReply{ImportResult: result.ImportReport(), Reading: reading, Review: result.Review}, nil
}

func importText(r *gate.Request, request service.ImportRequest) (service.Result, api.Reading, error) {
	var err error
	request.Format, err = bodyFormat(r)
	if err != nil {
		return service.Result{}, api.Reading{}, err
	}
	text, err := r.Session.ParseText(r.Context(), request, r.Body)
	if err != nil {
		return service.Result{}, api.Reading{}, err
	}
	result, err := r.Session.ImportText(r.Context(), request, text)
	return result, api.ReadingOf(text.File), err
}

func importStream(r *gate.Request, request service.ImportRequest) (service.Result, error) {
	// Without a leader, the request should fail before the client has sent a large table.
	if err := r.Session.Barrier(r.Context()); err != nil {
		return service.Result{}, err
	}
	body, annotations, err := readAnnotations(r)
	if err != nil {
		return service.Result{}, err
	}
	request.Options.Annotations = annotations
	ctx, entries := readEntryStream(r.Context(), body)
	return r.Session.ImportEntries(ctx, request, entries)
}

func importOptions(r *gate.Request) tables.ImportOptions {
	opts := tables.ImportOptions{
		Type:       r.Query("type"),
		Digest:     digestOfETag(r.Query("digest")),
		Merge:      r.Flag("merge"),
		DryRun:     r.Flag("dry_run"),
		Force:      r.Flag("force"),
		MayBeEmpty: r.Flag("may_be_empty"),
		NoUTF8:     r.Flag("no_utf8"),
		UTF8:       r.Flag("utf8"),
	}

	// A client may only choose among the ways of importing. WayProxywrite would hide the change from the
	// history, and WayRename would exempt the previous version from the history's memory limit.
	way, _ := strconv.ParseUint(r.Query("way"), 10, 8)
	opts.Way = min(max(fsm.Way(way), fsm.WayImport), fsm.WayWatchFile)
	return opts
}

// errStopReading ends fsm.ReadChanges when the consumer needs no more entries.
var errStopReading = errors.New("stop reading")

// readAnnotations reads the annotations that precede the entries if the query has "annotated". It returns the rest of the body.
func readAnnotations(r *gate.Request) (io.Reader, []dict.Annotation, error) {
	if !r.Flag("annotated") {
		return r.Body, nil, nil
	}
	body := bufio.NewReaderSize(r.Body, fsm.StreamBufferSize)
	annotations, err := api.ReadAnnotations(body, r.Session.Memory())
	return body, annotations, err
}

// readEntryStream returns an iterator over the entry stream in a body. If the stream is truncated or has an
// invalid entry, the returned context is canceled with that cause before the iterator ends.
func readEntryStream(ctx context.Context, body io.Reader) (context.Context, iter.Seq2[[]byte, []byte]) {
	ctx, cancel := context.WithCancelCause(ctx)
	return ctx, func(yield func(key, value []byte) bool) {
		err := fsm.ReadChanges(body, func(change fsm.Change) error {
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

// diffTable returns the changes that importing the body would make. It answers an entry stream without
// annotations with a stream, and anything else with JSON.
func diffTable(r *gate.Request) error {
	if !hasEntryStream(r) && !beginsLikeEntryStream(r) {
		return diffText(r)
	}
	body, annotations, err := readAnnotations(r)
	if err != nil {
		return err
	}
	ctx, entries := readEntryStream(r.Context(), body)
	changes, err := r.Session.Diff(ctx, r.Table, entries, annotations)
	if err != nil {
		return err
	}
	if r.Flag("annotated") {
		return writeDiff(r, changes, api.Reading{})
	}
	fsm.WriteChanges(r.Writer, changes)
	return nil
}

func diffText(r *gate.Request) error {
	format, err := bodyFormat(r)
	if err != nil {
		return err
	}
	request := service.ImportRequest{
		Table:   r.Table,
		Options: tables.ImportOptions{Type: r.Query("type")},
		Format:  format,
	}
	changes, text, err := r.Session.DiffText(r.Context(), request, r.Body)
	if err != nil {
		return err
	}
	return writeDiff(r, changes, api.ReadingOf(text.File))
}

func writeDiff(r *gate.Request, changes iter.Seq[fsm.Change], reading api.Reading) error {
	reply := api.DiffReply{Changes: []api.EntryChange{}, Reading: reading}
	for change := range changes {
		if err := r.Session.Memory().ReserveReply(change.Key, change.Old, change.New); err != nil {
			return err
		}
		reply.Changes = append(reply.Changes, api.NewEntryChange(change))
	}
	writeJSON(r, reply)
	return nil
}

func restoreTable(r *gate.Request) (RestoreReply, error) {
	index, err := requiredNumber(r, "index")
	if err != nil {
		return RestoreReply{}, err
	}
	result, err := r.Session.RestoreTable(r.Context(), r.Table, index, writeOptions(r))
	if err != nil {
		return RestoreReply{}, err
	}
	r.SetWarnings(result.Warnings)
	return RestoreReply{ImportResult: result.ImportReport(), Review: result.Review}, nil
}

func getTableUses(r *gate.Request) (api.TableUses, error) {
	return r.Session.TableUses(r.Context(), r.Table)
}
