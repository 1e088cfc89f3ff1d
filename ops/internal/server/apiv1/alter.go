package apiv1

import (
	"math"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/internal/server/gate"
	"postraft/ops/tables"
)

// settingsBody has the settings to change, named as in the description of a table. Zero removes a setting.
type settingsBody struct {
	MaxEntries    *int64              `json:"max_entries"`
	ExpireAfter   *int64              `json:"expire_after_ms"`
	WriteDeadline *int64              `json:"write_deadline_ms"`
	MaxStaleness  *int64              `json:"max_staleness_ms"`
	MaxRemoval    *int                `json:"max_removal_percent"`
	OnProblem     *dict.ProblemPolicy `json:"on_problem"`
}

// setTable changes some settings of a table.
func setTable(r *gate.Request) error {
	body, err := gate.DecodeJSON[settingsBody](r)
	if err != nil {
		return err
	}
	if body == (settingsBody{}) {
		return api.Errorf(api.Usage, `want at least one setting, such as {"max_removal_percent": 10}`)
	}
	change := dict.SettingsChange{
		MaxEntries:    body.MaxEntries,
		ExpireAfter:   durationOf(body.ExpireAfter),
		WriteDeadline: durationOf(body.WriteDeadline),
		MaxStaleness:  durationOf(body.MaxStaleness),
		MaxRemoval:    body.MaxRemoval,
		OnProblem:     body.OnProblem,
	}
	if change.OnProblem != nil && *change.OnProblem == dict.WarnOfProblems {
		*change.OnProblem = "" // The default is not stored, so that older releases can read a snapshot of the table.
	}
	return submitCommand(r, &fsm.Set{Table: r.Table, Change: change})
}

// durationOf converts optional milliseconds. A number that would overflow stays out of the range of every setting.
func durationOf(milliseconds *int64) *time.Duration {
	if milliseconds == nil {
		return nil
	}
	const largest = math.MaxInt64 / int64(time.Millisecond)
	return new(time.Duration(min(max(*milliseconds, -largest), largest)) * time.Millisecond)
}

// dropTable deletes a table with all its entries.
func dropTable(r *gate.Request) error {
	return submitCommand(r, &fsm.Drop{Table: r.Table})
}

// alterTable applies the encoded fsm.Command in the body.
func alterTable(r *gate.Request) error {
	command, err := fsm.DecodeCommand(r.Payload)
	if err != nil {
		return api.Errorf(api.BadData, "%v", err)
	}
	return submitCommand(r, command.Body)
}

func submitCommand(r *gate.Request, command fsm.Body) error {
	opts := writeOptions(r)
	if condition, ok := preconditionOf(r); ok && r.Table != "" {
		opts.If = tables.IfContent(r.Table, condition.holdsForTable)
	}
	result, err := r.Session.AlterTable(r.Context(), command, opts)
	if err != nil {
		return err
	}
	writeChangeReply(r, result)
	return nil
}
