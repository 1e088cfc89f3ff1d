package migration

// A Record says what "postraft adopt" has changed in one Postfix instance, so that the migration can be checked, repaired and undone.
// For example, suppose that it has changed main.cf like this:
//
//	before:  virtual_alias_maps = hash:/etc/postfix/virtual
//	after:   virtual_alias_maps = proxy:raft:virtual
//
// The record then has a Replacement whose Parameter is "virtual_alias_maps", whose Original is "hash:/etc/postfix/virtual", and whose
// RaftTable is "virtual". An override in master.cf is named as postconf(1) names it, as in "local/unix/alias_maps".
//
// Undoing a migration needs the original tables, so a record keeps two invariants:
//
//  1. An original is never forgotten. A replacement that no longer applies is marked as undone, and is not deleted.
//  2. An original is never a mirror. A mirror is a local copy of a raft table that the agent writes, and it ends with the migration.
//
// recordfile.go has the format in which a record is stored.

import (
	"maps"
	"slices"
	"strings"
)

// A Record describes the migration of one Postfix instance.
type Record struct {
	State        State
	Replacements []Replacement // in the order in which they were made
	Assignments  []Assignment
	Deferrals    []Deferral

	// Agent is the zero value if the stored record lacks the paths, as after a migration by hand.
	Agent AgentPaths

	// Mirrors maps the type:path of each mirror that the migration has set up to its raft table.
	Mirrors map[string]string

	// Aliases maps the type:name of an SQL or LDAP table to the raft table from which the agent answers under that name.
	Aliases map[string]string

	// Fallbacks maps the type:name of an SQL or LDAP table to the raft table with its fallback copy.
	Fallbacks map[string]string

	// WatchedFiles maps a raft table to the type:path of the file from which the agent imports it, and which Postfix keeps reading.
	WatchedFiles map[string]string

	// OnceWatched lists the raft tables that were in WatchedFiles when a migration was undone. The cluster forgets that they had a watcher.
	OnceWatched []string

	// Prefixes lists where the tables in Fallbacks have got "proxy:".
	Prefixes []Prefix

	// Excepted lists the type:name of the tables that the operator has kept local with --except.
	Excepted []string

	// ExplicitDefaults lists the changed parameters that main.cf had set to their default value. Undoing the migration restores their
	// lines, while it deletes the line of any other parameter that returns to its default.
	ExplicitDefaults []string

	// AddedServices lists the proxymap services that the migration had to add to master.cf. Undoing the migration removes them.
	AddedServices []string
}

// A State says how far a migration has come. Its value is the line that stands for it in the file.
type State string

// The states of a migration.
const (
	// Unknown means that the record has no state, as when it was written by hand. Only the configuration of Postfix then shows whether the
	// migration is in effect; see Live.IsMigrated.
	Unknown State = ""

	// Started means that "postraft adopt" has begun, but has not switched Postfix to the raft tables yet.
	Started State = "started"

	// Migrated means that Postfix should be using the raft tables.
	Migrated State = "migrated"

	// Reverted means that the operator has undone the migration with "postraft adopt --leave".
	Reverted State = "left"
)

// A Replacement says that a raft table, or its mirror, has replaced an original table in one parameter.
type Replacement struct {
	Parameter string
	Original  string // as it was written, for example "proxy:hash:$config_directory/virtual"
	RaftTable string // the name of the table, without "raft:"
	IsUndone  bool   // the operator has deliberately put the original back
}

// unknownOriginal is the Original of a raft table that its parameter already named before the migration. That happens on a new relay, whose
// main.cf comes from the template of a migrated one.
const unknownOriginal = "unknown"

func (x Replacement) matches(parameter, raftTable string) bool {
	return x.Parameter == parameter && x.RaftTable == raftTable
}

// An Assignment is any other value that the migration has set, such as an override in master.cf that gives one daemon a mirror.
type Assignment struct {
	Parameter string
	Value     string
	Before    string // the previous value, which is the default if main.cf did not set the parameter
	IsNew     bool   // the parameter is an override that master.cf did not have, so Before is empty
}

// A Prefix says that the migration has put "proxy:" before a table, for its fallback copy. In proxy_read_maps, it may have added the table.
type Prefix struct {
	Parameter string
	Table     string // type:name, expanded
}

// AddPrefix records a prefix once.
func (r *Record) AddPrefix(prefix Prefix) {
	if !slices.Contains(r.Prefixes, prefix) {
		r.Prefixes = append(r.Prefixes, prefix)
	}
}

// AgentPaths says where the files of the instance's agent are. "postraft adopt --leave" needs them while the agent is down.
type AgentPaths struct {
	RunDir     string
	DataDir    string
	ConfigFile string // the agent's postraft.cf
	AdoptFile  string // the file beside it, with the settings that the migration has added
}

