package newdomains_test

import (
	"testing"

	"postraft/dict"
	"postraft/ops/staleness/newdomains"
)

// TestLists_HasSameDomains ensures that only a domain which is gained or lost makes two versions of a table differ.
func TestLists_HasSameDomains(t *testing.T) {
	one := newdomains.Lists(lists(t, dict.TypeHash, map[string]string{"a.test": "OK"}))
	for name, test := range map[string]struct {
		entries map[string]string
		isSame  bool
	}{
		"another value":               {entries: map[string]string{"a.test": "yes"}, isSame: true},
		"an alias":                    {entries: map[string]string{"a.test": "OK", "ann@a.test": "ann"}, isSame: true},
		"an alias for a local name":   {entries: map[string]string{"a.test": "OK", "root": "ann@a.test"}, isSame: true},
		"a domain":                    {entries: map[string]string{"a.test": "OK", "b.test": "OK"}},
		"a domain with its owner":     {entries: map[string]string{"a.test": "OK", "b.test": "ann@a.test"}},
		"a domain with a single part": {entries: map[string]string{"a.test": "OK", "localhost": "OK"}},
		"no domain":                   {},
	} {
		other := newdomains.Lists(lists(t, dict.TypeHash, test.entries))
		if one.HasSameDomains(other) != test.isSame || other.HasSameDomains(one) != test.isSame {
			t.Errorf("%s: want %v in both directions", name, test.isSame)
		}
	}
	for _, other := range []newdomains.Lists{nil, {listName: {}}, {"other": one[listName]}} {
		if one.HasSameDomains(other) || other.HasSameDomains(one) {
			t.Errorf("%v has the same domains", other)
		}
	}
}
