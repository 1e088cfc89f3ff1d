package table

import (
	"fmt"
	"math"
	"testing"
	"time"

	"postraft/dict"
	"postraft/fsm/internal/packedtest"
)

// A countingClock shows the Unix time 100, and counts how often it is read.
type countingClock struct{ reads int }

func (c *countingClock) Now() time.Time {
	c.reads++
	return time.Unix(100, 0)
}

// withTemporary returns an item with a temporary value until a Unix time. Only a cidr table uses the rank.
func withTemporary(item dict.Item, value string, until int64, rank uint64) dict.Item {
	item.Temporary = dict.Layer{Value: []byte(value), Note: "a note", Rank: rank}
	item.Expires = time.Unix(until, 0)
	return item
}

func tableWithItems(typ string, entries map[string]string, items map[string]dict.Item) *Table {
	return ReplaceItems(New(packedtest.Table(entries), typ, 1, dict.Settings{}), encodeItems(items))
}

// TestTable_OverdueBans ensures that each kind of reader gets what lies beneath an overdue ban, and still gets an overdue forward.
func TestTable_OverdueBans(t *testing.T) {
	hash := tableWithItems(dict.TypeHash, nil, map[string]dict.Item{
		"overdue": withTemporary(dict.Item{}, "REJECT", 100, 0),
		"covered": withTemporary(plain("OK"), "REJECT", 50, 0),
		"running": withTemporary(dict.Item{}, "REJECT", 101, 0),
		"forward": withTemporary(dict.Item{}, "bob@example.com", 50, 0),
	})
	cidr := tableWithItems(dict.TypeCIDR, map[string]string{"00000001": "10.0.0.0/8 text"}, map[string]dict.Item{
		"192.0.2.1":   withTemporary(dict.Item{}, "REJECT", 100, 2),
		"10.0.0.1":    withTemporary(dict.Item{}, "REJECT", 100, 2),
		"10.0.0.2":    withTemporary(dict.Item{Permanent: dict.Layer{Value: []byte("OK"), Rank: 1}}, "REJECT", 100, 2),
		"10.1.0.0/16": withTemporary(dict.Item{}, "REJECT wide", 101, 1),
		"10.1.0.1":    withTemporary(dict.Item{}, "REJECT", 100, 2),
	})
	for table, answers := range map[*Table]map[string]string{
		hash: {"overdue": "", "covered": "OK", "running": "REJECT", "forward": "bob@example.com"},
		cidr: {"192.0.2.1": "", "10.0.0.1": "text", "10.0.0.2": "OK", "10.1.0.1": "REJECT wide"},
	} {
		clock := &countingClock{}
		for key, want := range answers {
			query := dict.Query{Key: []byte(key), Budget: math.MaxInt, Clock: clock}
			value, found, err := table.Lookup(query)
			if string(value) != want || found != (want != "") || err != nil {
				t.Errorf("Lookup(%s) = %q, %t, %v, want %q", key, value, found, err, want)
			}
			match, _ := table.MatchQuery(query)
			listed, _ := table.WithoutOverdueBans(clock).Listing().Match(query.Key, 0)
			if string(match.Value) != want || string(listed.Value) != want {
				t.Errorf("%s matches %q, and in the listing %q, want %q", key, match.Value, listed.Value, want)
			}
		}
	}
}

// TestTable_CostOfBans ensures that a lookup allocates nothing, and reads the clock only for the temporary value of its own key.
func TestTable_CostOfBans(t *testing.T) {
	items := map[string]dict.Item{"192.0.2.1": {Permanent: dict.Layer{Value: []byte("OK"), Note: "a note", Rank: 1}}}
	for i := range 10_000 {
		items[fmt.Sprintf("10.0.%d.%d", i/256, i%256)] = withTemporary(dict.Item{}, "REJECT", 50, 1)
	}
	for _, typ := range []string{dict.TypeHash, dict.TypeCIDR} {
		table := tableWithItems(typ, nil, items)
		for key, wantReads := range map[string]int{"192.0.2.1": 0, "2001:db8::1": 0, "host.example": 0, "10.0.3.7": 1} {
			clock := &countingClock{}
			query := dict.Query{Key: []byte(key), Budget: math.MaxInt, Clock: clock}
			table.Lookup(query)
			if clock.reads != wantReads {
				t.Errorf("%s, %s: the clock was read %d times", typ, key, clock.reads)
			}
			if allocations := testing.AllocsPerRun(10, func() { table.Lookup(query) }); allocations > 0 {
				t.Errorf("%s, %s: %v allocations", typ, key, allocations)
			}
		}
	}
}
