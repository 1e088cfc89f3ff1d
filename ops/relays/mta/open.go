package mta

// This file opens the Postfix instances of a host, so that a caller can read their configuration and look up keys in their tables. An
// instance is identified by its configuration directory, such as /etc/postfix.
//
// A Host keeps two versions of each configuration, for the reason given in entry.go:
//
//	version                                 for                     one instance    all instances
//	on disk, faults included                check and route         Open, OpenDir   OpenInstances
//	last good, the newest without a fault   mail, background jobs   LastGoodIn      LastGood
//
// The methods of the first row scan the files for changes before they answer. Those of the second use the result of the previous scan,
// which Host.Run repeats every second.
//
// Invariant: LastGood and LastGoodIn wait for a file only if no scan has covered their request yet: at the start, after a change of the
// agent's settings or front ends, or for a new directory.
//
// The caller must close each Instance that it gets.

import (
	"context"
	"errors"
	"path/filepath"

	"postraft/ops/postfix/frontend"
	"postraft/ops/route/conf"
)

// Open returns the version on disk of the instance that the agent's settings select. Unless a file has changed, this costs no more than
// reading main.cf and master.cf.
func (h *Host) Open(ctx context.Context) (*Instance, error) {
	return h.OpenDir(ctx, "")
}

// OpenDir is like Open, for the instance in dir unless that is empty. It accepts any directory, so the caller must compare one that comes
// from an untrusted client with Directories.
func (h *Host) OpenDir(ctx context.Context, dir string) (*Instance, error) {
	if _, err := h.scan(ctx, retryAtOnce); err != nil {
		return nil, err
	}
	scanned, e, err := h.findEntry(ctx, dir)
	if err != nil {
		return nil, err
	}
	if !e.onDisk.isKnown() {
		return nil, e.unreadable()
	}
	return h.openOnDisk(scanned, e, nil), nil
}

// LastGoodIn is like OpenDir, but returns the last good version.
func (h *Host) LastGoodIn(ctx context.Context, dir string) (*Instance, error) {
	scanned, e, err := h.findEntry(ctx, dir)
	if err != nil {
		return nil, err
	}
	if !e.lastGood.isKnown() {
		return nil, e.unreadable()
	}
	return scanned.newInstance(e.lastGood, nil), nil
}

// OpenInstances returns the version on disk of each instance in a scope, with the one that the agent's settings select first. A host
// without Postfix has none.
//
// A mirror is a local file that the agent keeps equal to a raft table. mirrors has the raft table of each, by its type:path. An instance
// that names one uses postraft, and so is in the scope InUse. hasUnused reports whether that scope has left out an instance.
//
// One unreadable instance does not hide the others. So the error, which says why some are missing, may accompany a result.
func (h *Host) OpenInstances(ctx context.Context, scope Scope, mirrors map[string]string) (instances []*Instance, hasUnused bool, err error) {
	scanned, err := h.scan(ctx, retryAtOnce)
	if err != nil {
		return nil, false, err
	}
	entries, hasUnused := scanned.inScope(scope, mirrors)
	var faults []error
	for _, e := range entries {
		if e.onDisk.isKnown() {
			instances = append(instances, h.openOnDisk(scanned, e, mirrors))
		} else {
			faults = append(faults, e.fault())
		}
	}
	return instances, hasUnused, errors.Join(faults...)
}

// LastGood is like OpenInstances, but returns the last good versions. Those do not show a fault of the files, so the error also has the
// faults of the instances that are returned.
//
// Instance.Config stays the same pointer until the files or the agent's settings change, so a caller may use it as the key of a cache.
func (h *Host) LastGood(ctx context.Context, scope Scope, mirrors map[string]string) (instances []*Instance, hasUnused bool, err error) {
	scanned, err := h.lastScan(ctx)
	if err != nil {
		return nil, false, err
	}
	entries, hasUnused := scanned.inScope(scope, mirrors)
	var faults []error
	for _, e := range entries {
		if e.lastGood.isKnown() {
			instances = append(instances, scanned.newInstance(e.lastGood, mirrors))
		}
		faults = append(faults, e.fault()) // Join ignores nil.
	}
	return instances, hasUnused, errors.Join(faults...)
}

// findEntry returns the result of a scan that covers dir, and its entry for dir, which has both versions. An empty dir means the instance
// that the agent's settings select.
func (h *Host) findEntry(ctx context.Context, dir string) (*state, *entry, error) {
	for {
		scanned, err := h.lastScan(ctx)
		if err != nil {
			return nil, nil, err
		}
		if dir == "" {
			dir, err = scanned.selectedDir()
			if err != nil {
				return nil, nil, err
			}
		}
		dir = filepath.Clean(dir)
		if e := scanned.entries[dir]; e != nil {
			return scanned, e, nil
		}

		// The Host does not know dir yet. Adding it makes lastScan scan again, so the second pass normally succeeds. A third is needed only
		// if other callers have meanwhile added so many directories that dir was evicted.
		h.addRequestedDir(dir)
	}
}

// openOnDisk returns the instance of an entry for a diagnosis. If it runs, its model includes the faults of its links. Those depend on more
// than the two files, so they are not part of the entry.
func (h *Host) openOnDisk(scanned *state, e *entry, mirrors map[string]string) *Instance {
	instance := scanned.newInstance(e.onDisk, mirrors)
	var faults []conf.ProxyFault
	for _, link := range h.Links(instance) {
		if !instance.hasConnected {
			link = instance.WithRunningProgram(link)
		}
		if link.Outcome.IsFault() {
			faults = append(faults, conf.ProxyFault{
				Service: link.Service,
				Reason:  link.Reason,
				Hint:    link.Advice,
				Tables:  link.FailingTables(),
				IsFatal: link.Outcome == frontend.NoService || link.Outcome == frontend.BadEntry,
			})
		}
	}
	if len(faults) > 0 && instance.MayBeRunning() {
		instance.Config = newConfig(instance.Snapshot, scanned.settings, faults...)
	}
	return instance
}
