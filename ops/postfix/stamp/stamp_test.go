package stamp

import (
	"strings"
	"testing"
)

// TestType ensures that a stamp gets a type that the site's Postfix has, and the built-in default wherever that works.
func TestType(t *testing.T) {
	for _, tc := range []struct{ builtin, installed, want string }{
		{builtin: "hash", installed: "btree cdb hash lmdb", want: "hash"},
		{builtin: "cdb", installed: "cdb lmdb", want: "cdb"},
		{builtin: "hash", installed: "cdb cidr lmdb", want: "lmdb"},
		{builtin: "hash", installed: "cdb cidr", want: "cdb"},
		{builtin: "dbm", installed: "dbm hash", want: "hash"},
		{builtin: "hash", installed: "cidr texthash", want: ""},
	} {
		if got := Type(tc.builtin, strings.Fields(tc.installed)); got != tc.want {
			t.Errorf("%+v: got %q", tc, got)
		}
	}
}

// TestIsMissing ensures that only a stamp which the reader opens before the mirror replaces a reload.
func TestIsMissing(t *testing.T) {
	for value, want := range map[string]bool{
		"":                                     false,
		"cidr:/m2, cidr:/other/m":              false,
		"hash:/m.stamp,cidr:/m":                false,
		"permit lmdb:/m.stamp,\n !cidr:/m":     false,
		Shielded("hash:/m.stamp") + ",cidr:/m": false,
		"cidr:/m":                              true,
		"127.0.0.1 /m":                         true,
		"cidr:/m hash:/m.stamp":                true,
		"hash:/n.stamp cidr:/m":                true,
		"texthash:/m.stamp cidr:/m":            true,
		"hash:/m.stamp proxy:cidr:/m":          true,
		"pipemap:{cidr:/m,static:permit}":      true,
	} {
		if got := IsMissing(value, "cidr:/m"); got != want {
			t.Errorf("IsMissing(%q) = %v", value, got)
		}
	}
}

// TestIsMissingIn ensures that a stamp in nested_header_checks counts for body_checks alone, and not for a proxied mirror.
func TestIsMissingIn(t *testing.T) {
	for _, test := range []struct {
		parameter, value, nested string
		want                     bool
	}{
		{parameter: BodyChecks, value: "pcre:/own, pcre:/m", nested: "hash:/m.stamp, pcre:/headers"},
		{parameter: BodyChecks, value: Shielded("hash:/m.stamp") + ",pcre:/m"},
		{parameter: BodyChecks, value: "pcre:/m", nested: "hash:/n.stamp", want: true},
		{parameter: BodyChecks, value: "proxy:pcre:/m", nested: "hash:/m.stamp", want: true},
		{parameter: "smtp_body_checks", value: "pcre:/m", nested: "hash:/m.stamp", want: true},
	} {
		values := map[string]string{test.parameter: test.value, NestedHeaderChecks: test.nested}
		if got := IsMissingIn(test.parameter, func(name string) string { return values[name] }, "pcre:/m"); got != test.want {
			t.Errorf("%+v: got %v", test, got)
		}
	}
}
