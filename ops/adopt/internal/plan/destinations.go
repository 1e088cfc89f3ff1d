package plan

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/api"
)

// A relay that got its configuration from migrated templates does not know its original tables. The way back overwrites files, so it
// does not guess. It proposes a destination for every such table at once, which the operator confirms with --name.

// checkDestinations returns an error if the way back lacks the destination of a raft table. Mirrors alone do not block it, because
// Postfix can continue to read them.
func (p *Plan) checkDestinations() error {
	options := map[string]string{} // by raft table
	isBlocked := false
	for name, t := range p.scanTables() {
		raft, isRaft := strings.CutPrefix(name, dict.RaftType+":")
		if !isRaft {
			raft = p.Record.Mirrors[name]
		}
		if raft == "" || p.originalFor("", raft) != "" {
			continue
		}
		isBlocked = isBlocked || isRaft
		destination := dict.Name{Type: p.proposeType(raft), Map: p.proposePath(t, raft)}
		options[raft] = "--name " + observe.Quote(destination.String()+"="+raft)
	}
	if !isBlocked {
		return nil
	}
	tables := strings.Join(slices.Sorted(maps.Keys(options)), ", ")
	return api.Errorf(api.Config, "%s does not record the originals of these tables: %s", p.Observed.RecordPath(), tables).
		Advise("nothing was changed; check these destinations, and add them to the command: %s",
			strings.Join(slices.Sorted(maps.Values(options)), " "))
}

// proposeType returns a type of local table that can hold a raft table.
func (p *Plan) proposeType(raft string) string {
	if mirrorType, _, hasMirror := strings.Cut(p.recordedMirror(raft), ":"); hasMirror {
		return mirrorType
	}
	if info, exists := p.Observed.Agent.Table(raft); exists && dict.IsPattern(info.Type) {
		return info.Type
	}
	return p.Baseline.DatabaseType()
}

// proposePath returns the file from which a raft table most likely came. t is that table or its mirror.
func (p *Plan) proposePath(t *Table, raft string) string {
	if t.Uses[0].IsCache {
		return filepath.Join(p.Baseline.Value("data_directory"), raft)
	}
	for _, original := range p.trackedOriginals() {
		if original.Table == raft && original.Database == "" {
			return original.Path
		}
	}
	// Further instances inherit the default of alias_database, but that file belongs to the default instance.
	if p.Baseline.InstanceSuffix() != "" {
		return p.Baseline.Path(raft)
	}
	for _, aliases := range maincf.Mentions(p.Baseline.Value("alias_database")) {
		if _, path, _ := strings.Cut(aliases.Text, ":"); filepath.Base(path) == raft {
			return path
		}
	}
	return p.Baseline.Path(raft)
}
