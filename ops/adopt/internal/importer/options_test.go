package importer

import (
	"testing"

	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/plan"
)

// TestImportOptions_Folding ensures that a further relay changes how an existing table folds its keys only with --replace.
func TestImportOptions_Folding(t *testing.T) {
	for name, test := range map[string]struct {
		table      plan.Table
		options    plan.Options
		wantUTF8   bool
		wantNoUTF8 bool
	}{
		"new":               {table: plan.Table{State: plan.Absent, Source: &load.Source{}}, wantUTF8: true},
		"new without UTF-8": {table: plan.Table{State: plan.Absent, Source: &load.Source{NoUTF8: true}}, wantNoUTF8: true},
		"existing":          {table: plan.Table{State: plan.Equal, Source: &load.Source{NoUTF8: true}}},
		"replaced":          {table: plan.Table{State: plan.Differs, Source: &load.Source{}}, options: plan.Options{Replace: true}, wantUTF8: true},
	} {
		got := importOptions(&plan.Plan{Options: test.options}, &test.table)
		if got.UTF8 != test.wantUTF8 || got.NoUTF8 != test.wantNoUTF8 || !got.Force {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}
