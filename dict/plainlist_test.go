package dict

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// TestParseRecipients_PlainLists ensures that the shortcut for plain lists gives the same result as the full parser.
func TestParseRecipients_PlainLists(t *testing.T) {
	const alphabet = "aaabbB\xe4+-@@..,,,,   " + aliasBlanks + aliasSpecials
	random := rand.New(rand.NewPCG(1, 2))
	for range 20_000 {
		text := make([]byte, random.IntN(9))
		for i := range text {
			text[i] = alphabet[random.IntN(len(alphabet))]
		}
		list := string(text)
		if got, want := ParseRecipients(list), parseAnyList(list); !slices.Equal(got, want) {
			t.Fatalf("%q: got %+v, want %+v", list, got, want)
		}
	}
}
