package budget_test

import (
	"fmt"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/dict/budget"
	"postraft/dict/tablefile"
)

// smallInputs returns a reservation whose inputs may have 1 MB.
func smallInputs() *budget.Reservation {
	checkInput := func(bytes int64) error {
		if bytes > mb {
			return budget.ErrExhausted
		}
		return nil
	}
	return budget.New(budget.Config{Limit: 1 << 40, CheckInput: checkInput}).NewReservation("")
}

// TestReaders_Rows ensures that the rows of a server without end are refused.
func TestReaders_Rows(t *testing.T) {
	value := []byte(strings.Repeat("v", 1000))
	_, err := dict.LoadRowsWithin(smallInputs(), func(add func(key, value []byte) error) error {
		for i := 0; ; i++ {
			if err := add(fmt.Append(nil, i), value); err != nil {
				return err
			}
		}
	})
	wantRefused(t, "endless rows", err)
}

// TestReaders_NeverPartial ensures that a file beyond the limit is an error in every format, even if bad lines may be skipped.
func TestReaders_NeverPartial(t *testing.T) {
	long := strings.Repeat("v", 1000)
	tests := []struct {
		name string
		typ  string
		line string // has one number
	}{
		{"text", dict.TypeHash, "key%d " + long},
		{"table.csv", dict.TypeHash, "user%d@example.com," + long},
		{"networks", dict.TypeCIDR, "2001:db8:%d::/48 " + long},
		{"repeats", dict.TypePCRE, "/(abcdefgh){500}%d/ OK"},
	}
	for _, tt := range tests {
		var text strings.Builder
		for i := range 2000 {
			fmt.Fprintf(&text, tt.line+"\n", i)
		}
		options := dict.SourceOptions{Lenient: true, Memory: smallInputs()}
		_, err := tablefile.Load(strings.NewReader(text.String()), tt.name, tt.typ, options, tablefile.Options{})
		wantRefused(t, tt.name, err)
	}
}
