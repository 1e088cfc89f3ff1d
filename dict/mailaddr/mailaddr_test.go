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

// TestCut ensures that an address is split at its last "@", and that only KeyDomain takes a bare name for a domain.
func TestCut(t *testing.T) {
	tests := []struct{ text, localPart, domain, keyDomain string }{
		{text: "ann@example.com", localPart: "ann", domain: "example.com", keyDomain: "example.com"},
		{text: "ann@a.test@b.test", localPart: "ann@a.test", domain: "b.test", keyDomain: "b.test"},
		{text: "@example.com", domain: "example.com", keyDomain: "example.com"},
		{text: "ann@", localPart: "ann"},
		{text: "example.com", localPart: "example.com", keyDomain: "example.com"},
		{text: ""},
	}
	for _, test := range tests {
		localPart, domain, hasAt := Cut(test.text)
		if localPart != test.localPart || domain != test.domain || hasAt != strings.Contains(test.text, "@") {
			t.Errorf("Cut(%q) = %q, %q, %t", test.text, localPart, domain, hasAt)
		}
		if got := KeyDomain([]byte(test.text)); string(got) != test.keyDomain {
			t.Errorf("KeyDomain(%q) = %q, want %q", test.text, got, test.keyDomain)
		}
	}
}

// TestIsDomain ensures that a domain is a hostname with a top-level domain.
func TestIsDomain(t *testing.T) {
	for _, name := range []string{"example.com", "bücher.example", "a_b.1.example", "пример.рф", "example.xn--p1ai"} {
		if !IsDomain(name) {
			t.Errorf("%q is refused", name)
		}
	}
	for _, name := range []string{"", "root", "192.0.2", "a.1b", ".example.com", "example.com.", "a@example.com", "-a.example"} {
		if IsDomain(name) {
			t.Errorf("%q is accepted", name)
		}
	}
}
