package dict_test

import (
	"testing"

	"postraft/dict"
)

// TestStrayText ensures that comments, quotes and pasted spaces are named, and that ordinary values with such characters are not.
func TestStrayText(t *testing.T) {
	for value, want := range map[string]string{
		"db.example.com # the new one":     "text from # onward",
		"# off":                            "text from # onward",
		"\u00a0db.example.com":             "no-break space (U+00A0)",
		`"secret"`:                         "pair of quotes",
		`'a.example', 'b.example'`:         "pair of quotes",
		`hash:"/etc/aliases"`:              "pair of quotes",
		"":                                 "",
		"pass#word":                        "",
		`"/usr/bin/deliver" -d "$USER"`:    "",
		"SELECT 'x' FROM t WHERE k = '%s'": "",
	} {
		if got, _ := dict.StrayText(value); got != want {
			t.Errorf("%q: got %q, want %q", value, got, want)
		}
	}
}
