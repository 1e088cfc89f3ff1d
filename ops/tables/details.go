package tables

import (
	"cmp"
	"time"

	"postraft/dict"
	"postraft/ops/tables/hold"
)

// Details are the parts of a write besides its key and value. The zero value makes an ordinary write, which ends a temporary value
// and keeps the note.
type Details struct {
	// Note replaces the note of the written value. Nil keeps it, and "" removes it.
	Note *string

	// Expires, unless zero, makes the value temporary. The permanent value stays underneath, and returns at that time.
	Expires time.Time

	// DropPermanent makes a write with Expires delete the permanent value, so that the entry itself ends at that time.
	DropPermanent bool

	// Permanent, unless nil, makes a write with Expires to a hash table also replace the value that returns at that time.
	Permanent *string

	// PermanentNote, unless empty, replaces the note of that value.
	PermanentNote string

	// OnlyTemporary makes a deletion end the temporary value early, and keep the permanent one.
	OnlyTemporary bool

	// KeepTemporary makes a write set the permanent value and its note underneath a temporary value, instead of ending that.
	KeepTemporary bool

	// setsHolders marks the write of a Ban, whose Note lists the jails that hold it. No other note can change that list.
	setsHolders bool
}

// IsZero reports whether the write is an ordinary one.
func (d Details) IsZero() bool {
	return d.Note == nil && d.Expires.IsZero() && !d.OnlyTemporary && !d.KeepTemporary
}

// check validates the details of a write. value is nil for a deletion.
func (d Details) check(key, value []byte) error {
	switch {
	case d.KeepTemporary && (value == nil || !d.Expires.IsZero()):
		return invalidf("only a permanent value can be written underneath a temporary one")
	case value == nil && (d.Note != nil || !d.Expires.IsZero()):
		return invalidf("a deletion takes neither a note nor an expiry")
	case value != nil && d.OnlyTemporary:
		return invalidf("only a deletion can be limited to the temporary value")
	case d.Permanent != nil && (d.Expires.IsZero() || d.DropPermanent):
		return invalidf("a second, permanent value needs a temporary one to cover it")
	}
	if d.Permanent != nil {
		if err := dict.CheckEntry(key, []byte(*d.Permanent)); err != nil {
			return err
		}
		if err := (dict.Annotation{Key: key, Note: d.PermanentNote}).Check(); err != nil {
			return err
		}
	}
	annotation := dict.Annotation{Key: key}
	if d.Note != nil {
		annotation.Note = *d.Note
	}
	if !d.Expires.IsZero() {
		annotation.Value = value
		annotation.Expires = d.Expires
	}
	return annotation.Check()
}

// apply returns an item after the write. value is nil for a deletion.
func (d Details) apply(item dict.Item, value []byte) dict.Item {
	stored := item
	switch {
	case d.OnlyTemporary:
		return item.WithoutTemporary()
	case d.KeepTemporary:
		item = item.WithPermanent(value)
		if d.Note != nil {
			item.Permanent.Note = *d.Note
		}
		return item
	case d.Expires.IsZero():
		item = item.Put(value)
	default:
		item = item.PutTemporary(value, d.Expires.Truncate(time.Second))
		if d.DropPermanent {
			item = item.WithPermanent(nil)
		}
		if d.Permanent != nil {
			item = item.WithPermanent([]byte(*d.Permanent))
			item.Permanent.Note = cmp.Or(d.PermanentNote, item.Permanent.Note)
		}
	}
	if d.Note != nil {
		item = item.WithNote(*d.Note)
	}
	if d.setsHolders {
		return item
	}
	return hold.KeepHolders(stored, item)
}
