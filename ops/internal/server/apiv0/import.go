package apiv0

import (
	"encoding/hex"
	"iter"
	"strconv"

	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/api"
	"postraft/ops/internal/server/gate"
	"postraft/ops/internal/service"
	"postraft/ops/tables"
)

// importTable replaces a table with the frames in the body.
func importTable(r *gate.Request) (tables.ImportResult, error) {
	request, err := parseImportRequest(r)
	if err != nil {
		return tables.ImportResult{}, err
	}
	if err := r.Session.Barrier(r.Context()); err != nil {
		return tables.ImportResult{}, err
	}
	current, err := r.Session.Table(r.Table)
	if err != nil && !api.HasKind(err, api.NotFound) {
		return tables.ImportResult{}, err
	}

	// This API had no guard but max_change, and therefore has no parameter to force an import. The newer guards
	// apply only to a table on which an operator has explicitly set max-removal.
	request.Options.Force = current.Info.Settings.MaxRemoval == 0

	entries, err := entriesToImport(r, current, request.Options.Digest)
	if err != nil {
		return tables.ImportResult{}, err
	}
	result, err := r.Session.ImportEntries(r.Context(), request, entries)
	if err != nil {
		return tables.ImportResult{}, err
	}
	if result.Refusal != nil {
		return tables.ImportResult{}, dryRunError(result.Refusal)
	}
	return result.Import, nil
}

// entriesToImport reads the entries from the body. If the table already has the announced digest, it returns the
// table's own entries instead, so that the client need not send them.
func entriesToImport(r *gate.Request, current service.TableView, digest string) (iter.Seq2[[]byte, []byte], error) {
	if digest != "" && digest == current.Info.Digest && current.Info.Temporary == 0 {
		return current.Entries(), nil
	}
	received, err := readFrames(r.Body)
	if err != nil {
		return nil, err
	}
	return received.All(), nil
}

// dryRunError returns the error for a dry run that a guard would refuse. The result in this API has no field for
// that. The refusal by max_change keeps the kind that it has always had.
func dryRunError(refusal error) error {
	classified := api.ForOperator(refusal)
	if classified.Reason == api.ReasonChangeLimit {
		return classified
	}
	return api.Errorf(api.Refused, "%v", classified)
}

// parseImportRequest returns the import that the query describes.
func parseImportRequest(r *gate.Request) (service.ImportRequest, error) {
	request := service.ImportRequest{
		Table: r.Table,
		Options: tables.ImportOptions{
			Type:   r.Query("type"),
			Merge:  boolParam(r, "merge"),
			Digest: r.Query("digest"),
		},
		WriteOptions: service.WriteOptions{DryRun: boolParam(r, "dry_run"), OverrideSource: boolParam(r, "dry_run")},
	}

	switch way := r.Query("way"); way {
	case "", "import":
		request.Options.Way = fsm.WayImport
	case "watch-file":
		request.Options.Way = fsm.WayWatchFile
	default:
		return service.ImportRequest{}, api.Errorf(api.Usage, "way=%q: want import or watch-file", way)
	}
	if digest := request.Options.Digest; digest != "" && !isDigest(digest) {
		return service.ImportRequest{}, api.Errorf(api.Usage, "digest=%q: want the digest of a table", digest)
	}
	if text := r.Query("max_change"); text != "" {
		percent, err := strconv.ParseFloat(text, 64)
		isPositive := percent > 0 // false for NaN as well
		if err != nil || !isPositive {
			return service.ImportRequest{}, api.Errorf(api.Usage, "max_change=%q: want a percentage", text)
		}
		request.MaxChangePercent = percent
	}
	return request, nil
}

func isDigest(text string) bool {
	decoded, err := hex.DecodeString(text)
	return err == nil && len(decoded) == len(packed.Digest{})
}

// diffTable streams, as frames, the changes that importing the frames in the body would make.
func diffTable(r *gate.Request) error {
	entries, err := readFrames(r.Body)
	if err != nil {
		return err
	}
	if err := r.Session.Barrier(r.Context()); err != nil {
		return err
	}
	changes, err := r.Session.Diff(r.Context(), r.Table, entries.All(), nil)
	if err != nil {
		return err
	}
	writeFrames(r.Writer, frameAdded, changes)
	return nil
}
