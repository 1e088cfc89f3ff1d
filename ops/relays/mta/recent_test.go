package mta

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"postraft/dict/base/testkit"
	"postraft/ops/route"
	"postraft/ops/route/conf"
)

// TestLookup_SharedAnswers ensures that a request uses the answer of an earlier one only while the table is known to be unchanged.
func TestLookup_SharedAnswers(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		m := model{config: conf.Load(conf.Source{}), recent: &recentAnswers{}}
		var failure error
		askTwice := func(what, table string, wantRuns int) {
			t.Helper()
			runs := 0
			for range 2 {
				instance := inputs{}.newInstance(m, nil)
				instance.postmap.postfix = func(context.Context, string, io.Reader, ...string) ([]byte, string, error) {
					runs++
					return []byte("key\t" + what + "\n"), "", failure
				}
				answer, err := instance.lookup(t.Context(), route.Query{Table: table, Key: "key"})
				if !errors.Is(err, failure) || err == nil && answer.Value != what {
					t.Errorf("%s: got %+v, %v", what, answer, err)
				}
			}
			if runs != wantRuns {
				t.Errorf("%s: postmap ran %d times, want %d", what, runs, wantRuns)
			}
		}
		source := filepath.Join(t.TempDir(), "virtual")
		compile := func(content string, age time.Duration) {
			path := source + ".db"
			written := time.Now().Add(-age)
			if err := errors.Join(os.WriteFile(path, []byte(content), 0o644), os.Chtimes(path, written, written)); err != nil {
				t.Fatal(err)
			}
		}

		compile("1", time.Hour)
		askTwice("an old file", "hash:"+source, 1)
		compile("12", time.Hour)
		askTwice("a changed file with the same date", "hash:"+source, 1)
		compile("123", 0)
		askTwice("a file that is being written", "hash:"+source, 2)
		askTwice("a server", "ldap:users", 2)
		askTwice("a server within another table", "unionmap:{ldap:users}", 2)
		askTwice("a table without a file", "inline:{a=b}", 1)
		time.Sleep(recentFor + time.Second)
		askTwice("an expired answer", "inline:{a=b}", 1)
		failure = errors.New("killed")
		askTwice("a failure", "inline:{c=d}", 2)
	})
}
