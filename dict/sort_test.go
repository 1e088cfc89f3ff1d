package dict_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"postraft/dict"
)

// TestLoadSource_Order ensures that keys of any shape come out sorted, each with the value of its first line.
func TestLoadSource_Order(t *testing.T) {
	pieces := []string{"a", "b", "ab", "z", "é", "0", "@example.com", "a-long-shared-part-of-many-keys"}
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 0))
		choices := pieces[:2+random.IntN(len(pieces)-1)]
		prefix := strings.Repeat("user", random.IntN(4))
		maxPieces := 1 + random.IntN(12)
		want := map[string]string{}
		var text strings.Builder
		for line := range random.IntN(5000) {
			key := prefix
			for range 1 + random.IntN(maxPieces) {
				key += choices[random.IntN(len(choices))]
			}
			fmt.Fprintln(&text, key, line)
			if _, seen := want[key]; !seen {
				want[key] = fmt.Sprint(line)
			}
		}

		source, _, err := dict.LoadSource(strings.NewReader(text.String()), dict.SourceOptions{Lenient: true})
		if err != nil {
			t.Fatal(err)
		}
		var keys []string
		for key, value := range source.All() {
			keys = append(keys, string(key))
			if string(value) != want[string(key)] {
				t.Fatalf("seed %d: %s has the value of line %s, want %s", seed, key, value, want[string(key)])
			}
		}
		if !slices.Equal(keys, slices.Sorted(maps.Keys(want))) {
			t.Fatalf("seed %d: the keys are not sorted, or not unique", seed)
		}
	}
}
