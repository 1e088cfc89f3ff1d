package mta

import (
	"context"
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"postraft/dict"
)

// A Scope selects the instances of a host.
type Scope int

const (
	// InUse leaves out an instance that nothing connects with postraft, because loading a configuration takes several runs of postconf(1).
	InUse Scope = iota

	// All includes those, such as the default instance of a host that has not been migrated yet.
	All
)

// OpenInstances returns the instances of this agent, with the one that the settings select first. The caller must close them. A host without
// Postfix has none. The error, which may accompany some instances, says why the configuration of others is not known. hasMore is true if
// the scope has left out an instance.
//
// mirrors has the raft table of each mirror, by its type:path.
func (h *Host) OpenInstances(ctx context.Context, scope Scope, mirrors map[string]string) (instances []*Instance, hasMore bool, err error) {
	settings, frontEnds := h.snapshot()
	markers := slices.AppendSeq(slices.AppendSeq([]string{dict.RaftType}, maps.Keys(mirrors)), maps.Keys(settings.Aliases))

	dirs := slices.Sorted(maps.Keys(frontEnds))
	if settings.ConfigDir != "" {
		dirs = slices.Insert(dirs, 0, filepath.Clean(settings.ConfigDir))
	}
	chosen := slices.Clone(dirs)
	var errs []error
	if !h.lacksDefault.Load() {
		defaultDir, err := h.configs.defaultDirectory(ctx)
		h.lacksDefault.Store(err != nil && ctx.Err() == nil)
		if err == nil && (settings.ConfigDir == "" || isPrimaryOf(defaultDir, settings.ConfigDir)) {
			dirs = append(dirs, defaultDir)
		}
	}

	visited := map[string]bool{}
	for len(dirs) > 0 {
		dir := filepath.Clean(dirs[0])
		dirs = dirs[1:]
		if visited[dir] {
			continue
		}
		visited[dir] = true

		files, err := readConfigFiles(dir)
		if err != nil {
			if !isMissing(filepath.Join(dir, "main.cf")) {
				errs = append(errs, err)
			}
			continue
		}
		isWanted := scope == All || slices.Contains(chosen, dir) || slices.ContainsFunc(markers, files.contain)
		hasMore = hasMore || !isWanted
		if !isWanted && !files.contain("multi_instance_directories") {
			continue
		}

		config, err := h.load(ctx, dir, settings)
		if err != nil {
			errs = append(errs, redactQuotedLine(err))
			continue
		}
		dirs = append(dirs, dict.Words(config.Value("multi_instance_directories"))...)
		if isWanted {
			instance := newInstance(config, settings, frontEnds[dir])
			instance.Mirrors = mirrors
			instances = append(instances, instance)
		}
	}
	return instances, hasMore, errors.Join(errs...)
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

// isPrimaryOf reports whether the instance in one directory manages the one in another, as postmulti(1) sets it up. An
// unrelated default instance may belong to another agent.
func isPrimaryOf(primaryDir, dir string) bool {
	files, err := readConfigFiles(primaryDir)
	return err == nil && files.contain(filepath.Clean(dir))
}

// contain reports whether a text occurs in one of the files.
func (f configFiles) contain(text string) bool {
	return strings.Contains(f.mainCF, text) || strings.Contains(f.masterCF, text)
}
