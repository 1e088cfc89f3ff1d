package lint_test

import (
	"iter"
	"maps"
	"testing"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/check"
	"postraft/ops/check/internal/checktest"
)

// TestReview_SingleNetwork ensures that a blocked network reports the rules that it newly hides, whether it is permanent or temporary.
func TestReview_SingleNetwork(t *testing.T) {
	t.Parallel()
	site := checktest.Hosting()
	site.More["networks"] = "23.1.0.7 OK\n2a00::7 OK\n23.2.0.7 554 go away\n23.3.0.0/16 REJECT\n23.3.0.7 OK"
	opened, before := site.Open(t)
	block := dict.Layer{Value: []byte("REJECT"), Rank: 1}
	for network, want := range map[string]string{
		"23.1.0.0/24": "shadowed-rule 23.1.0.7",
		"2a00::/32":   "shadowed-rule 2a00::7",
		"23.2.0.0/24": "",
		"23.3.0.0/24": "",
		"23.1.0.8":    "",
	} {
		for _, item := range []dict.Item{{Permanent: block}, {Temporary: block, Expires: time.Now().Add(time.Hour)}} {
			editor := before["networks"].EditItems()
			editor.Set([]byte(network), item)
			after := maps.Clone(before)
			after["networks"] = editor.Table()
			changes := func(yield func(fsm.Change) bool) { yield(fsm.NewChange([]byte(network), dict.Item{}, item)) }
			change := check.Change{Before: before.Table, After: after.Table, Entries: map[string]iter.Seq[fsm.Change]{"networks": changes}}
			if got := checktest.Summarize(check.Review(t.Context(), opened, change)); got != want {
				t.Errorf("%s with the expiry %v: got %q, want %q", network, item.Expires, got, want)
			}
		}
	}
}
