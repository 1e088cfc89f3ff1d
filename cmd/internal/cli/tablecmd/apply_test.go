package tablecmd

import (
	"testing"

	"postraft/ops/tables"
)

// TestVerbFor ensures that a refused apply and the question of an import say what others have done to an entry.
func TestVerbFor(t *testing.T) {
	for _, test := range []struct {
		reversal tables.Reversal
		want     string
	}{
		{tables.Reversal{Now: new("OK"), IsNew: true}, "added"},
		{tables.Reversal{Now: new("OK"), File: new("HOLD"), IsNew: true}, "added"},
		{tables.Reversal{File: new("OK")}, "deleted"},
		{tables.Reversal{Now: new("OK"), File: new("HOLD")}, "changed"},
		{tables.Reversal{Now: new("OK")}, "changed"}, // The file has deleted it.
	} {
		if got := verbFor(test.reversal); got != test.want {
			t.Errorf("%+v: got %q, want %q", test.reversal, got, test.want)
		}
	}
}
