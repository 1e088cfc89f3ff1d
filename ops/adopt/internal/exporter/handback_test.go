package exporter

import (
	"os"
	"path/filepath"
	"testing"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/plan"
)

// TestHandBack ensures that the text keeps its comments and order, that the database is built, and that an entry which the text cannot hold
// leaves both alone.
func TestHandBack(t *testing.T) {
	t.Parallel()
	const original = "# == Staff ==\n\nzoe@x  1\n# retired soon\nann@x  2\nbob@x  3\n"
	for name, test := range map[string]struct {
		entries   map[string]string
		want      string
		wantError string
	}{
		"changed": {
			entries: map[string]string{"zoe@x": "9", "ann@x": "2", "eve@x": "4"},
			want:    "# == Staff ==\n\nzoe@x  9\n# retired soon\nann@x  2\neve@x\t4\n",
		},
		"unwritable": {entries: map[string]string{"zoe@x": "1", "eve@x": "two\nlines"}, want: original, wantError: `entry "eve@x"`},
	} {
		postfix := adopttest.NewPostfix(t)
		table := dict.Name{Type: "hash", Map: postfix.Write("virtual", original)}
		postfix.Postmap(table.String())
		p, err := plan.New(postfix.Host(), plan.Options{})
		adopttest.Must(t, err)

		raftTable := fsm.DraftTable(tableOf(test.entries), dict.TypeHash, dict.Settings{})
		_, err = HandBack(t.Context(), p, Original{Name: table, RaftTable: "t"}, raftTable, nil)
		adopttest.WantError(t, name, err, test.wantError)
		text, err := os.ReadFile(table.Map)
		adopttest.Must(t, err)
		adopttest.WantEqual(t, name+": the text", string(text), test.want)
		value, _, err := postfix.Run.Lookup(t.Context(), table.String(), "zoe@x")
		adopttest.Must(t, err)
		adopttest.WantEqual(t, name+": the database", value, test.entries["zoe@x"])
		backups, _ := filepath.Glob(table.Map + ".2*Z")
		adopttest.WantEqual(t, name+": has a backup", len(backups) == 1, test.wantError == "")
	}
}

// TestWithComments ensures that a pattern file keeps the comments that its raft table lacks, each once and in its place.
func TestWithComments(t *testing.T) {
	for name, test := range map[string]struct{ table, file, want string }{
		"equal":        {table: "# a\n/a/ 1\n", file: "# a\n/a/ 1\n", want: "# a\n/a/ 1\n"},
		"lost comment": {table: "/a/ 1\n/n/ 3\n/b/ 2\n", file: "/a/ 1\n# b\n/b/ 2\n# end", want: "/a/ 1\n/n/ 3\n# b\n/b/ 2\n# end\n"},
		"deleted rule": {table: "/b/ 2\n", file: "# head\n/a/ 1\n/b/ 2\n", want: "# head\n/b/ 2\n"},
	} {
		adopttest.WantEqual(t, name, withComments(test.table, test.file), test.want)
	}
}
