package mta_test

import (
	"slices"
	"testing"

	"postraft/ops/relays/mta"
)

// TestHost_DefaultInstance ensures that a Host without settings uses the instance that Postfix's commands would use.
func TestHost_DefaultInstance(t *testing.T) {
	dir := newRelay(t).settings.ConfigDir
	t.Setenv("MAIL_CONFIG", dir)
	if got := new(mta.Host).Directories(t.Context()); !slices.Equal(got, []string{dir}) {
		t.Errorf("got %q, want %s", got, dir)
	}
}
