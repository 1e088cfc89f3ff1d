package changeset

// A change of a key has two sides: its item before, and its item after. This file reads such an item from one version of a table.
//
// For most tables, fsm.Table.Item is enough. But a cidr table has two parts, which a lookup tries in this order:
//
//	single rules, added by put or ban   192.0.2.0/24 REJECT, until noon
//	the text of the imported file       192.0.2.0/24 OK
//
// fsm.Table.Item knows only the first part. This file joins the two rules above into one item, with the permanent value OK and the
// temporary value REJECT.

import (
	"net/netip"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
)

// ItemOfKey returns the item of a key, or the zero Item if the table is nil or lacks the key. The caller must have folded the key's case.
// In a cidr table, the key is a network in any spelling, and not an address to look up.
func ItemOfKey(table *fsm.Table, key []byte) dict.Item {
	if table == nil {
		return dict.Item{}
	}
	if table.Type != dict.TypeCIDR {
		return table.Item(key)
	}
	network, err := pattern.ParseNetwork(string(key))
	if err != nil {
		return dict.Item{}
	}
	return ItemOfNetwork(table, network)
}

// ItemOfNetwork returns the item of a network in a cidr table.
func ItemOfNetwork(table *fsm.Table, network netip.Prefix) dict.Item {
	key := pattern.AppendNetwork(nil, network)
	item := table.Item(key)

	// Only single rules have a rank, which orders them. Such a rule hides any line of the text for the same network.
	hasPermanentSingleRule := item.Permanent.Rank > 0
	if hasPermanentSingleRule {
		return item
	}

	allLines := table.After(nil) // The table stores each line of the text as an entry, and nil starts at the first.
	valueInText := pattern.FindNetwork(pattern.Text(allLines), network)
	return item.WithPermanent(valueInText)
}
