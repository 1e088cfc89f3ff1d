package lagfilter_test

import (
	"strings"
	"testing"

	"postraft/ops/postfix/lagfilter"
)

// unconditional is the filter that a stored configuration may give to virtual(8).
const unconditional = "pipemap:{regexp:$config_directory/postraft-lag.regexp,static:{4.1.1 unknown user; the mirror may be out of date}}"

// TestRemove ensures that the filters of all versions are removed, and that the site's own stay.
func TestRemove(t *testing.T) {
	const own = "pcre:/etc/postfix/statuses"
	filters := []string{own, unconditional, lagfilter.ForMailboxTable("boxes"), lagfilter.ForAliases("hash:/m", "proxy:raft:aliases")}
	if got := lagfilter.Remove(strings.Join(filters, ", ")); got != own {
		t.Errorf("got %q", got)
	}
}

// TestRemoveUnconditional ensures that only the unconditional filter is recognized and removed, wherever it stands.
func TestRemoveUnconditional(t *testing.T) {
	current := lagfilter.ForMailboxTable("boxes")
	for value, want := range map[string]string{
		unconditional:                  "",
		"$default, " + unconditional:   "$default",
		unconditional + ", static:own": "static:own",
		"$default, " + current:         "$default, " + current,
	} {
		if got := lagfilter.RemoveUnconditional(value); got != want {
			t.Errorf("RemoveUnconditional(%q) = %q", value, got)
		}
		if got := lagfilter.HasUnconditional(value); got != (value != want) {
			t.Errorf("HasUnconditional(%q) = %v", value, got)
		}
	}
}
