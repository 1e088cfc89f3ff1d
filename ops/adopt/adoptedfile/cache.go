package adoptedfile

// A held file is examined again every few seconds, and may have a million lines. So this file remembers what an examination has read, for as
// long as the file keeps its stamp.

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"postraft/fsm/packed"
	"postraft/ops/host/fsutil"
)

// readRetryInterval is how long a failure to read is remembered. A lack of memory, for example, may pass by itself.
const readRetryInterval = time.Minute

// A readCache has the entries that the last examination of a file has needed.
type readCache struct {
	version reading
	text    reading
	base    *packed.Table // valid only while it has the digest of the base
}

// A reading is the result of one attempt to read a file.
type reading struct {
	stamp   fsutil.Stamp
	entries *packed.Table
	err     error
	time    time.Time
}

// isCurrent reports whether reading a file with the given stamp again would be in vain.
func (r reading) isCurrent(stamp fsutil.Stamp) bool {
	if r.time.IsZero() || r.stamp != stamp {
		return false
	}
	if r.err == nil {
		return true
	}
	return !errors.Is(r.err, fs.ErrPermission) && time.Since(r.time) < readRetryInterval
}

// readVersion returns the entries of the present version.
func (e *examination) readVersion(ctx context.Context) (*packed.Table, error) {
	cache := &e.file.cache
	if cache.version.isCurrent(e.files.VersionStamp) {
		return cache.version.entries, cache.version.err
	}
	if err := CheckReadable(e.files.VersionPath); err != nil {
		return nil, err // The base need not be loaded then.
	}
	cache.version = reading{} // The memory of the previous version is needed for this one.
	entries, err := e.request.Reader.ReadVersion(ctx, e.file.Original, e.files, e.base())
	if ctx.Err() == nil && !errors.Is(err, ErrBeingWritten) {
		cache.version = reading{stamp: e.files.VersionStamp, entries: entries, err: err, time: time.Now()}
	}
	return entries, err
}

// readText returns the entries of the text, or nil if there is none or it cannot be read.
func (e *examination) readText() *packed.Table {
	cache := &e.file.cache
	if !cache.text.isCurrent(e.files.TextStamp) {
		entries, err := e.request.Reader.readText(e.file.AdoptedFile)
		cache.text = reading{stamp: e.files.TextStamp, entries: entries, err: err, time: time.Now()}
	}
	return cache.text.entries
}

// base returns the base of the file, or nil if it is unknown. It avoids the disk if the table has the same entries.
func (e *examination) base() *packed.Table {
	f := e.file
	for _, candidate := range []*packed.Table{f.cache.base, f.cache.version.entries, e.request.Table.Permanent()} {
		if hasDigest(candidate, f.Digest) {
			f.cache.base = candidate
			return candidate
		}
	}
	f.cache.base = e.tracker.store.Base(f.Original)
	return f.cache.base
}

// ForgetReadErrors makes the next examination repeat a read that has failed.
func (f *TrackedFile) ForgetReadErrors() {
	if f.cache.version.err != nil || f.cache.text.err != nil {
		f.cache = readCache{}
	}
}

// ReleaseMemory forgets the entries that an examination has read, unless a retry will need them.
func (f *TrackedFile) ReleaseMemory() {
	if f.Held == nil && f.Unbuilt == nil {
		f.cache = readCache{}
	}
}
