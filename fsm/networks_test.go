package fsm_test

import (
	"slices"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
)

// cidrTable returns a cidr table with a text, and with single networks.
func cidrTable(t *testing.T, text string, networks map[string]dict.Item) *fsm.Table {
	t.Helper()
	lines, err := packed.Build(pattern.Entries([]byte(text)))
	if err != nil {
		t.Fatal(err)
	}
	return withNetworks(fsm.DraftTable(lines, dict.TypeCIDR, dict.Settings{}), networks)
}

func withNetworks(table *fsm.Table, networks map[string]dict.Item) *fsm.Table {
	editor := table.EditItems()
	for network, item := range networks {
		editor.Set([]byte(network), item)
	}
	return editor.Table()
}

// ranked returns the item of a permanent network.
func ranked(rank uint64, value string) dict.Item {
	return dict.Item{Permanent: dict.Layer{Value: []byte(value), Rank: rank}}
}

// banned returns an item with a temporary REJECT on top.
func banned(rank uint64, item dict.Item) dict.Item {
	item.Temporary = dict.Layer{Value: []byte("REJECT"), Rank: rank}
	item.Expires = time.Date(2030, 1, 31, 18, 0, 0, 0, time.UTC)
	return item
}

func matchAddress(t *testing.T, table *fsm.Table, address string) pattern.Match {
	t.Helper()
	match, err := table.Match([]byte(address), 0)
	if err != nil {
		t.Fatal(err)
	}
	return match
}

// TestNetworks_Order ensures that the network with the highest rank answers before the text, and that the listing agrees.
func TestNetworks_Order(t *testing.T) {
	table := cidrTable(t, "192.0.0.0/8 text\n", map[string]dict.Item{
		"192.0.2.0/24":    ranked(2, "wide"),
		"192.0.2.1":       ranked(1, "older"),
		"192.0.2.2":       ranked(3, "newer"),
		"192.0.2.3":       banned(4, ranked(1, "hidden")),
		"198.51.100.0/24": ranked(5, "first in key order"),
		"198.51.100.0/25": ranked(5, "second in key order"),
		"2001:db8::/32":   ranked(1, "IPv6"),
		"2001:db8::1":     ranked(2, "IPv6 host"),
	})
	for address, want := range map[string]string{
		"192.0.2.1":    "wide",
		"192.0.2.2":    "newer",
		"192.0.2.3":    "REJECT",
		"192.0.3.1":    "text",
		"198.51.100.1": "first in key order",
		"2001:db8::2":  "IPv6",
		"2001:db8::1":  "IPv6 host",
		"203.0.113.1":  "",
		"host.example": "",
	} {
		if got := matchAddress(t, table, address).Value; string(got) != want {
			t.Errorf("%s: got %q, want %q", address, got, want)
		}
		if got := matchAddress(t, table.Listing(), address).Value; string(got) != want {
			t.Errorf("%s in the listing: got %q, want %q", address, got, want)
		}
	}
	if got := table.TopRank(); got != 5 {
		t.Errorf("the top rank is %d, want 5", got)
	}
}

// TestNetworks_Removal ensures that removing a network affects neither another of its length nor the previous version.
func TestNetworks_Removal(t *testing.T) {
	before := cidrTable(t, "", map[string]dict.Item{
		"192.0.2.0/24":    ranked(1, "kept"),
		"198.51.100.0/24": ranked(2, "removed"),
		"203.0.113.1":     ranked(3, "removed"),
	})
	after := withNetworks(before, map[string]dict.Item{"198.51.100.0/24": {}, "203.0.113.1": {}})

	if !matchAddress(t, after, "192.0.2.1").Found {
		t.Error("the remaining network does not match")
	}
	if matchAddress(t, after, "198.51.100.1").Found {
		t.Error("a removed network still matches")
	}
	if !matchAddress(t, before, "203.0.113.1").Found {
		t.Error("the previous version has changed")
	}
	if before.ContentDigest() == after.ContentDigest() {
		t.Error("the digest ignores the networks")
	}
}

// TestNetworks_Listing ensures that networks become the first lines, and that notes, expiries and matches refer to those lines.
func TestNetworks_Listing(t *testing.T) {
	table := cidrTable(t, " 10.0.0.0/8 indented\n192.0.2.0/24 text\n", map[string]dict.Item{
		"203.0.113.1":  banned(2, ranked(1, "OK")),
		"192.0.2.0/24": {Permanent: dict.Layer{Value: []byte("text"), Note: "the office"}},
	})
	listing := table.Listing()

	// Postfix skips the indented line in the text. In the listing it would continue the rule above.
	permanent := "203.0.113.1\tOK\n# 10.0.0.0/8 indented\n192.0.2.0/24 text\n"
	if got := pattern.Text(listing.All()); string(got) != "203.0.113.1\tREJECT\n"+permanent {
		t.Errorf("the listing is %q", got)
	}
	if got := pattern.Text(table.Permanent().All()); string(got) != permanent {
		t.Errorf("the permanent lines are %q", got)
	}

	var temporary []string
	for key := range listing.TemporaryItems() {
		temporary = append(temporary, string(key))
	}
	if !slices.Equal(temporary, []string{string(pattern.LineKey(1))}) {
		t.Errorf("the temporary lines are %q, want the first", temporary)
	}
	if got := listing.Item(pattern.LineKey(4)).Permanent.Note; got != "the office" {
		t.Errorf("the note of line 4 is %q", got)
	}
	if got := matchAddress(t, table, "192.0.2.1").Line; got != 4 {
		t.Errorf("the rule of the text matches as line %d, want 4", got)
	}
}
