package adopt

// A relay that got its configuration from migrated templates does not know its original tables. The way back overwrites files, so it
// does not guess. It proposes a destination for every such table at once, which the operator confirms with --name.

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/api"
	"postraft/ops/internal/relay/adopted"
)

// checkDestinations returns an error if the way back lacks the destination of a raft table. Mirrors alone do not block it, because
// Postfix can go on reading them.
func (r *Relay) checkDestinations(plan *Plan) error {
	options := map[string]string{} // by raft table
	isBlocked := false
	for name, t := range plan.scanTables() {
		raft, isRaft := strings.CutPrefix(name, dict.RaftType+":")
		if !isRaft {
			raft = plan.record.Mirrors[name]
		}
		if raft == "" || plan.chosenFormer(raft) != "" || plan.record.AnyOriginal("", raft) != "" {
			continue
		}
		isBlocked = isBlocked || isRaft
		destination := dict.Name{Type: r.proposeType(plan, raft), Map: r.proposePath(t, raft)}
		options[raft] = "--name " + Quote(destination.String()+"="+raft)
	}
	if !isBlocked {
		return nil
	}
	tables := strings.Join(slices.Sorted(maps.Keys(options)), ", ")
	return api.Errorf(api.Config, "%s does not record the originals of these tables: %s", r.Settings.file(adopted.RecordFile), tables).
		Advise("nothing was changed; check these destinations, and add them to the command: %s",
			strings.Join(slices.Sorted(maps.Values(options)), " "))
}

// proposeType returns a type of local table that can hold a raft table.
func (r *Relay) proposeType(plan *Plan, raft string) string {
	if mirrorType, _, hasMirror := strings.Cut(plan.recordedMirror(raft), ":"); hasMirror {
		return mirrorType
	}
	for _, info := range r.Status.Tables {
		if info.Name == raft && dict.IsPattern(info.Type) {
			return info.Type
		}
	}
	return r.Settings.Value("default_database_type")
}

// proposePath returns the file from which a raft table most likely came. t is that table or its mirror.
func (r *Relay) proposePath(t *Table, raft string) string {
	if t.Uses[0].cache {
		return filepath.Join(r.Settings.Value("data_directory"), raft)
	}
	for _, original := range r.trackedOriginals() {
		if original.Table == raft && original.Database == "" {
			return original.Path
		}
	}
	// Further instances inherit the default of alias_database, but that file belongs to the default instance.
	if r.Settings.instanceSuffix() != "" {
		return r.Settings.file(raft)
	}
	for _, aliases := range maincf.Mentions(r.Settings.Value("alias_database")) {
		if _, path, _ := strings.Cut(aliases.Text, ":"); filepath.Base(path) == raft {
			return path
		}
	}
	return r.Settings.file(raft)
}
