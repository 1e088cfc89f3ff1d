package mta

import (
	"context"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"postraft/dict/fallback"
	"postraft/ops/route"
)

// hangingInstance returns an instance in which neither the stock proxymap(8) nor postmap(1) ever answers.
func hangingInstance(t *testing.T) *Instance {
	instance := instanceWith(nil)
	t.Cleanup(instance.Close)
	instance.private.Dial = func(context.Context) (net.Conn, error) {
		conn, _ := net.Pipe()
		return conn, nil
	}
	instance.postmap.postfix = func(ctx context.Context, _ string, _ io.Reader, _ ...string) ([]byte, string, error) {
		<-ctx.Done()
		return nil, "", ctx.Err()
	}
	return instance
}

// oneCopy is a fallback copy that has every key. Its server has shown no trouble yet.
type oneCopy struct {
	table string
}

func (c oneCopy) Has(table string) bool {
	return table == c.table
}

func (oneCopy) IsSuspect(string) bool {
	return false
}

func (oneCopy) Lookup(string, []byte) (fallback.Answer, error) {
	return fallback.Answer{Found: true, Value: "from the copy"}, nil
}

// TestInstance_Unresponsive ensures that a request waits only once for a table whose server hangs, long before its own deadline. The
// table's fallback copy then answers, and a table without one fails.
func TestInstance_Unresponsive(t *testing.T) {
	const maxWait = 20 * time.Second
	for _, test := range []struct {
		table     string
		wantValue string
		wantError bool
	}{
		{table: "proxy:ldap:copied", wantValue: "from the copy"},
		{table: "proxy:ldap:other", wantError: true},
		{table: "ldap:other", wantError: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
			defer cancel()
			instance := hangingInstance(t)
			instance.fallbacks = oneCopy{table: "ldap:copied"}

			began := time.Now()
			for _, key := range []string{"ann", "bob", "carol"} {
				answer, err := instance.Tracer(ctx).Lookup(route.Query{Table: test.table, Key: key})
				if answer.Value != test.wantValue || (err != nil) != test.wantError {
					t.Errorf("%+v: the answer for %s is %q, %v", test, key, answer.Value, err)
				}
			}
			if waited := time.Since(began); waited > maxWait {
				t.Errorf("%s: the lookups took %v, want at most %v", test.table, waited, maxWait)
			}
		})
	}
}
