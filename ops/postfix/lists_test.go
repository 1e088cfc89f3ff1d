package postfix_test

import (
	"io/fs"
	"strings"
	"testing"

	"postraft/ops/postfix"
)

// TestLiteralDomains ensures that a name counts whether the list or one of its files has it, unless Postfix would not match it.
func TestLiteralDomains(t *testing.T) {
	readFile := func(path string) ([]byte, error) {
		if path != "/domains" {
			return nil, fs.ErrNotExist
		}
		return []byte("# retired.test\nb.test, C.test\nhash:/more\n"), nil
	}
	for list, want := range map[string]string{
		"A.test, localhost":           "a.test localhost",
		"a.test /domains d.test":      "a.test b.test c.test d.test",
		"/missing a.test":             "a.test",
		"!b.test /domains":            "c.test",
		"/domains !b.test c.test":     "b.test c.test",
		"!/domains":                   "",
		".a.test proxy:raft:domains":  "",
		"[192.0.2.1] static:any.test": "",
	} {
		if got := strings.Join(postfix.LiteralDomains(list, readFile), " "); got != want {
			t.Errorf("%s: got %q, want %q", list, got, want)
		}
	}
}
