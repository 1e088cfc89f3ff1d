package postfix

import (
	"context"
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"postraft/dict"
)

// maxRememberedAnswers is how many answers of one table an Instance keeps from one Batch to the next.
const maxRememberedAnswers = 100_000

// OpenRaftUsers returns the instances of this agent whose configuration may refer to raft tables. The caller must
// close them. The error, which may accompany some instances, says why the configuration of others is not known.
//
// Every change of a table calls OpenRaftUsers, so it does not load a configuration that has nothing to do with postraft.
// otherNames are the names, such as those of mirrors, under which main.cf could refer to a raft table.
func (h *Host) OpenRaftUsers(ctx context.Context, otherNames []string) ([]*Instance, error) {
	settings, frontEnds := h.snapshot()
	markers := slices.AppendSeq(append([]string{dict.RaftType}, otherNames...), maps.Keys(settings.Aliases))

	dirs := slices.Sorted(maps.Keys(frontEnds))
	if settings.ConfigDir != "" {
		dirs = append(dirs, filepath.Clean(settings.ConfigDir))
	}
	var errs []error
	if len(dirs) == 0 || !h.lacksDefault.Load() {
		defaultDir, err := h.configs.defaultDirectory(ctx)
		h.lacksDefault.Store(err != nil && ctx.Err() == nil)
		switch {
		case err == nil && (settings.ConfigDir == "" || isPrimaryOf(defaultDir, settings.ConfigDir)):
			dirs = append(dirs, defaultDir)
		case len(dirs) == 0:
			return nil, err
		}
	}

	var instances []*Instance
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
			// A host need not have a default instance besides the agent's, and an instance may have been destroyed.
			isRequired := dir == filepath.Clean(settings.ConfigDir) || (settings.ConfigDir == "" && len(frontEnds) == 0)
			if isRequired || !isMissing(filepath.Join(dir, "main.cf")) {
				errs = append(errs, err)
			}
			continue
		}
		usesRaft := slices.ContainsFunc(markers, files.contain)
		if !usesRaft && !files.contain("multi_instance_directories") {
			continue
		}

		config, err := h.load(ctx, dir, settings)
		if err != nil {
			errs = append(errs, redactQuotedLine(err))
			continue
		}
		dirs = append(dirs, dict.Words(config.Value("multi_instance_directories"))...)
		if usesRaft {
			instances = append(instances, newInstance(config, settings, frontEnds[dir]))
		}
	}
	return instances, errors.Join(errs...)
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

// Trim forgets the answers of the tables that have been asked very often. It bounds the memory of a caller that uses one
// Instance for a million addresses.
func (i *Instance) Trim() {
	for _, table := range i.postmap.tables {
		if len(table.answers) > maxRememberedAnswers {
			clear(table.answers)
		}
	}
}
