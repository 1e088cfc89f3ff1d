// Package writeorder decides which entries a cache removes. A cache is a table with max-entries or expire-after. Its Order is part
// of the replicated state, so this package reads no clock.
//
// Each write of an entry gets the next number, even if the value stays the same. No time is stored for an entry.
//
// Expire commands tell how much time has passed, measured by the leader with a clock that nobody can set (see package
// cluster). Their sum is the table's clock. A Mark records that all writes up to a number happened before the clock
// reached a time. So an entry never counts as older than it is. It is removed between expire-after and expire-after
// plus two 64ths, or plus two seconds, after its last write. The times of log entries have no influence, because they
// come from clocks that people can set.
package writeorder

import (
	"bytes"
	"encoding/binary"
	"errors"
	"iter"
	"slices"
	"time"

	"postraft/dict"
	"postraft/fsm/internal/diff"
	"postraft/fsm/packed"
)

// numberLen is the length of an encoded number, in bytes.
const numberLen = 8

// An Order says when each entry of a cache was last written. It is immutable.
//
// Invariant: byKey has exactly the keys of the cache, and byNumber is its inverse.
type Order struct {
	byNumber *packed.Table // encoded number of the entry's last write -> key
	byKey    *packed.Table // key -> the same number
	Counters
}

// Counters are the part of an Order that is not a table. They are written to snapshots as JSON, with these field names.
type Counters struct {
	Last  uint64        // number of the newest write
	Clock time.Duration // time since expire-after was set, as far as Expire commands have told
	Marks []Mark        `json:",omitempty"` // ascending in both fields; no mark covers the newest writes yet

	Expired, Evicted uint64 // how many entries expire-after and max-entries have removed
}

// A Mark says that the writes up to Number happened before the clock of the cache showed Time.
type Mark struct {
	Number uint64
	Time   time.Duration
}

// encodeNumber encodes the number of a write so that the encoded numbers sort like the numbers.
func encodeNumber(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }

func decodeNumber(encoded []byte) uint64 { return binary.BigEndian.Uint64(encoded) }

// New treats all entries as written now, in the order of their keys.
func New(entries *packed.Table) *Order {
	o := &Order{}
	var byKey, byNumber packed.Builder
	for key := range entries.After(nil) {
		o.Last++
		number := encodeNumber(o.Last)
		byKey.Add(key, number)
		byNumber.Add(number, key)
	}
	// Neither call can fail, because both the keys and the numbers ascend.
	o.byKey, _ = byKey.Table()
	o.byNumber, _ = byNumber.Table()
	return o
}

// Cleared returns the order after the deletion of all entries, in constant time. It keeps the counters, as an Editor would. A node with
// another clock or other marks would expire later entries differently.
func (o *Order) Cleared() *Order {
	return &Order{byNumber: &packed.Table{}, byKey: &packed.Table{}, Counters: o.Counters}
}

// Load returns the order for which a snapshot has these Numbers and counters. It fails unless they suit the entries.
func Load(entries, numbers *packed.Table, counters Counters) (*Order, error) {
	for pair := range diff.Join(entries, numbers) {
		if pair.Old == nil || len(pair.New) != numberLen || decodeNumber(pair.New) > counters.Last {
			return nil, errors.New("the numbers do not match the entries")
		}
	}
	byNumber, err := Invert(numbers)
	if err != nil {
		return nil, err
	}
	return &Order{byNumber: byNumber, byKey: numbers, Counters: counters}, nil
}

// Invert returns a table with keys and values exchanged. It fails if two entries have the same value.
func Invert(t *packed.Table) (*packed.Table, error) {
	type entry struct{ key, value []byte }
	var inverted []entry
	for key, value := range t.All() {
		inverted = append(inverted, entry{key: value, value: key})
	}
	slices.SortFunc(inverted, func(a, b entry) int { return bytes.Compare(a.key, b.key) })
	return packed.Build(func(yield func(key, value []byte) bool) {
		for _, e := range inverted {
			if !yield(e.key, e.value) {
				return
			}
		}
	})
}

// Numbers returns the encoded number of each entry's last write, by key.
func (o *Order) Numbers() *packed.Table { return o.byKey }

// Keys returns the keys, the one with the oldest write first.
func (o *Order) Keys() [][]byte { return slices.Collect(o.Oldest()) }

// Oldest yields the keys, the one with the oldest write first.
func (o *Order) Oldest() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for _, key := range o.byNumber.After(nil) {
			if !yield(key) {
				return
			}
		}
	}
}

// Overdue reports whether Editor.RemoveDue would remove an entry.
func (o *Order) Overdue(settings dict.Settings) bool {
	if exceedsMaxEntries(o.byKey.Len(), settings) {
		return true
	}
	first, _, ok := o.byNumber.Next(nil)
	return ok && decodeNumber(first) <= o.lastExpired(settings.ExpireAfter)
}

// Aged reports whether a mark covers the last write of a key, so that another write would delay its expiry.
func (o *Order) Aged(key []byte) bool {
	if len(o.Marks) == 0 {
		return false
	}
	number, ok := o.byKey.Get(key)
	return ok && decodeNumber(number) <= o.Marks[len(o.Marks)-1].Number
}

func exceedsMaxEntries(count int, settings dict.Settings) bool {
	return settings.MaxEntries > 0 && int64(count) > settings.MaxEntries
}

// lastExpired returns the number up to which all writes are older than expireAfter, 0 if there is none.
func (c *Counters) lastExpired(expireAfter time.Duration) uint64 {
	last := uint64(0)
	for _, m := range c.Marks {
		if c.Clock-m.Time < expireAfter {
			break
		}
		last = m.Number
	}
	return last
}
