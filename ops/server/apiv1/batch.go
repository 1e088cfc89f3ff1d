package apiv1

import (
	"encoding/base64"
	"errors"
	"regexp"
	"strings"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/server/gate"
	"postraft/ops/tables"
)

// entryETag matches the ETag of an entry, with or without its quotes.
var entryETag = regexp.MustCompile(`^"?[0-9a-f]{64}"?$`)

func applyBatch(r *gate.Request) (api.BatchReply, error) {
	edits, err := decodeBatch(r)
	if err != nil {
		return api.BatchReply{}, err
	}
	result, err := r.Session.Batch(r.Context(), edits, writeOptions(r))
	if err != nil {
		return api.BatchReply{}, err
	}
	r.SetWarnings(result.Warnings)
	return api.BatchReply{Index: result.Index, Changed: result.Changed, Review: result.Review}, nil
}

// decodeBatch returns the edits in the body. Their keys are folded, unless the query has "exact".
func decodeBatch(r *gate.Request) ([]tables.Edit, error) {
	batch, err := gate.DecodeJSON[api.BatchRequest](r)
	if err != nil {
		return nil, err
	}
	if len(batch.Changes) == 0 || len(batch.Changes) > api.MaxBatchSize {
		return nil, api.Errorf(api.Usage, "changes: want 1 to %d, got %d", api.MaxBatchSize, len(batch.Changes))
	}

	if err := r.Session.WaitForTime(r.Context()); err != nil {
		return nil, err
	}
	exact := r.Flag("exact")
	edits := make([]tables.Edit, len(batch.Changes))
	for i, change := range batch.Changes {
		edit, err := parseChange(change, r.Session.Now())
		if err != nil {
			return nil, api.Errorf(api.Usage, "changes[%d]: %v", i, err)
		}
		if !exact {
			edit.Key = r.Session.FoldKey(edit.Table, edit.Key)
		}
		edits[i] = edit
	}
	return edits, nil
}

// parseChange validates one change of a batch and converts it to an edit.
func parseChange(change api.BatchChange, now time.Time) (tables.Edit, error) {
	condition, err := parseCondition(change)
	if err != nil {
		return tables.Edit{}, err
	}
	for _, encoded := range []string{change.KeyBase64, change.ValueBase64} {
		if _, err := base64.StdEncoding.DecodeString(encoded); err != nil {
			return tables.Edit{}, err
		}
	}

	edit := tables.Edit{
		Table: change.Table,
		Key:   fsm.ToBytes(change.Key, change.KeyBase64),
		If:    condition,
	}
	hasValue := change.Value != "" || change.ValueBase64 != ""
	if len(edit.Key) == 0 || hasValue == change.Delete {
		return tables.Edit{}, errors.New(`want a key, and either a value that is not empty or "delete": true`)
	}
	if hasValue {
		edit.Value = fsm.ToBytes(change.Value, change.ValueBase64)
	}

	edit.Details, err = parseDetailsAt(api.EntryDetails{Note: change.Note, Expires: change.Expires}, now)
	if err != nil {
		return tables.Edit{}, err
	}
	edit.KeepTemporary = change.KeepTemporary

	if err := dict.CheckTableName(edit.Table); err != nil {
		return tables.Edit{}, err
	}
	if err := dict.CheckEntry(edit.Key, edit.Value); err != nil {
		return tables.Edit{}, err
	}
	return edit, nil
}

// parseCondition returns the condition of a change. The empty condition always holds.
func parseCondition(change api.BatchChange) (fsm.Condition, error) {
	var conditions []fsm.Condition
	if change.IfExists != nil {
		if *change.IfExists {
			conditions = append(conditions, fsm.IfPresent)
		} else {
			conditions = append(conditions, fsm.IfAbsent)
		}
	}
	if change.IfValue != nil {
		conditions = append(conditions, fsm.IfValue([]byte(*change.IfValue)))
	}
	if change.IfMatch != nil {
		if !entryETag.MatchString(*change.IfMatch) {
			return "", errors.New("if_match: want the ETag of the entry")
		}
		conditions = append(conditions, fsm.IfTag(strings.Trim(*change.IfMatch, `"`)))
	}

	switch len(conditions) {
	case 0:
		return "", nil
	case 1:
		return conditions[0], nil
	default:
		return "", errors.New("want only one of if_exists, if_value and if_match")
	}
}
