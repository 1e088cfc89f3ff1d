package copytable_test

import (
	"testing"

	"postraft/dict/internal/copytable"
)

// TestCopy_Lookup ensures that the most specific entry answers, and that a key has no answer wherever the entries do not determine it.
func TestCopy_Lookup(t *testing.T) {
	entries := map[string]string{
		"{delimiters}":                "+-",
		"{user}@{domain}":             "NOKEY",
		"{user}+{extension}@{domain}": "NOKEY",
		"{user}@a.test":               "OK {user}@b.test",
		"{user}+{extension}@a.test":   "OK {extension}.{user}",
		"ann@a.test":                  "OK {user}",
		"ann+{extension}@a.test":      "NOKEY",
		"root@{domain}":               "OK admin@{domain}",
		"josé@a.test":                 "OK jose",
	}
	for key, want := range map[string]string{
		"ann@a.test":    "OK {user}",
		"bob@a.test":    "OK bob@b.test",
		"bob+x@a.test":  "OK x.bob",
		"ann+x@a.test":  "NOKEY",
		"root@c.test":   "OK admin@c.test",
		"bob@c.test":    "NOKEY",
		"josé@a.test":   "OK jose",
		"root@a.test":   "RETRY", // Two templates compete.
		"jösé@a.test":   "RETRY",
		"Bob@a.test":    "RETRY",
		"bob @a.test":   "RETRY",
		"b+x-y@a.test":  "RETRY",
		"bob":           "RETRY", // No template has this form.
		"{user}@a.test": "RETRY",
		"{delimiters}":  "RETRY",
	} {
		if got := copytable.Open(func(key string) string { return entries[key] }).Lookup(key).Encode(); got != want {
			t.Errorf("%s: got %s, want %s", key, got, want)
		}
	}

	entries["{incomplete}"] = "some reason"
	incomplete := copytable.Open(func(key string) string { return entries[key] })
	if incomplete.Lookup("bob@a.test").Status != copytable.Unknown || incomplete.Lookup("ann@a.test").Status != copytable.Found {
		t.Error("an incomplete copy must answer exactly its stored keys")
	}
}
