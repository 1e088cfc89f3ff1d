package mta

// A host can run several Postfix instances, each with a configuration directory of its own. This file decides which of them a caller means.

import (
	"context"
	"maps"
	"slices"
	"strings"

	"postraft/ops/api"
	"postraft/ops/host/fsutil"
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

// inScope returns the entries of this agent's instances that a scope selects, and whether it has left one out.
func (s *state) inScope(scope Scope, mirrors map[string]string) (entries []*entry, hasUnused bool) {
	for _, dir := range s.own {
		e := s.entries[dir]
		if e.isAbsent {
			continue
		}
		mayBeInUse := e.reading.LastGoodOrPresent() == nil // Its files have never been readable.
		if scope == All || mayBeInUse || s.isInUse(e, mirrors) {
			entries = append(entries, e)
		} else {
			hasUnused = true
		}
	}
	return entries, hasUnused
}

// selectedDir returns the directory in the settings, or else that of the one instance whose front end has connected, or else the default.
func (s *state) selectedDir() (string, error) {
	if s.settings.ConfigDir != "" {
		return s.settings.ConfigDir, nil
	}
	dirs := slices.Sorted(maps.Keys(s.frontEnds))
	if len(dirs) > 1 {
		dirs = slices.DeleteFunc(dirs, fsutil.IsMissing)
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

// Directories returns the configuration directories of the instances that root has set up on this host, in sorted order:
// the one in the settings, those of the front ends, the default one, and those that these list for postmulti(1).
func (h *Host) Directories(ctx context.Context) []string {
	s, err := h.lastScan(ctx)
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
