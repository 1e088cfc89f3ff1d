package tables_test

import (
	"slices"
	"testing"
	"time"

	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/opstest"
	"postraft/ops/tables"
)

// TestImportTable_Drift ensures that an import reports exactly the changes of others that it reverts, and is not refused for them.
func TestImportTable_Drift(t *testing.T) {
	put := func(key, value string) tables.Operation {
		return &tables.WriteEntry{Table: "t", Key: []byte(key), Value: []byte(value)}
	}
	importing := func(options tables.ImportOptions, entries ...string) tables.Operation {
		return &tables.ImportTable{Table: "t", Options: options, Entries: opstest.Pairs(entries...)}
	}
	whole := tables.ImportOptions{}
	merge := tables.ImportOptions{Merge: true}
	edit := tables.ImportOptions{Accept: func(string) bool { return true }}
	ban := tables.Details{Expires: time.Date(2099, 1, 1, 0, 0, 0, 0, time.UTC)}

	// Each case begins with an import of a=1 and b=1. The last step must revert the changes of the wanted keys.
	for name, test := range map[string]struct {
		steps []tables.Operation
		want  []string
	}{
		"own edits":      {steps: []tables.Operation{importing(whole, "a", "2", "c", "1")}},
		"added":          {steps: []tables.Operation{put("c", "1"), importing(whole, "a", "2", "b", "1")}, want: []string{"c"}},
		"changed":        {steps: []tables.Operation{put("a", "2"), importing(whole, "a", "1", "b", "2")}, want: []string{"a"}},
		"kept in a file": {steps: []tables.Operation{put("a", "2"), importing(whole, "a", "2", "b", "2")}},
		"deleted": {
			steps: []tables.Operation{&tables.WriteEntry{Table: "t", Key: []byte("b")}, importing(whole, "a", "1", "b", "1")},
			want:  []string{"b"},
		},
		"temporary": {
			steps: []tables.Operation{&tables.WriteEntry{Table: "t", Key: []byte("a"), Value: []byte("2"), Details: ban}, importing(whole, "b", "1")},
		},
		"before the last import": {steps: []tables.Operation{put("c", "1"), importing(whole, "a", "2", "c", "1"), importing(whole, "a", "2")}},
		"merged by others":       {steps: []tables.Operation{importing(merge, "c", "1"), importing(whole, "a", "1")}, want: []string{"c"}},
		"edited by others": {
			steps: []tables.Operation{importing(edit, "a", "1", "b", "1", "c", "1"), importing(whole, "a", "1")},
			want:  []string{"c"},
		},
		"put before an edit": {
			steps: []tables.Operation{put("c", "1"), importing(edit, "a", "2", "b", "1", "c", "1"), importing(whole, "a", "2", "b", "1")},
			want:  []string{"c"},
		},
		"merge over a put":   {steps: []tables.Operation{put("a", "2"), put("c", "1"), importing(merge, "a", "3")}, want: []string{"a"}},
		"merge over a merge": {steps: []tables.Operation{importing(merge, "a", "2"), importing(merge, "a", "3")}},
		"watched file":       {steps: []tables.Operation{put("c", "1"), importing(tables.ImportOptions{Way: fsm.WayWatchFile}, "a", "1")}},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) {
				node := opstest.NewNode(t, nil)
				result := opstest.Execute(t, node, importing(whole, "a", "1", "b", "1"))
				for _, step := range test.steps {
					result = opstest.Execute(t, node, step)
				}
				var got []string
				if result.Import.Drift != nil {
					for _, reversal := range result.Import.Drift.Reverts {
						got = append(got, reversal.Key)
						if reversal.Index == 0 {
							t.Errorf("the change of %s has no author", reversal.Key)
						}
					}
				}
				if !slices.Equal(got, test.want) || result.Applied.Drift.Len() > 0 {
					t.Errorf("got %q, want %q; drift of an apply: %+v", got, test.want, result.Applied.Drift)
				}
			})
		})
	}
}

// TestImportTable_DriftAfterApply ensures that a change of others is still reported after any number of applies have kept it, and that
// the edits of the applied file are not.
func TestImportTable_DriftAfterApply(t *testing.T) {
	for name, typ := range map[string]string{"t": "hash", "t.cidr": "cidr"} {
		testkit.Simulate(t, func(t *testing.T) {
			n := on(newCluster(t, 1).Leader())
			mustDeploy(t, n, name, "::1 a\n::2 a\n::3 a\n")
			execute(t, n, writeOp("::1", "changed", tables.Details{}))
			execute(t, n, writeOp("::2", "", tables.Details{}))
			execute(t, n, writeOp("::9", "added", tables.Details{}))
			mustDeploy(t, n, name, "::1 a\n::2 a\n::3 b\n")
			mustDeploy(t, n, name, "::1 a\n::2 a\n::3 b\n::4 a\n")

			drift := execute(t, n, importOp(t, "", "::1 a\n::2 a\n::3 c\n", tables.ImportOptions{Type: typ})).Import.Drift
			if drift == nil || drift.Len() != 3 || slices.ContainsFunc(drift.Reverts, func(r tables.Reversal) bool { return r.Index == 0 }) {
				t.Errorf("%s: the import reports %+v", name, drift)
			}
		})
	}
}
