package plan

// One agent serves all Postfix instances of its host, and they can share what a migration has set up. An instance that began as a copy of
// a migrated one even shares its mirrors. The record lists what a migration has set up, and is copied along with main.cf.
//
// Invariant: a run for one instance removes nothing that the record of another instance needs. The last instance to leave removes it.

import (
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/baseline"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
	"postraft/ops/host/fsutil"
)

// A shareable is something of the agent that several instances can use, such as a mirror.
type shareable interface {
	isNeededBy(record *migration.Record) bool
}

// otherInstanceNeeding returns the configuration directory of another migrated instance that needs shared, or "" if there is none. An
// instance whose record is missing or unreadable counts as not migrated.
func otherInstanceNeeding(base *baseline.Baseline, shared shareable) string {
	for _, dir := range otherInstanceDirs(base) {
		record, err := migration.ReadRecord(dir)
		if err != nil || record.State == migration.Reverted || hasOtherAgent(base.Record, record) {
			continue
		}
		if shared.isNeededBy(record) {
			return dir
		}
	}
	return ""
}

// otherInstanceDirs returns the configuration directories of the host's other instances. The agent's list lacks those that were made while it
// was down, so main.cf is consulted too.
func otherInstanceDirs(base *baseline.Baseline) []string {
	dirs := slices.Concat(
		adoptedfile.Store(base.Observed.AgentDataDir()).Instances(),
		dict.Words(base.Settings.Value("multi_instance_directories")),
		dict.Words(base.Settings.Value("alternate_config_directories")),
	)
	return slices.DeleteFunc(dirs, func(dir string) bool { return fsutil.IsSameFile(dir, base.Settings.Dir()) })
}

// hasOtherAgent reports whether two instances are known to have been migrated to different agents.
func hasOtherAgent(own, other *migration.Record) bool {
	ownDir := own.Agent.RunDir
	otherDir := other.Agent.RunDir
	return ownDir != "" && otherDir != "" && ownDir != otherDir && !fsutil.IsSameFile(ownDir, otherDir)
}

// A sharedMirror is the type:path of a mirror.
type sharedMirror string

// isNeededBy compares only the paths, because hash:PATH and lmdb:PATH have the same text file.
func (m sharedMirror) isNeededBy(record *migration.Record) bool {
	_, path, _ := strings.Cut(string(m), ":")
	for target := range record.Mirrors {
		if _, otherPath, _ := strings.Cut(target, ":"); otherPath == path {
			return true
		}
	}
	return false
}

// A sharedAlias is an agent setting that redirects lookups, for example from hash:/etc/postfix/virtual to the raft table "virtual".
type sharedAlias api.Alias

func (a sharedAlias) isNeededBy(record *migration.Record) bool {
	return record.Aliases[a.Name] == a.Table
}

// A sharedWatch is the name of a raft table that the agent imports from a watched file.
type sharedWatch string

func (w sharedWatch) isNeededBy(record *migration.Record) bool {
	return record.WatchedFiles[string(w)] != ""
}

// isNeededBy reports whether a record uses the same fallback copy.
func (f Fallback) isNeededBy(record *migration.Record) bool {
	return record.Fallbacks[f.Source.FallbackFor().String()] == f.RaftTable
}

// isNeededBy reports whether the instance of a record may need this CFCopy. The instance may need the copy if it has migrated the
// SQL or LDAP table that the file configures.
func (file CFCopy) isNeededBy(record *migration.Record) bool {
	for _, replacement := range record.ActiveReplacements() {
		if file.mayBeCopyOf(replacement.Original) {
			return true
		}
	}
	return slices.ContainsFunc(slices.Collect(maps.Keys(record.Aliases)), file.mayBeCopyOf)
}
