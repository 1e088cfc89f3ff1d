package mta

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"postraft/ops/route"
	"postraft/ops/route/conf"
)

// TestBatch_FailingTable ensures that a table which keeps failing is given up after a few runs of postmap(1), that every key then gets an
// error, and that one bad key does not spoil the others.
func TestBatch_FailingTable(t *testing.T) {
	const keys = 300
	for name, test := range map[string]struct {
		fails      func(run int, input string) bool
		wantErrors int
		maxRuns    int
	}{
		"from the start": {fails: func(int, string) bool { return true }, wantErrors: keys, maxRuns: maxFailures},
		"after a while":  {fails: func(run int, _ string) bool { return run > 5 }, wantErrors: keys - 5, maxRuns: 5 + maxFailures},
		"in a batch": {
			fails:      func(run int, _ string) bool { return run > singleLookups },
			wantErrors: keys - singleLookups,
			maxRuns:    singleLookups + maxFailures,
		},
		"for one key": {fails: func(_ int, input string) bool { return strings.Contains(input, "key100\n") }, wantErrors: 1, maxRuns: keys + 1},
	} {
		instance := inputs{}.newInstance(model{config: conf.Load(conf.Source{})}, nil)
		runs := 0
		instance.postmap.postfix = func(_ context.Context, _ string, stdin io.Reader, _ ...string) ([]byte, string, error) {
			runs++
			input, err := io.ReadAll(stdin)
			if err != nil || test.fails(runs, string(input)) {
				return nil, "postmap: fatal: query error", errors.New("exit status 1")
			}
			return nil, "", nil
		}

		lookup := instance.Tracer(t.Context()).Lookup
		var failed int
		instance.Batch(t.Context(), func() {
			failed = 0
			for i := range keys {
				if _, err := lookup(route.Query{Table: "ldap:users", Key: fmt.Sprint("key", i)}); err != nil {
					failed++
				}
			}
		})
		if failed != test.wantErrors || runs > test.maxRuns {
			t.Errorf("%s: %d errors after %d runs, want %d after at most %d", name, failed, runs, test.wantErrors, test.maxRuns)
		}
	}
}