// ActiveReplacements returns the replacements that have not been undone.
func (r *Record) ActiveReplacements() []Replacement {
	var active []Replacement
	for _, x := range r.Replacements {
		if !x.IsUndone {
			active = append(active, x)
		}
	}
	return active
}

// UsedTables returns the set of raft tables whose entries the instance should be using: in a parameter, under an alias, or in the file that
// is published as that table.
func (r *Record) UsedTables() map[string]bool {
	used := map[string]bool{}
	for _, x := range r.ActiveReplacements() {
		used[x.RaftTable] = true
	}
	for _, raftTable := range r.Aliases {
		used[raftTable] = true
	}
	for raftTable, file := range r.WatchedFiles {
		if file != "" {
			used[raftTable] = true
		}
	}
	return used
}

// HasMirror reports whether the migration has set up the table type:path as a mirror of a raft table.
func (r *Record) HasMirror(mirror, raftTable string) bool {
	mirrored, exists := r.Mirrors[mirror]
	return exists && mirrored == raftTable
}

// OriginalIn returns the table that a raft table has most recently replaced in a parameter. It returns "" if none is known.
func (r *Record) OriginalIn(parameter, raftTable string) string {
	for _, x := range slices.Backward(r.Replacements) {
		if x.matches(parameter, raftTable) && x.Original != unknownOriginal {
			return x.Original
		}
	}
	return ""
}

// OriginalInAnyParameter is like OriginalIn, but searches the other parameters if the preferred one has no original. That is the case if the
// operator has added the raft table to a further parameter after the migration.
func (r *Record) OriginalInAnyParameter(preferred, raftTable string) string {
	if original := r.OriginalIn(preferred, raftTable); original != "" {
		return original
	}
	for _, x := range slices.Backward(r.Replacements) {
		if x.RaftTable == raftTable && x.Original != unknownOriginal {
			return x.Original
		}
	}
	return ""
}

// AddReplacement records a replacement as the most recent one.
//
// If the replaced table is a mirror, the original of that mirror is recorded instead (invariant 2). If that is not known either, nothing
// is recorded.
func (r *Record) AddReplacement(added Replacement) {
	if mirrored, isMirror := r.Mirrors[added.Original]; isMirror {
		added.Original = r.OriginalInAnyParameter(added.Parameter, mirrored)
	}
	if added.Original == "" {
		return
	}

	// An earlier replacement can be dropped only if it knows no other original (invariant 1).
	isRedundant := func(x Replacement) bool {
		return x.matches(added.Parameter, added.RaftTable) && (x.Original == added.Original || x.Original == unknownOriginal)
	}
	r.Replacements = slices.DeleteFunc(r.Replacements, isRedundant)
	r.Replacements = append(r.Replacements, added)
}

// MarkActive records that a parameter names a raft table, and should continue to. It adds a replacement if the record has none for them.
func (r *Record) MarkActive(parameter, raftTable string) {
	isRecorded := false
	for i, x := range r.Replacements {
		if x.matches(parameter, raftTable) {
			r.Replacements[i].IsUndone = false
			isRecorded = true
		}
	}
	if !isRecorded {
		r.AddReplacement(Replacement{Parameter: parameter, Original: unknownOriginal, RaftTable: raftTable})
	}
}

// MarkUndone records that the operator has deliberately put the original back in place of a raft table.
func (r *Record) MarkUndone(parameter, raftTable string) {
	for i, x := range r.Replacements {
		if x.matches(parameter, raftTable) {
			r.Replacements[i].IsUndone = true
		}
	}
}

// MarkReverted records that the whole migration has been undone. The replacements and mirrors stay, because both invariants need them if the
// instance is migrated again. The published files stay until the agent has lost their settings.
func (r *Record) MarkReverted() {
	r.State = Reverted
	r.Assignments = nil
	r.Deferrals = nil
	clear(r.Aliases)
	clear(r.Fallbacks)
	r.Prefixes = nil
	for i := range r.Replacements {
		r.Replacements[i].IsUndone = true
	}
	r.OnceWatched = slices.AppendSeq(r.OnceWatched, maps.Keys(r.WatchedFiles))
	slices.Sort(r.OnceWatched)
	r.OnceWatched = slices.Compact(r.OnceWatched)
}

// WatchedFor returns the raft table into which a file is imported, or "". If no recorded file has the same type and path, the path alone
// decides, because the site may have moved from hash to lmdb since.
func (r *Record) WatchedFor(file string) string {
	_, path, _ := strings.Cut(file, ":")
	var withOtherType string
	for _, raftTable := range slices.Sorted(maps.Keys(r.WatchedFiles)) {
		if r.WatchedFiles[raftTable] == file {
			return raftTable
		}
		if strings.HasSuffix(r.WatchedFiles[raftTable], ":"+path) {
			withOtherType = raftTable
		}
	}
	return withOtherType
}
