package listing_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/fsm"
	"postraft/ops/helpdesk/listing"
	"postraft/ops/opstest"
	"postraft/ops/tables"
)

// randomTable returns a node whose table "t" has entries of all kinds, and those entries in the order of their keys.
func randomTable(t *testing.T) (tables.Node, []fsm.Entry) {
	random := rand.New(rand.NewPCG(1, 2))
	node := opstest.NewNode(t, nil)
	var pairs []string
	for i := range 1500 {
		pairs = append(pairs, fmt.Sprintf("key%04d", i), fmt.Sprint("Value", random.IntN(500)))
	}
	opstest.Import(t, node, "t", opstest.Pairs(pairs...))
	for i := range 60 {
		write := &tables.WriteEntry{
			Table: "t",
			Key:   fmt.Append(nil, "key", random.IntN(50)),
			Value: fmt.Append(nil, "Value", random.IntN(8), strings.Repeat(", more", random.IntN(3))),
		}
		if i%3 == 0 {
			write.Details.Note = new(fmt.Sprint("Ticket", random.IntN(8)))
		}
		if i%4 == 0 {
			write.Details.Expires = time.Now().Add(time.Duration(1+random.IntN(5)) * time.Hour)
		}
		opstest.Execute(t, node, write)
	}

	table, _ := node.FSM().State().Table("t")
	var entries []fsm.Entry
	for key := range table.All() {
		entries = append(entries, fsm.NewItemEntry(key, table.Item(key)))
	}
	return node, entries
}

// expected filters and sorts entries in the most obvious way.
func expected(entries []fsm.Entry, filter listing.Filter, order listing.Order) []fsm.Entry {
	entries = slices.DeleteFunc(slices.Clone(entries), func(e fsm.Entry) bool {
		text := strings.ToLower(strings.Join([]string{e.Key, e.Value, e.Note, e.Permanent}, "\n"))
		return !strings.Contains(text, strings.ToLower(filter.Text)) ||
			filter.Only == listing.Temporary && e.Expires.IsZero()
	})
	never := time.Now().AddDate(1, 0, 0)
	slices.SortStableFunc(entries, func(a, b fsm.Entry) int {
		if order.Descending {
			a, b = b, a
		}
		switch order.Column {
		case listing.ByValue:
			return cmp.Compare(a.Value, b.Value)
		case listing.ByLength:
			return cmp.Compare(strings.Count(a.Value, ","), strings.Count(b.Value, ","))
		case listing.ByExpiry:
			return cmp.Or(a.Expires, never).Compare(cmp.Or(b.Expires, never))
		default:
			return cmp.Compare(a.Key, b.Key)
		}
	})
	return entries
}

// TestPage_LikeFullSort ensures that the pages of every filter and order add up to the completely sorted list.
func TestPage_LikeFullSort(t *testing.T) {
	node, entries := randomTable(t)
	table, _ := node.FSM().State().Table("t")
	var orders []listing.Order
	for _, column := range []listing.Column{"", listing.ByValue, listing.ByLength, listing.ByExpiry} {
		orders = append(orders, listing.Order{Column: column}, listing.Order{Column: column, Descending: true})
	}

	for _, filter := range []listing.Filter{{}, {Text: "Y1"}, {Text: "more"}, {Text: "absent"}, {Only: listing.Temporary},
		{Text: "3", Only: listing.Temporary}} {
		for _, order := range orders {
			want := expected(entries, filter, order)
			var got []fsm.Entry
			for number := uint64(1); len(got) < len(want) || number == 1; number++ {
				page, err := listing.Select(node, "t", table, filter).Page(listing.PageRequest{Order: order, Size: 70, Number: number})
				if err != nil || page.Total != len(want) {
					t.Fatalf("%+v, %+v: %d entries, want %d; %v", filter, order, page.Total, len(want), err)
				}
				got = append(got, page.Entries...)
			}
			if !slices.Equal(got, want) {
				t.Errorf("%+v, %+v: got\n%v, want\n%v", filter, order, got, want)
			}
		}
	}
}
