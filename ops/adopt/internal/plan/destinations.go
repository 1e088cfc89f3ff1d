package plan

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/dict/tablefile"
	"postraft/ops/adopt/internal/usage"
	"postraft/ops/api"
)

// Reverting a migration exports each raft table to the file from which it came, which the record of the migration names. A relay whose
// main.cf was copied from a migrated one has no such record. An export overwrites files, so their names are never guessed silently.
// Instead, the command fails and proposes a destination for each table, which the operator confirms by adding it:
//
//	--name hash:/etc/postfix/virtual=virtual

// checkDestinations returns an error if a revert lacks the destination of a raft table. Mirrors alone do not block it, because
// Postfix can continue to read them.
func (p *Plan) checkDestinations() error {
	options := map[string]string{} // by raft table
	isBlocked := false
	for _, t := range p.Scan() {
		name := t.Name.String()
		raftTable, isRaft := strings.CutPrefix(name, dict.RaftType+":")
		if !isRaft {
			raftTable = p.Record.Mirrors[name]
		}
		if raftTable == "" || p.hasDestination(raftTable) {
			continue
		}
		isBlocked = isBlocked || isRaft
		destination := dict.Name{Type: p.proposeType(raftTable), Map: p.proposePath(t, raftTable)}
		options[raftTable] = "--name " + tablefile.ShellQuote(destination.String()+"="+raftTable)
	}
	if !isBlocked {
		return nil
	}
	tables := strings.Join(slices.Sorted(maps.Keys(options)), ", ")
	return api.Errorf(api.Config, "%s does not record the originals of these tables: %s", p.Observed.RecordPath(), tables).
		Advise("nothing was changed; check these destinations, and add them to the command: %s",
			strings.Join(slices.Sorted(maps.Values(options)), " "))
}

// hasDestination reports whether the record or --name says to which table a raft table is exported.
func (p *Plan) hasDestination(raftTable string) bool {
	const anyParameter = ""
	return p.originalFor(anyParameter, raftTable) != ""
}

// proposeType returns a type of local table that can hold a raft table.
func (p *Plan) proposeType(raftTable string) string {
	if mirrorType, _, hasMirror := strings.Cut(p.recordedMirror(raftTable), ":"); hasMirror {
		return mirrorType
	}
	if info, exists := p.Observed.Agent.Table(raftTable); exists && dict.IsPattern(info.Type) {
		return info.Type
	}
	return p.Baseline.DatabaseType()
}

// proposePath returns the file from which a raft table most likely came. t is that table or its mirror.
func (p *Plan) proposePath(t *usage.Found, raftTable string) string {
	if t.Uses[0].IsCache {
		return filepath.Join(p.Baseline.Value("data_directory"), raftTable)
	}
	for _, original := range p.trackedOriginals() {
		isTextFile := original.Database == ""
		if original.Table == raftTable && isTextFile {
			return original.Path
		}
	}
	if path, isAliasFile := p.aliasFileNamed(raftTable); isAliasFile {
		return path
	}
	return p.Baseline.Path(raftTable) // This is beside main.cf.
}

// aliasFileNamed returns the file in alias_database that has the given base name, such as /etc/aliases for "aliases".
func (p *Plan) aliasFileNamed(name string) (path string, found bool) {
	// With postmulti(1), secondary instances inherit the default of alias_database, but that file belongs to the primary instance.
	if p.Baseline.InstanceSuffix() != "" {
		return "", false
	}
	for _, table := range maincf.TableWords(p.Baseline.Value("alias_database")) {
		if _, path, _ := strings.Cut(table.Text, ":"); filepath.Base(path) == name {
			return path, true
		}
	}
	return "", false
}
