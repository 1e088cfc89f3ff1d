package apiv1

import (
	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/server/gate"
	"postraft/ops/tables"
)

// SettingsBody has the settings to change, named as in the description of a table. Zero removes a setting.
type SettingsBody struct{ change dict.SettingsChange }

// UnmarshalJSON implements json.Unmarshaler.
func (b *SettingsBody) UnmarshalJSON(text []byte) error { return b.change.UnmarshalAPI(text) }

func setTable(r *gate.Request) error {
	body, err := gate.DecodeJSON[SettingsBody](r)
	if err != nil {
		return err
	}
	if body == (SettingsBody{}) {
		return api.Errorf(api.Usage, `want at least one setting, such as {"max_removal_percent": 10}`)
	}
	change := body.change
	if change.OnProblem != nil && *change.OnProblem == dict.WarnOfProblems {
		*change.OnProblem = "" // The default is not stored, so that the default has one encoding.
	}
	return submitCommand(r, &fsm.Set{Table: r.Table, Change: change})
}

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
