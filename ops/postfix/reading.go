package postfix

// A running Postfix is not harmed by an unfinished edit: its daemons keep the settings with which they started, and master.cf counts only
// after a reload. So a fault in the files must not take away what the agent knows either. A Reading keeps the last good snapshot beside the
// fault, and saved.go keeps it across a restart.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"
)

// A Reading is the outcome of the latest look at the files of one instance. It is immutable. The first one has only Dir, and
// optionally LastGood.
type Reading struct {
	Dir string

	// Present is made from the files as they are. It is nil if they cannot be read or expanded.
	Present *Snapshot

	// Fault says what is wrong with the files, or why Postfix could not be asked about them. It is nil if Present is good.
	Fault error

	// LastGood is the latest snapshot that had no fault, or nil.
	LastGood *Snapshot

	files    Files  // zero if they were unreadable
	hostname string // the defaults of myhostname and mydomain are derived from it
	readAt   time.Time
}

// Read returns a snapshot of the instance in dir, for a caller that needs it once. It fails for any fault.
func Read(ctx context.Context, dir string) (*Snapshot, error) {
	reading := (&Reading{Dir: dir}).Reread(ctx)
	if reading.Fault != nil {
		return nil, reading.Fault
	}
	return reading.Present, nil
}

// LastGoodOrPresent returns the last good snapshot. If there has never been one, it returns Present, which may be nil.
func (r *Reading) LastGoodOrPresent() *Snapshot {
	return cmp.Or(r.LastGood, r.Present)
}

// Renew returns the next reading, which is r itself unless a file or the name of the host has changed. That case costs no more than
// reading main.cf and master.cf. The caller must discard the result if ctx has ended.
func (r *Reading) Renew(ctx context.Context) *Reading {
	if !r.isCurrent() {
		return r.Reread(ctx)
	}
	best := r.LastGoodOrPresent()
	if best == nil || best.lists.areCurrent() {
		return r
	}

	// main.cf and master.cf are the same, but a file that they name as a list has changed. Readings and snapshots are immutable, so both
	// are copied. Present and LastGood may be the same snapshot, and then stay so.
	renewed := *best
	renewed.lists = best.findLists()
	next := *r
	if r.Present == best {
		next.Present = &renewed
	}
	if r.LastGood == best {
		next.LastGood = &renewed
	}
	return &next
}

// isCurrent reports whether the name of the host, main.cf, master.cf and the installed Postfix are as they were.
func (r *Reading) isCurrent() bool {
	if r.readAt.IsZero() || r.hostname != currentHostname() {
		return false
	}
	files, err := ReadFiles(r.Dir)
	if err != nil {
		// Unreadable files are unchanged if they were unreadable before, unless one has appeared or vanished.
		wasUnreadable := r.files == Files{}
		wasMissing := errors.Is(r.Fault, fs.ErrNotExist)
		isMissing := errors.Is(err, fs.ErrNotExist)
		return wasUnreadable && isMissing == wasMissing
	}
	return files == r.files && (r.Present == nil || r.Present.installation.areCurrent())
}

// currentHostname returns the name of this host, or "" if it is unknown. NewSnapshot reports that error.
func currentHostname() string {
	name, _ := os.Hostname()
	return name
}

// NeedsRetry reports whether the fault can go away without a change of a file, and is at least of the given age.
func (r *Reading) NeedsRetry(age time.Duration) bool {
	return (errors.Is(r.Fault, ErrRefused) || errors.Is(r.Fault, ErrPostconf)) && time.Since(r.readAt) >= age
}

// Reread is like Renew, but reads everything again.
func (r *Reading) Reread(ctx context.Context) *Reading {
	next := &Reading{
		Dir:      r.Dir,
		LastGood: r.LastGood,
		hostname: currentHostname(),
		readAt:   time.Now(),
	}
	next.files, next.Fault = readSettledFiles(ctx, r.Dir)
	if next.Fault != nil {
		return next
	}
	next.Present, next.Fault = takeSnapshot(ctx, next.files)
	hasLostMasterCF := next.files.MasterCF == "" && r.LastGood != nil && r.LastGood.MasterCF != ""
	if next.Fault == nil && hasLostMasterCF {
		next.Fault = &fs.PathError{Op: "open", Path: next.files.MasterPath(), Err: fs.ErrNotExist}
	}
	if next.Fault == nil {
		next.LastGood = next.Present
	}
	return next
}

// takeSnapshot returns the snapshot of some files with the Postfix of this host, and its gravest fault. Both can be non-nil.
func takeSnapshot(ctx context.Context, files Files) (*Snapshot, error) {
	installation := fileVersions{}
	installation.add(postconfPath())
	release, releaseErr := FindRelease(ctx)
	s, err := NewSnapshot(files, release)
	if err != nil {
		return nil, err
	}
	s.installation = installation
	s.lists = s.findLists()
	if releaseErr != nil {
		return s, releaseErr
	}

	if release.IsInstalled {
		s.installation.add(filepath.Join(s.Parameters["meta_directory"], "dynamicmaps.cf"))
		// postconf reads a copy, in which these two must not depend on $config_directory.
		mainCF := fmt.Sprintf("%s\nmeta_directory = %s\nshlib_directory = %s\n",
			files.MainCF, s.Parameters["meta_directory"], s.Parameters["shlib_directory"])
		// Any other error, such as a full disk, only leaves the types unknown.
		s.TableTypes, err = TableTypes(ctx, mainCF)
		if errors.Is(err, ErrRefused) {
			return s, err
		}
	}
	if len(s.Master.Faults) > 0 {
		return s, s.Master.Faults[0]
	}
	return s, nil
}
