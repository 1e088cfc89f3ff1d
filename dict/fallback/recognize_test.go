package fallback_test

import (
	"testing"

	"postraft/dict"
	"postraft/dict/fallback"
)

// TestIsCopy ensures that a copy is recognized by its name or its header, and that a similar table of the operator's is not.
func TestIsCopy(t *testing.T) {
	for _, test := range []struct {
		name   string
		header string
		want   bool
	}{
		{name: "fallback.alias.3f9c01", want: true},
		{name: "eu.fallback.alias.cf.3f9c01", want: true},
		{name: "alias-mx2", header: "0123456789abcdef", want: true},
		{name: "fallback.transport"},
		{name: "fallback.decade"},
		{name: "fallback.transport.backup"},
		{name: "glossary", header: "what a word means, in one line"},
	} {
		item := func(key []byte) dict.Item {
			if string(key) != "{definition}" || test.header == "" {
				return dict.Item{}
			}
			return dict.PlainItem([]byte(test.header))
		}
		if got := fallback.IsCopy(test.name, item); got != test.want {
			t.Errorf("%+v: got %v", test, got)
		}
	}
}
