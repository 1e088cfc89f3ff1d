package postcmd

import (
	"maps"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// TestQuery ensures that genuine postmap's answers find their keys, and that a miss is told from a failure.
func TestQuery(t *testing.T) {
	t.Parallel() // A Postfix command that fails sleeps for a second.
	if _, err := os.Stat(PostfixCommand("postmap")); err != nil {
		t.Skip("needs Postfix")
	}
	dir := t.TempDir()
	mainCF := filepath.Join(dir, "main.cf")
	if err := os.WriteFile(mainCF, []byte("myhostname = mx.example.com\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	// Postfix waits for a file that has just been written.
	if err := os.Chtimes(mainCF, time.Time{}, time.Now().Add(-time.Hour)); err != nil {
		t.Fatal(err)
	}
	const table = "inline:{a=1, -s=2}"
	for _, test := range []struct {
		query Query
		want  map[string]string // nil for an error
	}{
		{query: Query{Table: table, Keys: []string{"A", "none", "-s", "A"}}, want: map[string]string{"A": "1", "-s": "2"}},
		{query: Query{Table: table, Keys: []string{"A"}, KeepCase: true}, want: map[string]string{}},
		{query: Query{Table: "static:x\ny", Keys: []string{"a", "a\tb"}}, want: map[string]string{"a": "x\ny", "a\tb": "x\ny"}},
		{query: Query{Table: table, Keys: []string{"a\nb"}}},
		{query: Query{Table: "fail:x", Keys: []string{"a"}}},
	} {
		got, err := Commands(dir).Query(t.Context(), test.query)
		if (err != nil) != (test.want == nil) || !maps.Equal(got.Values, test.want) {
			t.Errorf("%+v: got %q, %v; want %q", test.query, got.Values, err, test.want)
		}
	}
}
