package apiv1

import (
	"encoding/json"
	"io"
	"slices"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/server/gate"
	"postraft/ops/tables"
)

// getHistory returns the previous versions of a table, and the changes of the key in the query.
func getHistory(r *gate.Request) (tables.History, error) {
	return r.Session.History(r.Table, r.FoldedKey())
}

// listChanges sends the changes that match the filter in the query as a JSON array, newest first.
func listChanges(r *gate.Request) error {
	filter, err := parseFilter(r)
	if err != nil {
		return err
	}
	limit, err := optionalNumber(r, "limit")
	if err != nil {
		return err
	}
	matching, err := r.Session.Changes(filter)
	if err != nil {
		return err
	}
	changes, err := pageOfChanges(r, matching, limit)
	if err != nil {
		return err
	}

	if err := reserveLargest(r, changes); err != nil {
		return err
	}

	// There can be many changes, so the array is encoded one element at a time.
	r.Writer.Header().Set("Content-Type", "application/json")
	encoder := json.NewEncoder(r.Writer)
	io.WriteString(r.Writer, "[")
	for i, change := range changes {
		if i > 0 {
			io.WriteString(r.Writer, ",")
		}
		if err := encoder.Encode(change); err != nil {
			return nil // the client has disconnected
		}
	}
	io.WriteString(r.Writer, "]\n")
	return nil
}

// reserveLargest reserves the memory for encoding the largest of the changes.
func reserveLargest(r *gate.Request, changes []fsm.TableRecord) error {
	if len(changes) == 0 {
		return nil
	}
	largest := slices.MaxFunc(changes, func(a, b fsm.TableRecord) int {
		return len(a.Old) + len(a.New) - len(b.Old) - len(b.New)
	})
	return r.Session.Memory().ReserveReply(largest.Key, largest.Old, largest.New)
}

func parseFilter(r *gate.Request) (tables.Filter, error) {
	// This endpoint has the table in the query. FoldedKey and the request log need to know it.
	r.Table = r.Query("table")
	if r.Table == "" && r.Key != nil {
		return tables.Filter{}, api.Errorf(api.Usage, "key: needs the parameter table")
	}

	filter := tables.Filter{
		Table:    r.Table,
		Key:      r.FoldedKey(),
		Except:   r.Query("except"),
		By:       r.Query("by"),
		NoCaches: r.Flag("no_caches"),

		ExpandRestores: r.Flag("expand_restores"),
	}
	if since := r.Query("since"); since != "" {
		var err error
		filter.Since, err = dict.ParseDuration(since)
		if err != nil {
			return tables.Filter{}, api.Errorf(api.Usage, "since: %v", err)
		}
	}
	return filter, nil
}

// undoEntry reverts one change of the key in the query, and returns that change.
func undoEntry(r *gate.Request) (UndoEntryReply, error) {
	if r.Key == nil {
		return UndoEntryReply{}, api.Errorf(api.Usage, "the parameter key is missing")
	}
	index, err := optionalNumber(r, "index")
	if err != nil {
		return UndoEntryReply{}, err
	}

	result, err := r.Session.UndoEntry(r.Context(), tables.UndoEntry{Table: r.Table, Key: r.FoldedKey(), Index: index}, writeOptions(r))
	if err != nil {
		return UndoEntryReply{}, err
	}
	r.SetWarnings(result.Warnings)
	return UndoEntryReply{Event: result.Reverted, Review: result.Review}, nil
}

func undoChange(r *gate.Request) (UndoChangeReply, error) {
	index, err := requiredNumber(r, "index")
	if err != nil {
		return UndoChangeReply{}, err
	}

	result, err := r.Session.Undo(r.Context(), tables.UndoChange{Index: index, KeepModified: r.Flag("keep_modified")}, writeOptions(r))
	if err != nil {
		return UndoChangeReply{}, err
	}
	r.SetWarnings(result.Warnings)
	return UndoChangeReply{Undone: result.Undone, Review: result.Review}, nil
}
