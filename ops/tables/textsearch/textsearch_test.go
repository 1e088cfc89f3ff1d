package textsearch_test

import (
	"testing"

	"postraft/ops/tables/textsearch"
)

// TestMatcher_IsIn ensures that a search ignores case, and nothing else, in short and long texts.
func TestMatcher_IsIn(t *testing.T) {
	tests := []struct {
		wanted string
		text   string
		want   bool
	}{
		{wanted: "aZ", text: "Az", want: true},
		{wanted: "az@example", text: "AZ@EXAMPLE.COM", want: true},
		{wanted: "müller", text: "MÜLLER@example.com", want: true},
		{wanted: "strasse", text: "info@example.Straße", want: true},
		{wanted: "\xffa", text: "not UTF-8: \xffA", want: true},
		{wanted: "`", text: "the byte before A: @"},
		{wanted: "{", text: "the byte after Z: ["},
		{wanted: "muller", text: "müller@example.com"},
	}
	for _, test := range tests {
		if got := textsearch.New([]byte(test.wanted)).IsIn([]byte(test.text)); got != test.want {
			t.Errorf("%q in %q: got %v", test.wanted, test.text, got)
		}
	}
}

// TestMatcher_MayBeIn ensures that the filter passes a matching key however it is split, and rules out an unrelated run.
func TestMatcher_MayBeIn(t *testing.T) {
	key := []byte("Jörg.Annan@Example.com")
	for _, wanted := range []string{"JÖRG", "g.annan@ex", "nan", ".com"} {
		matcher := textsearch.New([]byte(wanted))
		for start := range len(key) + 1 {
			for end := start; end <= len(key); end++ {
				if !matcher.MayBeIn(key[:start], key[end:], key[start:end]) {
					t.Errorf("%q is ruled out in %q %q %q", wanted, key[:start], key[start:end], key[end:])
				}
			}
		}
		if matcher.MayBeIn([]byte("b"), []byte("@far.test"), []byte("ob ea ill")) {
			t.Errorf("%q is not ruled out in an unrelated run", wanted)
		}
	}
}

// TestAddressFilter ensures that both filters pass each spelling of an address, and that only a whole list rules out longer words.
func TestAddressFilter(t *testing.T) {
	inList := textsearch.AddressFilter("ann@example.com")
	inRun := textsearch.AddressRunFilter("ann@example.com")
	for list, want := range map[string]struct{ inList, inRun bool }{
		"joann@far.test, ANN@Example.com": {inList: true, inRun: true},
		`"ann" @ example.com`:             {inList: true, inRun: true},
		`a\nn@example.com`:                {inList: true, inRun: true},
		"joann@example.com":               {inRun: true},
		"ann2@example.com":                {inRun: true},
		"bob@example.com":                 {},
	} {
		if got := inList([]byte(list)); got != want.inList {
			t.Errorf("AddressFilter(%s) = %v", list, got)
		}
		if got := inRun(nil, nil, []byte(list)); got != want.inRun {
			t.Errorf("AddressRunFilter(%s) = %v", list, got)
		}
	}
}
