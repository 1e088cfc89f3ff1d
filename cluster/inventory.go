package cluster

import (
	"fmt"
	"slices"

	"postraft/dict"
	"postraft/dict/base/plural"
	"postraft/fsm"
)

// An Inventory says how much data a cluster has.
//
// A host that is reinstalled and set up again forms an empty cluster beside the real one. One of the two has to be given up, and
// neither the number of nodes nor the presence of a leader tells which. So advice about two clusters shows both inventories, and
// never gives up entries in favour of an empty cluster.
type Inventory struct {
	Tables  int `json:"tables"`
	Entries int `json:"entries"`
}

// InventoryOf counts the given tables, except for the one with the API tokens.
func InventoryOf(tables []fsm.TableInfo) Inventory {
	var inventory Inventory
	for _, table := range tables {
		if !dict.IsReserved(table.Name) {
			inventory.Tables++
			inventory.Entries += table.Entries
		}
	}
	return inventory
}

func (n *Node) inventory() Inventory {
	return InventoryOf(n.fsm.State().Tables())
}

// IsEmpty reports whether no table has an entry.
func (i Inventory) IsEmpty() bool {
	return i.Entries == 0
}

// String returns a phrase such as "2 tables with 40 entries".
func (i Inventory) String() string {
	if i.Tables == 0 {
		return "no tables"
	}
	return plural.Count(i.Tables, "table", "tables") + " with " + plural.Count(i.Entries, "entry", "entries")
}

// largestInventory returns the inventory with the most entries, so that a node that is still catching up does not make its cluster
// look empty. It returns nil if any is unknown.
func largestInventory(inventories []*Inventory) *Inventory {
	if len(inventories) == 0 || slices.Contains(inventories, nil) {
		return nil
	}
	return slices.MaxFunc(inventories, func(a, b *Inventory) int { return a.Entries - b.Entries })
}

const (
	resetAdvice  = "and start each once with: postraft agent --reset"
	chooseAdvice = "run \"postraft snapshot save FILE\" on both, decide which to keep, stop all agents of the other one, " + resetAdvice
)

// compareClusters says what this node's cluster and another one with the same secret contain, and how to end up with one cluster.
// other is nil if its agents have not told.
func compareClusters(own Inventory, other *Inventory) (contents, advice string) {
	if other == nil {
		return fmt.Sprintf("this cluster has %v, and that one has tables of its own", own), chooseAdvice
	}

	if own.Tables == 0 && other.Tables == 0 {
		return "neither has any tables", "decide which to keep, stop all agents of the other one, " + resetAdvice
	}
	contents = fmt.Sprintf("this cluster has %v, and that one has %v", own, *other)
	switch {
	case own.IsEmpty() == other.IsEmpty():
		return contents, chooseAdvice
	case own.IsEmpty():
		return contents, "to join it, stop all agents of this cluster, " + resetAdvice
	default:
		return contents, "keep this node's data; to make the empty cluster join, stop all of its agents, " + resetAdvice
	}
}

// A namedCluster is a cluster as a node outside it knows it: by the name of a member.
type namedCluster struct {
	member    string
	inventory *Inventory // nil if its agents have not told
}

// String returns a clause such as "that of mx1 has 2 tables with 40 entries".
func (c namedCluster) String() string {
	if c.inventory == nil {
		return fmt.Sprintf("that of %s has tables of its own", c.member)
	}
	return fmt.Sprintf("that of %s has %v", c.member, *c.inventory)
}

// chooseCluster returns the advice of compareClusters, in words that are valid on any host.
func chooseCluster(a, b namedCluster) string {
	if a.inventory == nil || b.inventory == nil || a.inventory.IsEmpty() == b.inventory.IsEmpty() {
		return chooseAdvice
	}
	empty := a
	if b.inventory.IsEmpty() {
		empty = b
	}
	return fmt.Sprintf("stop all agents of the empty cluster of %s, %s", empty.member, resetAdvice)
}
