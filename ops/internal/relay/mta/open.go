package mta

// This file hands out the Postfix instances of a host. Each is identified by its configuration directory, and comes in two versions:
//
//   - Open, OpenDir and OpenInstances look at the files first, and describe them as they are, faults included. They are for a diagnosis.
//   - LastGood and LastGoodIn normally read no file, and describe the last version without a fault. They are for the mail path and for
//     periodic jobs, which a typing error in main.cf must not disturb.

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"postraft/ops/api"
)

// A Scope selects the instances of a host.
type Scope int

const (
	// InUse selects the instances that use postraft: the settings name them, their front end has connected, or their configuration
	// names a raft table or a mirror.
	InUse Scope = iota

	// All also selects the others, such as the default instance of a host that has not been migrated yet.
	All
)

// Open returns the instance that the settings select, as its configuration files describe it now. The caller must close
// it. Unless a file has changed, this costs no more than reading main.cf and master.cf.
func (h *Host) Open(ctx context.Context) (*Instance, error) {
	return h.OpenDir(ctx, "")
}

// OpenDir is like Open, for the instance with the given configuration directory unless that is empty. It accepts any directory, so the
// caller must compare one that comes from an untrusted client with Directories.
func (h *Host) OpenDir(ctx context.Context, dir string) (*Instance, error) {
	if _, err := h.renew(ctx, retryAtOnce); err != nil {
		return nil, err
	}
	s, e, err := h.find(ctx, dir)
	if err != nil {
		return nil, err
	}
	if !e.onDisk.isKnown() {
		return nil, e.unreadable()
	}
	return s.newInstance(e.onDisk, nil), nil
}

// LastGoodIn is like OpenDir, but returns the last good snapshot, and reads no file for an instance that it knows.
func (h *Host) LastGoodIn(ctx context.Context, dir string) (*Instance, error) {
	s, e, err := h.find(ctx, dir)
	if err != nil {
		return nil, err
	}
	if !e.working.isKnown() {
		return nil, e.unreadable()
	}
	return s.newInstance(e.working, nil), nil
}

// find returns the entry of the instance in dir, or of the selected one if dir is empty, and the state that has it.
func (h *Host) find(ctx context.Context, dir string) (*state, *entry, error) {
	for {
		s, err := h.latest(ctx)
		if err != nil {
			return nil, nil, err
		}
		if dir == "" {
			dir, err = s.selectedDir()
			if err != nil {
				return nil, nil, err
			}
		}
		dir = filepath.Clean(dir)
		if e := s.entries[dir]; e != nil {
			return s, e, nil
		}
		// This changes the inputs, so the next call of latest reads dir. The loop repeats only if other callers have meanwhile
		// displaced dir from the bounded list of requested directories.
		h.follow(dir)
	}
}

// selectedDir returns the directory in the settings, or else that of the one instance whose front end has connected, or else the default.
func (s *state) selectedDir() (string, error) {
	if s.settings.ConfigDir != "" {
		return s.settings.ConfigDir, nil
	}
	dirs := slices.Sorted(maps.Keys(s.frontEnds))
	if len(dirs) > 1 {
		dirs = slices.DeleteFunc(dirs, isDestroyed)
	}
	switch len(dirs) {
	case 0:
		return s.defaultDir, nil
	case 1:
		return dirs[0], nil
	default:
		return "", api.Errorf(api.Config, "this agent serves several Postfix instances: %s", strings.Join(dirs, ", ")).
			Advise("choose one with --config-dir, or with postfix_config in postraft.cf")
	}
}

// isDestroyed reports whether the directory of an instance is gone.
func isDestroyed(dir string) bool {
	_, err := os.Stat(dir)
	return errors.Is(err, fs.ErrNotExist)
}

// OpenInstances returns the instances of this agent as their files describe them now, with the one that the settings select first. The
// caller must close them. A host without Postfix has none. The error, which may accompany some instances, says why the configuration of
// others is not known. hasUnused is true if the scope InUse has left out an instance.
//
// mirrors has the raft table of each mirror, by its type:path.
func (h *Host) OpenInstances(ctx context.Context, scope Scope, mirrors map[string]string) (instances []*Instance, hasUnused bool, err error) {
	s, err := h.renew(ctx, retryAtOnce)
	if err != nil {
		return nil, false, err
	}
	entries, hasUnused := s.inScope(scope, mirrors)
	var faults []error
	for _, e := range entries {
		if !e.onDisk.isKnown() {
			faults = append(faults, e.fault())
			continue
		}
		instances = append(instances, s.newInstance(e.onDisk, mirrors))
	}
	return instances, hasUnused, errors.Join(faults...)
}

// LastGood is like OpenInstances, but returns the last good snapshots as of the latest renewal. The error also has the faults of the
// instances that it returns. An instance keeps its Config until its snapshot or the settings change.
func (h *Host) LastGood(ctx context.Context, scope Scope, mirrors map[string]string) (instances []*Instance, hasUnused bool, err error) {
	s, err := h.latest(ctx)
	if err != nil {
		return nil, false, err
	}
	entries, hasUnused := s.inScope(scope, mirrors)
	var faults []error
	for _, e := range entries {
		if e.working.isKnown() {
			instances = append(instances, s.newInstance(e.working, mirrors))
		}
		faults = append(faults, e.fault())
	}
	return instances, hasUnused, errors.Join(faults...)
}

// inScope returns the entries of this agent's instances that a scope selects, and whether it has left one out.
func (s *state) inScope(scope Scope, mirrors map[string]string) (entries []*entry, hasUnused bool) {
	for _, dir := range s.own {
		e := s.entries[dir]
		if e.isAbsent {
			continue
		}
		// An instance whose files have never been readable may use postraft too.
		isSelected := scope == All || e.reading.Best() == nil || s.isInUse(e, mirrors)
		if isSelected {
			entries = append(entries, e)
		} else {
			hasUnused = true
		}
	}
	return entries, hasUnused
}

// OpenRaftUsers returns the instances that use raft tables, or the mirrors with the given type:path.
//
// Deprecated: Use OpenInstances. Package ops exports this method.
func (h *Host) OpenRaftUsers(ctx context.Context, mirrors []string) ([]*Instance, error) {
	tables := map[string]string{}
	for _, mirror := range mirrors {
		tables[mirror] = ""
	}
	instances, _, err := h.OpenInstances(ctx, InUse, tables)
	return instances, err
}

// Directories returns the configuration directories of the instances that root has set up on this host, in sorted order:
// the one in the settings, those of the front ends, the default one, and those that these list for postmulti(1).
func (h *Host) Directories(ctx context.Context) []string {
	s, err := h.latest(ctx)
	if err != nil {
		return nil
	}
	dirs := slices.Concat(s.own, []string{s.defaultDir}, s.entries[s.defaultDir].secondaries())
	hasDefaultInstance := s.isChosen(s.defaultDir) || !s.entries[s.defaultDir].isAbsent
	if !hasDefaultInstance {
		dirs = slices.DeleteFunc(dirs, func(dir string) bool { return dir == s.defaultDir })
	}
	slices.Sort(dirs)
	return slices.Compact(dirs)
}
