package stale_test

import (
	"slices"
	"strings"
	"testing"

	"postraft/dict/stale"
)

// editOf returns an edit that adds entries such as "key=value".
func editOf(table string, entries ...string) stale.Edit {
	values := map[string][]byte{}
	for _, entry := range entries {
		key, value, _ := strings.Cut(entry, "=")
		values[key] = []byte(value)
	}
	lookup := func(key []byte) ([]byte, bool) {
		value, found := values[string(key)]
		return value, found
	}
	return stale.Edit{Table: table, Lookup: lookup}
}

// TestSearch ensures that a search remembers an edit exactly while Postfix looks for a recipient whom that edit adds.
func TestSearch(t *testing.T) {
	rule := &stale.Rule{
		Delimiters:  "+",
		Deciders:    map[string]stale.Decider{"raft:boxes": {}},
		AccessLists: map[string]stale.AccessList{"raft:access": {RaftTable: "access"}},
	}
	edits := []stale.Edit{
		editOf("virtual", "jobs@a.test", "ann+cv@a.test", "desk", "@all.test"),
		editOf("access", "kim@a.test=OK", "spam@a.test=REJECT"),
	}
	// Each miss is TABLE:KEY.
	for misses, want := range map[string]string{
		"virtual:jobs@a.test boxes:@a.test":                         "virtual",
		"virtual:JOBS@A.test boxes:@A.test":                         "virtual",
		"virtual:jobs+x@a.test virtual:jobs@a.test other:a.test":    "virtual",
		"virtual:ann+cv@a.test virtual:ann@a.test boxes:@a.test":    "virtual",
		"virtual:ann+x@a.test virtual:ann@a.test boxes:@a.test":     "",
		"virtual:desk@a.test virtual:desk boxes:@a.test":            "virtual",
		"virtual:nobody@all.test":                                   "virtual",
		"virtual:nobody@sub.all.test":                               "",
		"virtual:jobs@a.test virtual:jobs2@a.test boxes:@a.test":    "",
		"virtual:jobs@a.test virtual:jobs@b.test boxes:@b.test":     "",
		"boxes:jobs@a.test":                                         "virtual",
		"other:jobs@a.test":                                         "",
		"access:kim@a.test access:a.test access:kim@":               "access",
		"access:spam@a.test access:a.test access:spam@":             "",
		"virtual:jobs@a.test virtual:jobs@a.test boxes:jobs@a.test": "virtual",
	} {
		var search stale.Search
		for _, word := range strings.Fields(misses) {
			table, key, _ := strings.Cut(word, ":")
			miss := stale.Miss{Table: "raft:" + table, RaftTable: table, Key: []byte(key)}
			search.RecordMiss(rule, miss)
			for _, edit := range edits {
				search.RecordEdit(rule, miss, edit)
			}
		}
		var got []string
		for _, edit := range search.Edits() {
			got = append(got, edit.Table)
		}
		if !slices.Equal(got, strings.Fields(want)) {
			t.Errorf("%s: got %q, want %q", misses, got, want)
		}
	}
}
