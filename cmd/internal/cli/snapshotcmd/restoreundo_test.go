package snapshotcmd

import (
	"strings"
	"testing"
	"time"

	"postraft/cmd/internal/cli/app"
	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/tables"
)

// TestRestoreUndo ensures that each effect of a restore is either reverted, in a safe order, or listed as an omission.
func TestRestoreUndo(t *testing.T) {
	a := app.New(app.Config{})
	a.RunDir = api.DefaultRunDir // The commands then need no flag for the agent.
	for name, test := range map[string]struct {
		table              tables.RestoredTable
		previous, restored dict.Settings
		want, wantOmission string
	}{
		"unchanged": {table: tables.RestoredTable{Table: "t"}},
		"tokens":    {table: tables.RestoredTable{Table: dict.TokenTable, Added: 1}, want: "table restore postraft.tokens --at-version 8"},
		"no tokens": {table: tables.RestoredTable{Table: dict.TokenTable, Created: true}, want: "table drop postraft.tokens"},
		"cache":     {table: tables.RestoredTable{Table: "t", Removed: 1, Cache: true}, want: "table restore t --at-version 8"},
		"new cache": {table: tables.RestoredTable{Table: "t", Created: true, Cache: true}, wantOmission: "cache t"},
		"fallback":  {table: tables.RestoredTable{Table: "t", Created: true, Fallback: true}, wantOmission: "copy t"},
		"created": {
			table:    tables.RestoredTable{Table: "t", Created: true},
			restored: dict.Settings{MaxEntries: 5},
			want:     "undo --index 9 --keep-modified",
		},
		"dropped": {
			table:    tables.RestoredTable{Table: "t", Dropped: true},
			previous: dict.Settings{MaxEntries: 5},
			want:     "undo --index 9 --keep-modified",
		},
		"converted": {
			table:    tables.RestoredTable{Table: "t", PreviousType: dict.TypeCIDR, Type: dict.TypeHash},
			restored: dict.Settings{WriteDeadline: time.Second},
			want:     "table set t --write-deadline off; undo --index 9 --keep-modified",
		},
		"limits": {
			table:    tables.RestoredTable{Table: "t", Removed: 1},
			previous: dict.Settings{MaxEntries: 50, ExpireAfter: dict.Day},
			restored: dict.Settings{MaxEntries: 5},
			want:     "table set t --max-entries 50; undo --index 9 --keep-modified; table set t --expire-after 1d --force",
		},
		"guards": {
			table:        tables.RestoredTable{Table: "t", Added: 1},
			restored:     dict.Settings{MaxRemoval: 10, OnProblem: dict.RefuseProblems},
			want:         "undo --index 9 --keep-modified --force; table set t --on-problem warn",
			wantOmission: "max-removal of t",
		},
		"dropped source": {
			table:        tables.RestoredTable{Table: "t", Dropped: true, Synchronized: true},
			previous:     dict.Settings{MaxRemoval: 10},
			want:         "undo --index 9 --keep-modified --force; table set t --max-removal 10%",
			wantOmission: "imports into t",
		},
		"dropped cache": {
			table:    tables.RestoredTable{Table: "t", Dropped: true, Cache: true},
			previous: dict.Settings{ExpireAfter: dict.Day},
			want: "table restore t --at-version 8; " +
				"table set t --max-entries off --expire-after 1d --write-deadline off --max-staleness off --on-problem warn --force",
		},
	} {
		test.table.PreviousSettings.Settings = test.previous
		test.table.Settings.Settings = test.restored
		undo := newRestoreUndo(a, api.RestoreReport{Index: 9, Changes: []tables.RestoredTable{test.table}})
		var lines []string
		for _, command := range undo.commands() {
			lines = append(lines, strings.TrimPrefix(command.String(), "postraft "))
		}
		if got := strings.Join(lines, "; "); got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
		omitted := strings.Join(undo.omissions, "; ")
		if !strings.Contains(omitted, test.wantOmission) || (omitted == "") != (test.wantOmission == "") {
			t.Errorf("%s: the undo omits %q, want %q", name, omitted, test.wantOmission)
		}
	}
}
