package copyfill

import (
	"errors"
	"fmt"
	"testing"

	"postraft/dict/budget"
	"postraft/dict/fallback/copytable"
)

// TestUpdate_AnnouncesLargeLists ensures that an update asks the memory budget before it builds a large list, and that it keeps no
// reservation afterwards. The heap always looks empty here, so the budget sees only what is announced.
func TestUpdate_AnnouncesLargeLists(t *testing.T) {
	const limit = 256 << 10
	for name, test := range map[string]struct {
		rows    int
		keys    int
		wantErr error
	}{
		"many rows": {rows: 20_000, keys: 1, wantErr: budget.ErrExhausted},
		"many keys": {rows: 1, keys: 20_000, wantErr: budget.ErrExhausted},
		"both fit":  {rows: 3000, keys: 6000},
	} {
		t.Run(name, func(t *testing.T) {
			db := database{}
			for i := range test.rows {
				db["box"] = append(db["box"], row{"login": fmt.Sprint("user", i)})
			}
			s := newSite(t, db, table{
				query: "SELECT 1 FROM box WHERE login = '%s'",
				find:  func(database, string, string, string) []string { return nil },
			})
			choose := func(_ Job, _ *copytable.Rule, _ copytable.Set, add func(string)) {
				for i := range test.keys {
					add(fmt.Sprint("key", i))
				}
			}
			memory := budget.New(budget.Config{Limit: limit, InUse: func() int64 { return 0 }})
			query := s.query()
			job := Job{
				Query:     query,
				Server:    s,
				Stored:    s.stored,
				Tables:    s.read(query),
				RowsDoubt: "some rows are hidden", // A copy with a doubt has no templates, so each key is a probe.
				Memory:    memory.NewReservation(""),
			}

			if _, err := updateWith(job, choose); !errors.Is(err, test.wantErr) {
				t.Errorf("got %v, want %v", err, test.wantErr)
			}
			if err := memory.NewReservation("").Reserve(limit); err != nil {
				t.Errorf("the update has kept a reservation: %v", err)
			}
		})
	}
}
