package snapshotcmd

import (
	"reflect"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/tables"
)

// TestSideEffects_EverySetting ensures that no field of dict.Settings changes without a warning, except in a new table.
func TestSideEffects_EverySetting(t *testing.T) {
	for field := range reflect.TypeFor[dict.Settings]().Fields() {
		table := tables.RestoredTable{Table: "t"}
		value := reflect.ValueOf(&table.Settings.Settings).Elem().FieldByIndex(field.Index)
		switch value.Kind() {
		case reflect.Bool:
			value.SetBool(true)
		case reflect.String:
			value.SetString("other")
		default:
			value.SetInt(50)
		}
		created := table
		created.Created = true
		if got := sideEffects(api.RestoreReport{Changes: []tables.RestoredTable{table, created}}); len(got) != 1 {
			t.Errorf("%s: got %q, want one warning", field.Name, got)
		}
	}
}

// TestSideEffects_Tokens ensures that each change of a token has one warning, also if the agent is too old to name the token.
func TestSideEffects_Tokens(t *testing.T) {
	reader := &api.Token{Name: "ann"}
	admin := &api.Token{Name: "ann", Admin: true}
	for want, tokens := range map[string][]api.RestoredToken{
		"revives token ann":             {{After: admin}},
		"revokes the present token ann": {{Before: admin}},
		"to (may read,admin;":           {{Before: reader, After: admin}},
		"revoked ones work again":       nil,
	} {
		got := sideEffects(api.RestoreReport{Tokens: tokens, Changes: []tables.RestoredTable{{Table: dict.TokenTable, Added: 1}}})
		if len(got) != 1 || !strings.Contains(got[0], want) {
			t.Errorf("got %q, want one warning with %q", got, want)
		}
	}
}
