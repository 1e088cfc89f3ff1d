package literal_test

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"postraft/dict/pattern/internal/bitset"
	"postraft/dict/pattern/internal/literal"
)

// TestSearch_EqualsStrings ensures that both searches agree with package strings. The largest list has more nodes than get
// a full transition table.
func TestSearch_EqualsStrings(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	text := func(alphabet string, maxLen int) string {
		b := make([]byte, 1+random.IntN(maxLen))
		for i := range b {
			b[i] = alphabet[random.IntN(len(alphabet))]
		}
		return string(b)
	}
	lower := strings.NewReplacer("A", "a", "Z", "z")
	for _, count := range []int{0, 1, 10, 1000} {
		var words []string
		for len(words) < count {
			if word := text("az\xe9", 12); !slices.Contains(words, word) {
				words = append(words, word)
			}
		}
		trie, automaton := literal.NewTrie(words), literal.NewAutomaton(words)
		seen := bitset.New(automaton.Len())
		for range 100 {
			key := text("aazzAZ\xe9\xe9\xe9\xc9", 60)
			folded := lower.Replace(key)
			var wantPrefixes, wantContained []int32
			for i, word := range words {
				if strings.HasPrefix(folded, word) {
					wantPrefixes = append(wantPrefixes, int32(i))
				}
				if strings.Contains(folded, word) {
					wantContained = append(wantContained, int32(i))
				}
			}
			prefixes := trie.AppendPrefixes(nil, []byte(key))
			contained := automaton.AppendContained(nil, []byte(key), seen)
			slices.Sort(prefixes)
			slices.Sort(contained)
			if !slices.Equal(prefixes, wantPrefixes) || !slices.Equal(contained, wantContained) {
				t.Fatalf("%d words, key %q: prefixes %v, want %v; contained %v, want %v",
					count, key, prefixes, wantPrefixes, contained, wantContained)
			}
		}
	}
}
