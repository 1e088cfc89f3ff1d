package adopt

import (
	"encoding/json"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/verify"
)

// TestDescribeTable_Passwords ensures that no description of a table of passwords has one, and that other tables keep their values.
func TestDescribeTable_Passwords(t *testing.T) {
	for parameter, wantShown := range map[string]bool{"smtp_sasl_password_maps": false, "virtual_alias_maps": true} {
		tables := "static:u:s3cret, inline:{h=u:s3cret}, unionmap:{hash:/file,static:v:s3cret}"
		p, err := plan.New(adopttest.Host(t, "", parameter+" = "+tables), Options{})
		adopttest.Must(t, err)
		if len(p.Tables) < 3 {
			t.Fatalf("%s: the plan has %d tables", parameter, len(p.Tables))
		}
		for _, table := range p.Tables {
			secret := load.Answer{Found: true, Value: "u:s3cret"}
			differences := []verify.Difference{{Key: "h", Postfix: secret, Raft: secret}}
			table.Source = &load.Source{Warnings: []dict.Problem{{Line: 1, Text: secret.Value}}}
			table.Check = &verify.Check{Differences: differences}
			table.Conflict = &plan.Conflict{Entries: 1, Differences: differences}
			table.Notes = append(table.Notes, table.DescribeDifferences(1)...)

			text, err := json.Marshal(describeTable(table))
			adopttest.Must(t, err)
			if strings.Contains(string(text), "s3cret") != wantShown {
				t.Errorf("%s: the table is described as %s", parameter, text)
			}
		}
	}
}
