// Package hold lets several fail2ban jails share the one temporary value of a key.
//
// A hold is one reason for that value: the ban of a jail, or a value that a person has put. If sasl on mx1 bans a client for an hour and
// recidive on mx2 for a week, the key has two holds. Lifting the second leaves the client banned for the rest of the hour.
//
// Invariant: the temporary value and its expiry are those of the hold that ends last.
//
// The list of holds is stored in the value's note (list.go), so that snapshots and exports carry it along. Only Add and Lift change who
// holds a ban. What a person writes into the note becomes a remark on the holds (remark.go). All functions are pure.
package hold

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"postraft/dict"
)

// A Jail identifies who holds a ban.
type Jail struct {
	Name string
	Host string // on which the jail runs

	// Node is the node on that host. It tells apart hosts that have the same name, and is empty if it is unknown.
	Node string
}

// Normalize returns a jail whose names are single words, as the other functions require.
func Normalize(j Jail) Jail {
	word := func(name string) string { return strings.Join(strings.Fields(name), "_") }
	return Jail{Name: word(j.Name), Host: word(j.Host), Node: word(j.Node)}
}

// owns reports whether a hold belongs to the jail. Without a Name, j stands for all jails of the host or node that Host names.
func (j Jail) owns(h Hold) bool {
	isSameHost := strings.EqualFold(j.Host, h.Jail.Host)
	if j.Name == "" {
		return isSameHost || j.Host == h.Jail.Node
	}
	isSameNode := j.Node == h.Jail.Node || j.Node == "" || h.Jail.Node == ""
	return j.Name == h.Jail.Name && isSameHost && isSameNode
}

// A Hold is one reason for a temporary value.
type Hold struct {
	Jail   Jail      // zero for a person's value, which no jail can lift
	Until  time.Time // in whole seconds
	Value  []byte
	Remark string // for people
}

func (h Hold) hasJail() bool {
	return h.Jail != Jail{}
}

// Add returns an item with one more hold. A jail has one hold on a key, which a repeated ban can extend but never shortens.
func Add(item dict.Item, added Hold, now time.Time) dict.Item {
	holds := activeHolds(item, now)
	own := slices.IndexFunc(holds, added.Jail.owns)
	switch {
	case own < 0:
		holds = append(holds, added)
	case !holds[own].Until.After(added.Until):
		added.Remark = cmp.Or(added.Remark, holds[own].Remark)
		holds[own] = added
	}
	return withHolds(item, holds)
}

// Lift returns an item without the holds of a jail, and reports whether it had any.
func Lift(item dict.Item, jail Jail, now time.Time) (dict.Item, bool) {
	holds := activeHolds(item, now)
	if !slices.ContainsFunc(holds, jail.owns) {
		return item, false
	}
	return withHolds(item, slices.DeleteFunc(holds, jail.owns)), true
}

// Find returns the hold of a jail on an item, even if it has expired.
func Find(item dict.Item, jail Jail) (Hold, bool) {
	for _, h := range storedHolds(item) {
		if jail.owns(h) {
			return h, true
		}
	}
	return Hold{}, false
}

func activeHolds(item dict.Item, now time.Time) []Hold {
	return slices.DeleteFunc(storedHolds(item), func(h Hold) bool { return !h.Until.After(now) })
}

// withHolds returns an item whose temporary value has these holds. In a cidr table, the value keeps its place among the rules.
func withHolds(item dict.Item, holds []Hold) dict.Item {
	if len(holds) == 0 {
		return item.WithoutTemporary()
	}
	slices.SortStableFunc(holds, func(a, b Hold) int { return b.Until.Compare(a.Until) })

	// Nothing lifts a hold without a jail, so those that end before it can never matter.
	if i := slices.IndexFunc(holds, func(h Hold) bool { return !h.hasJail() }); i >= 0 {
		holds = holds[:i+1]
	}
	for !fits(holds) {
		holds = shorten(holds)
	}
	item.Temporary.Value = holds[0].Value
	item.Temporary.Note = Format(holds...)
	item.Expires = holds[0].Until
	return item
}
