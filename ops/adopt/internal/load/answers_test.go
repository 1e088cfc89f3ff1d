package load

import (
	"slices"
	"testing"

	"postraft/ops/opstest"
)

// TestSource_Lookup ensures that keys are folded and refused as Postfix does with and without smtputf8_enable.
func TestSource_Lookup(t *testing.T) {
	keys := []string{"ANN", "Ä", "\xe4", "missing"}
	found := Answer{Found: true, Value: "x"}
	for smtputf8, want := range map[bool][]Answer{true: {found, found, {}, {}}, false: {found, {}, found, {}}} {
		s := &Source{NoUTF8: !smtputf8, All: opstest.Pairs("ann", "x", "ä", "x", "\xe4", "x")}
		if got, err := s.Lookup(keys, smtputf8); err != nil || !slices.Equal(got, want) {
			t.Errorf("with UTF-8 %v: got %v, %v; want %v", smtputf8, got, err, want)
		}
	}
}
