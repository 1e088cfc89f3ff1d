package mailaddr

import (
	"strings"
	"testing"

	"postraft/dict"
)

// FuzzQuote ensures that any text can be parsed, and that quoting protects any local part.
func FuzzQuote(f *testing.F) {
	f.Add(`a "b\ (c), <d>@[e]..`)
	f.Fuzz(func(t *testing.T, localPart string) {
		dict.RecipientAddresses(localPart)
		address := localPart + "@x.test"
		got := dict.RecipientAddresses(Quote(address))
		// Postfix reads any white space in quotes as a space.
		want := strings.NewReplacer("\t", " ", "\r", " ", "\n", " ").Replace(address)
		if len(got) != 1 || got[0] != want {
			t.Errorf("%q is read back as %q", address, got)
		}
	})
}
