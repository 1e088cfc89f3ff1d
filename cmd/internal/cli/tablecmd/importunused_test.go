package tablecmd

import (
	"strings"
	"testing"

	"postraft/ops/api"
	"postraft/ops/tables"
)

// TestUnusedTableWarning ensures that a probable typo gets a warning, and an ordinary new table none.
func TestUnusedTableWarning(t *testing.T) {
	aliases := []string{"virtual_alias_maps"}
	relay := []api.TablePurpose{{Table: "virtual", UsedBy: aliases}, {Table: "virtual2", UsedBy: aliases}}
	withoutPostfix := []api.TablePurpose{{Table: "virtual"}, {Table: "partners"}}
	for _, test := range []struct {
		table    string
		merge    bool
		purposes []api.TablePurpose
		want     string
	}{
		{table: "virtaul", purposes: relay, want: `you may mean "virtual"`},
		{table: "partners", purposes: relay},
		{table: "partners", merge: true, purposes: relay, want: "check its name, or add it to main.cf"},
		{table: "virtual2", merge: true, purposes: relay},
		{table: "virtaul", purposes: withoutPostfix},
		{table: "virtaul", merge: true, purposes: withoutPostfix, want: `you may mean "virtual"`},
		{table: "partners", merge: true, purposes: withoutPostfix},
	} {
		warning := unusedTableWarning(test.table, tables.ImportOptions{Merge: test.merge}, test.purposes)
		if _, advice, _ := strings.Cut(warning, "; "); advice != test.want {
			t.Errorf("%+v: got %q", test, warning)
		}
	}
}
