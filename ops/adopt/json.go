package adopt

import (
	"cmp"
	"encoding/json"

	"postraft/dict"
)

// MarshalJSON implements json.Marshaler. It adds the fields that the versions before 1.0 printed for each table.
func (t *Table) MarshalJSON() ([]byte, error) {
	type plain Table
	table := plain(*t)
	table.Source = cmp.Or(t.Source, &Source{Warnings: []dict.Problem{}})
	return json.Marshal(struct {
		plain
		Shared  bool `json:"shared"`
		Added   int  `json:"added"`
		Changed int  `json:"changed"`
		Removed int  `json:"removed"`
	}{table, t.Raft != "", t.Counts.Added, t.Counts.Changed, t.Counts.Removed})
}
