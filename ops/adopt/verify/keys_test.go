package verify

import (
	"fmt"
	"slices"
	"testing"

	"postraft/dict"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/load"
)

// TestVerifyKeys ensures that there are always enough keys, none of the absent ones is held, and rules get keys that
// match each of them.
func TestVerifyKeys(t *testing.T) {
	rules := &load.Source{Type: dict.TypePCRE, Text: []byte(`/^a[bc]{2}(x|yy)+@\d\.test$/ 1
if !/^q/
/(?<=foo)bar\.baz/ 2
endif
,/path/, 3
`)}
	nets := &load.Source{Type: dict.TypeCIDR, Text: []byte("10.1.0.0/16 a\n[2001:db8::]/32 b\n255.255.255.255 c\n::/0 d\n")}
	for _, source := range []*load.Source{rules, nets} {
		keys, absent := testKeys(source, []*load.Source{rules, nets})
		if absent < absentKeys || len(keys) <= absent {
			t.Errorf("%d keys, %d of them absent", len(keys), absent)
		}
		seen := map[string]bool{}
		for _, key := range keys {
			if seen[key] {
				t.Errorf("%s twice", key)
			}
			seen[key] = true
		}
		for _, want := range []string{"abbx@0.test", "ABBX@0.TEST", "foobar.baz", "/path/", "10.1.0.0", "10.1.255.255",
			"10.0.255.255", "10.2.0.0", "2001:db8::", "2001:db9::", "255.255.255.255"} {
			if !seen[want] {
				t.Errorf("%s is not asked for", want)
			}
		}
	}
}

// TestVerifyKeys_Text ensures that the keys of lines that gave no entry are asked for too, beside those of the database.
func TestVerifyKeys_Text(t *testing.T) {
	t.Parallel()
	g := adopttest.NewPostfix(t)
	g.Postmap("hash:" + g.Write("v", "old 1\nroot: 2\n"))
	s, err := load.Table(t.Context(), g.Run, dict.Name{Type: "hash", Map: g.Write("v", "new 1\n\"a b\" \xe4\nalone\n")}, true)
	if err != nil {
		t.Fatal(err)
	}
	keys, _ := testKeys(s, nil)
	if first := slices.Sorted(slices.Values(keys[:5])); fmt.Sprint(first) != `["a b" alone new old root:]` {
		t.Errorf("%q", first)
	}
}

// TestVerifyKeys_Sample ensures that a sample is spread over all entries, and leaves its source as it was.
func TestVerifyKeys_Sample(t *testing.T) {
	source := &load.Source{Kind: load.SourceServer, Entries: 100, ExtraKeys: []string{"extra"}}
	source.All = func(yield func(key, value []byte) bool) {
		for i := range source.Entries {
			if !yield(fmt.Appendf(nil, "key%02d", i), nil) {
				return
			}
		}
	}

	keys, _ := testKeys(source.Sample(10), nil)

	for key, want := range map[string]bool{"key00": true, "key01": false, "key99": true, "extra": false} {
		adopttest.WantEqual(t, "whether the sample has "+key, slices.Contains(keys, key), want)
	}
	adopttest.WantList(t, "the extra keys of the source", source.ExtraKeys, []string{"extra"})
}
