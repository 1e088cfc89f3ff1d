package mta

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
	// InUse leaves out an instance that nothing connects with postraft.
	InUse Scope = iota

	// All includes those, such as the default instance of a host that has not been migrated yet.
	All
)

// Open returns the instance that the settings select, as its configuration files describe it now. The caller must close
// it. Unless a file has changed, this costs no more than reading main.cf and master.cf.
func (h *Host) Open(ctx context.Context) (*Instance, error) {
	return h.OpenDir(ctx, "")
}

// OpenDir is like Open, for the instance with the given configuration directory unless that is empty. It reads any
// directory; see Directories.
func (h *Host) OpenDir(ctx context.Context, dir string) (*Instance, error) {
	if _, err := h.renew(ctx, retryAtOnce); err != nil {
		return nil, err
	}
	s, e, err := h.find(ctx, dir)
	if err != nil {
		return nil, err
	}
	if e.present.config == nil {
		return nil, e.unreadable()
	}
	return s.newInstance(e.present, nil), nil
}

// LastGoodIn is like OpenDir, but returns the last good snapshot, and reads no file for an instance that it knows.
func (h *Host) LastGoodIn(ctx context.Context, dir string) (*Instance, error) {
	s, e, err := h.find(ctx, dir)
	if err != nil {
		return nil, err
	}
	if e.best.config == nil {
		return nil, e.unreadable()
	}
	return s.newInstance(e.best, nil), nil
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
// others is not known. hasMore is true if the scope has left out an instance.
//
// mirrors has the raft table of each mirror, by its type:path.
func (h *Host) OpenInstances(ctx context.Context, scope Scope, mirrors map[string]string) (instances []*Instance, hasMore bool, err error) {
	s, err := h.renew(ctx, retryAtOnce)
	if err != nil {
		return nil, false, err
	}
	entries, hasMore := s.inScope(scope, mirrors)
	var faults []error
	for _, e := range entries {
		if e.present.config == nil {
			faults = append(faults, e.fault())
			continue
		}
		instances = append(instances, s.newInstance(e.present, mirrors))
	}
	return instances, hasMore, errors.Join(faults...)
}

// LastGood is like OpenInstances, but returns the last good snapshots as of the latest renewal. The error also has the faults of the
// instances that it returns. An instance keeps its Config until its snapshot or the settings change.
func (h *Host) LastGood(ctx context.Context, scope Scope, mirrors map[string]string) (instances []*Instance, hasMore bool, err error) {
	s, err := h.latest(ctx)
	if err != nil {
		return nil, false, err
	}
	entries, hasMore := s.inScope(scope, mirrors)
	var faults []error
	for _, e := range entries {
		if e.best.config != nil {
			instances = append(instances, s.newInstance(e.best, mirrors))
		}
		faults = append(faults, e.fault())
	}
	return instances, hasMore, errors.Join(faults...)
}

// inScope returns the entries of this agent's instances. See OpenInstances for the arguments and hasMore.
func (s *state) inScope(scope Scope, mirrors map[string]string) (entries []*entry, hasMore bool) {
	for _, dir := range s.own {
		e := s.entries[dir]
		switch {
		case e.isAbsent:
		case scope == All || e.reading.Best() == nil || s.isInUse(e, mirrors):
			entries = append(entries, e)
		default:
			hasMore = true
		}
	}
	return entries, hasMore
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
	dirs = slices.DeleteFunc(dirs, func(dir string) bool { return dir == s.defaultDir && !s.isChosen(dir) && s.entries[dir].isAbsent })
	slices.Sort(dirs)
	return slices.Compact(dirs)
}
