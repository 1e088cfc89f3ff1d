package stale_test

import (
	"testing"

	"postraft/dict/stale"
)

// TestIsLastTable ensures that the names which a migration chooses are recognized, and that similar names of a site are not.
func TestIsLastTable(t *testing.T) {
	for name, want := range map[string]bool{
		stale.LastTableName("relay_recipient_maps", 1): true,
		stale.LastTableName("local_recipient_maps", 1): true,
		stale.LastTableName("virtual_mailbox_maps", 1): true,
		stale.LastTableName("virtual_alias_maps", 2):   true,
		"last_login":               false,
		"last_relay_recipient.old": false,
	} {
		if got := stale.IsLastTable(name); got != want {
			t.Errorf("IsLastTable(%q) = %v, want %v", name, got, want)
		}
	}
}
