package plan

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/dict/tablefile"
	"postraft/ops/adopt/internal/baseline"
	"postraft/ops/api"
)

// Reverting a migration exports each raft table to the file from which it came, which the record of the migration names. A relay whose
// main.cf was copied from a migrated one has no such record. An export overwrites files, so their names are never guessed silently.
// Instead, the command fails and proposes a destination for each table, which the operator confirms by adding it:
//
//	--name hash:/etc/postfix/virtual=virtual

// checkDestinations returns an error if a revert lacks the destination of a raft table. Mirrors alone do not block it, because
// Postfix can continue to read them.
func checkDestinations(base *baseline.Baseline) error {
	options := map[string]string{} // by raft table
	isBlocked := false
	for _, t := range base.Scan() {
		name := t.Name.String()
		raftTable, isRaft := strings.CutPrefix(name, dict.RaftType+":")
		if !isRaft {
			raftTable = base.Record.Mirrors[name]
		}
		if raftTable == "" || hasDestination(base, raftTable) || base.IsLastTable(raftTable) {
			continue
		}
		isBlocked = isBlocked || isRaft
		destination := proposeDestination(base, raftTable)
		options[raftTable] = "--name " + tablefile.ShellQuote(destination.String()+"="+raftTable)
	}
	if !isBlocked {
		return nil
	}
	tables := strings.Join(slices.Sorted(maps.Keys(options)), ", ")
	return api.Errorf(api.Config, "%s does not record the originals of these tables: %s", base.Observed.RecordPath(), tables).
		Advise("nothing was changed; check these destinations, and add them to the command: %s",
			strings.Join(slices.Sorted(maps.Values(options)), " "))
}

// hasDestination reports whether the record or --name says to which table a raft table is exported.
func hasDestination(base *baseline.Baseline, raftTable string) bool {
	return base.OriginalAsWritten(baseline.AnyParameter, raftTable) != ""
}

// proposeDestination returns the local table that should replace a raft table whose original is unknown.
func proposeDestination(base *baseline.Baseline, raftTable string) dict.Name {
	if t := base.Scan().Named(dict.RaftType + ":" + raftTable); t != nil && t.Uses[0].IsCache {
		return proposeCache(base.Settings, t.Uses[0], raftTable)
	}
	return dict.Name{Type: proposeType(base, raftTable), Map: proposePath(base, raftTable)}
}

// proposeType returns a type of local table that can hold a raft table.
func proposeType(base *baseline.Baseline, raftTable string) string {
	if mirrorType, _, hasMirror := strings.Cut(base.RecordedMirror(raftTable), ":"); hasMirror {
		return mirrorType
	}
	if info, exists := base.Observed.Agent.Table(raftTable); exists && dict.IsPattern(info.Type) {
		return info.Type
	}
	return base.Settings.DatabaseType()
}

// proposePath returns the file from which a raft table most likely came.
func proposePath(base *baseline.Baseline, raftTable string) string {
	for _, original := range base.TrackedOriginals() {
		isTextFile := original.Database == ""
		if original.Table == raftTable && isTextFile {
			return original.Path
		}
	}
	if path, isAliasFile := aliasFileNamed(base, raftTable); isAliasFile {
		return path
	}
	return base.Settings.Path(raftTable) // This is beside main.cf.
}

// aliasFileNamed returns the file in alias_database that has the given base name, such as /etc/aliases for "aliases".
func aliasFileNamed(base *baseline.Baseline, name string) (path string, found bool) {
	// With postmulti(1), secondary instances inherit the default of alias_database, but that file belongs to the primary instance.
	if base.Settings.InstanceSuffix() != "" {
		return "", false
	}
	for _, table := range maincf.TableWords(base.Settings.Value("alias_database")) {
		if _, path, _ := strings.Cut(table.Text, ":"); filepath.Base(path) == name {
			return path, true
		}
	}
	return "", false
}
