package apiv0

import (
	"cmp"
	"slices"
	"strconv"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/internal/server/gate"
	"postraft/ops/internal/service"
	"postraft/ops/tables"
)

// listTables describes all tables.
func listTables(r *gate.Request) ([]fsm.TableInfo, error) {
	return r.Session.Tables(r.Context())
}

// getTable describes one table.
func getTable(r *gate.Request) (fsm.TableInfo, error) {
	table, err := r.Session.Table(r.Table)
	if err != nil {
		return fsm.TableInfo{}, err
	}
	return table.Info, nil
}

// createTable creates an empty table with default settings.
func createTable(r *gate.Request) (indexReply, error) {
	return createWithSettings(r, cmp.Or(r.Query("type"), dict.TypeHash), dict.Settings{})
}

type settingsRequest struct {
	// Create is the type of a table to create with these settings. If it is empty, the table must exist.
	Create string `json:"create"`
	dict.SettingsChange
}

// configureTable changes the settings of a table, or creates a table with settings.
func configureTable(r *gate.Request) (indexReply, error) {
	request, err := gate.DecodeJSON[settingsRequest](r)
	if err != nil {
		return indexReply{}, err
	}
	if request.Create != "" {
		return createWithSettings(r, request.Create, dict.Settings{}.With(request.SettingsChange))
	}
	return alterTable(r, &fsm.Set{Table: r.Table, Change: request.SettingsChange})
}

// dropTable deletes a table with all its entries.
func dropTable(r *gate.Request) (indexReply, error) {
	return alterTable(r, &fsm.Drop{Table: r.Table})
}

func createWithSettings(r *gate.Request, typ string, settings dict.Settings) (indexReply, error) {
	if err := dict.CheckTableType(typ); err != nil {
		return indexReply{}, err
	}
	return alterTable(r, &fsm.Create{
		Table:        r.Table,
		Type:         fsm.TableType(typ),
		Settings:     settings,
		MustNotExist: true,
	})
}

func alterTable(r *gate.Request, command fsm.Body) (indexReply, error) {
	if _, err := r.Session.AlterTable(r.Context(), command, service.WriteOptions{}); err != nil {
		return indexReply{}, err
	}
	return newIndexReply(r), nil
}

// restoreTable restores the content that a table had at a raft index.
func restoreTable(r *gate.Request) (tables.ImportResult, error) {
	version, err := strconv.ParseUint(r.Query("version"), 10, 64)
	if err != nil {
		return tables.ImportResult{}, api.Errorf(api.Usage, "version: want a number")
	}
	opts := service.WriteOptions{DryRun: boolParam(r, "dry_run"), OverrideSource: r.Flag("force")}
	result, err := r.Session.RestoreTable(r.Context(), r.Table, version, opts)
	if err != nil {
		return tables.ImportResult{}, err
	}
	r.SetWarnings(result.Warnings)
	return result.ImportReport(), nil
}

// saveSnapshot streams a snapshot. It uses the old format, because the old command verifies what it saves.
func saveSnapshot(r *gate.Request) error {
	return r.Session.SaveFormat0Snapshot(r.Context(), r.Writer)
}

type restoreSnapshotReply struct {
	indexReply
	Tables []string `json:"tables"` // that were restored
}

// restoreSnapshot restores the tables that the query names, or all, from the snapshot in the body.
func restoreSnapshot(r *gate.Request) (restoreSnapshotReply, error) {
	names := r.URL.Query()["table"]
	for i, name := range names {
		if slices.Contains(names[:i], name) {
			return restoreSnapshotReply{}, api.Errorf(api.Usage, "table %s is listed twice", name).Advise("remove the duplicate")
		}
	}
	result, err := r.Session.RestoreSnapshot(r.Context(), r.Body, names, service.WriteOptions{OverrideSource: r.Flag("force")})
	if err != nil {
		return restoreSnapshotReply{}, err
	}
	r.SetWarnings(result.Warnings)
	return restoreSnapshotReply{indexReply: newIndexReply(r), Tables: result.Tables}, nil
}
