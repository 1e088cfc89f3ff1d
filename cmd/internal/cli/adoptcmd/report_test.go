package adoptcmd

import (
	"bytes"
	"strings"
	"testing"

	"postraft/cmd/internal/cli/app"
	"postraft/ops/adopt"
	"postraft/ops/tables"
)

// TestAdopt_Format0Fields ensures that a table in the JSON of adopt has the fields that scripts expect, even if the table was not read.
func TestAdopt_Format0Fields(t *testing.T) {
	var out bytes.Buffer
	a := app.New(app.Config{Stdout: &out})
	table := &adopt.Table{Raft: "virtual", Counts: tables.ImportResult{Added: 1, Changed: 2, Removed: 3}}
	if err := a.PrintJSON(adoptResult{Tables: []*adopt.Table{table}}); err != nil {
		t.Fatal(err)
	}
	got := strings.Join(strings.Fields(out.String()), " ")
	for _, want := range []string{`"raft": "virtual"`, `"entries": 0`, `"warnings": []`, `"shared": true, "added": 1, "changed": 2, "removed": 3`} {
		if !strings.Contains(got, want) {
			t.Errorf("there is no %s in %s", want, got)
		}
	}
}
