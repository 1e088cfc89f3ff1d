package dict

import (
	"bytes"
	"context"
	"iter"
)

// Largest key and value of a raft table in bytes. Larger ones are refused with ErrBadSource.
const (
	MaxKeyLen   = 16 << 10
	MaxValueLen = 256 << 10
)

// CheckEntry returns an ErrBadSource if a raft table cannot hold the entry: key or value is too long, or has a NUL
// byte, which the proxymap protocol cannot carry.
func CheckEntry(key, value []byte) error {
	switch {
	case len(key) > MaxKeyLen:
		return Invalidf("the key has %d bytes, but at most %d are allowed", len(key), MaxKeyLen)
	case len(value) > MaxValueLen:
		return Invalidf("the value has %d bytes, but at most %d are allowed", len(value), MaxValueLen)
	case bytes.IndexByte(key, 0) >= 0 || bytes.IndexByte(value, 0) >= 0:
		return Invalidf("entry with a NUL byte")
	}
	return nil
}

// CheckUseful returns an ErrBadSource if the key or the value is empty: Postfix defers mail when a lookup returns an empty value, and never
// asks for an empty key. A raft table can hold such an entry all the same. Postfix may write one into a cache, and stored data may have one
// in any table.
func CheckUseful(key, value []byte) error {
	switch {
	case len(key) == 0:
		return Invalidf("the key is empty, and Postfix never looks up an empty key")
	case len(value) == 0:
		return Invalidf("the value is empty, which makes Postfix defer mail; to remove the entry, delete it")
	}
	return nil
}

// Content is what a text says about the content of a table.
type Content interface {
	All() iter.Seq2[[]byte, []byte] // the entries, sorted by key; the caller must not modify them
	Len() int                       // number of entries
	Bytes() int64                   // total size of the entries

	// IsBlank reports that the text has neither an entry nor a comment. The command that wrote it may have failed. A text of
	// comments is an empty list on purpose.
	IsBlank() bool
}

// A Reader reads one table. Its methods may be called from any goroutine and never wait for the network. The caller
// must not modify the slices that they return.
type Reader interface {
	// Lookup returns the value of exactly this key: the caller must fold it if necessary. If it is not known whether
	// the key exists, err is an ErrRetry.
	Lookup(key []byte) (value []byte, found bool, err error)

	// Next returns the entry with the smallest key greater than after, or the first entry if after is nil. found is
	// false at the end of the table.
	Next(after []byte) (key, value []byte, found bool, err error)

	// Kind returns Fixed for a table of fixed keys and Pattern for one of patterns. Postfix asks the two in different
	// ways. If the table does not exist, Kind returns Fixed, because Postfix processes never ask for the kind again.
	Kind() Flags
}

// A FlagReader is a Reader whose answers depend on the flags of the request. With NoRegSub, rules with $number in their
// result are ignored.
type FlagReader interface {
	LookupFlags(key []byte, flags Flags) (value []byte, found bool, err error)
}

// A QuickReader is a FlagReader that can bound the work of a lookup.
type QuickReader interface {
	// LookupQuickly is LookupFlags, but fails if the lookup would take more than some tens of microseconds.
	LookupQuickly(key []byte, flags Flags) (value []byte, found bool, err error)
}

// A Folder is a Reader that knows how its keys are folded. For other Readers, AppendFold folds them.
type Folder interface {
	AppendFold(dst, key []byte) []byte
}

// A Writer changes one table. Its methods return when the change is committed and a Reader of the same table on this
// node sees it. An ErrRetry means that nothing was changed, except ErrUnknownOutcome. The methods may be called from
// any goroutine.
type Writer interface {
	// Update adds an entry, or replaces the value of its key.
	Update(ctx context.Context, key, value []byte) error

	// Delete removes an entry. found is false if the key did not exist.
	Delete(ctx context.Context, key []byte) (found bool, err error)

	// DeleteIf removes an entry only if its value is seen. found is true if the key existed, also if it had another
	// value.
	DeleteIf(ctx context.Context, key, seen []byte) (found bool, err error)
}
