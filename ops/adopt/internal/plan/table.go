package plan

import (
	"cmp"
	"slices"

	"postraft/dict"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/usage"
	"postraft/ops/adopt/verify"
	"postraft/ops/tables"
)

// A table can appear in several parameters, and need a different treatment in each. A Table has what applies to all
// of them, and a Use what applies to one. Here, hash:/etc/postfix/nets is one Table with two Uses:
//
//	smtpd_client_restrictions = check_client_access hash:/etc/postfix/nets   becomes proxy:raft:nets
//	mynetworks = hash:/etc/postfix/nets                                       becomes a mirror, a local file with the same entries
//
// The fields are filled in three phases. Planning sets the names and the decisions, each of which is stored as its reason for the operator.
// Plan.Load then sets Source. Finally, packages importer and exporter set the results of their comparisons.

// A State compares a Postfix table with the raft table of its name.
type State string

// The values of State.
const (
	Unknown   State = ""        // they have not been compared
	Absent    State = "absent"  // there is no such raft table
	Equal     State = "equal"   // the raft table has the same entries
	Differs   State = "differs" // the raft table has other entries
	OtherType State = "other"   // the raft table is of another type
)

// A Table is a table that Postfix uses. Exactly one of RaftTable and StaysBecause is set.
type Table struct {
	Name   dict.Name
	Uses   []*Use
	Notes  []string // for the operator
	Advice []string // those of the Notes on which the operator should act

	RaftTable    string // the name of the raft table that replaces it; in a revert, of the one that it replaces
	StaysBecause string // why it is not replaced
	Help         string // what the operator can do about that; may be empty

	// MigratedTo is the name of a raft table if this table already is that raft table, or its mirror. Such a table stays.
	MigratedTo string

	// WatchedFor is the name of a raft table if Postfix keeps reading this table, and the agent imports its changes; see watch.go. Only the
	// run that creates or compares that raft table also sets RaftTable.
	WatchedFor string

	// Mirror is the type:path of the mirror that some of its uses get, or empty.
	Mirror string

	// Fallback is the copy that answers for the table while its server fails, or nil.
	Fallback *Fallback

	// ServerAnswers is true if the table gets a fallback copy, and a daemon outside the chroot jail has reached its server.
	ServerAnswers bool

	// SkipsEntries is true if no entries are copied: for a cache, which Postfix fills itself, and in a revert for a table on
	// a server.
	SkipsEntries bool

	// Source is its content. It is nil until Plan.Load, and if the content cannot be read.
	Source *load.Source

	// IsCompared is true if Plan.Load has already compared the entries of an SQL or LDAP table with Postfix's answers.
	IsCompared bool

	// IsCreated and HasNewCFCopy say that this run has created the raft table, and the agent's copy of the table's .cf file.
	IsCreated    bool
	HasNewCFCopy bool

	// Packages importer and exporter set these as they compare and copy the content.
	State        State
	Counts       tables.ImportResult // what an import of the table would do, or has done
	Check        *verify.Check       // nil until the answers have been compared
	Conflict     *Conflict           // nil unless the raft table has other entries
	OtherSource  string              // describes the source of the raft table, if that selects other entries than this table's query
	MissingNotes int                 // the number of notes of the raft table that the file lacks as comments
	ProbeKeys    []string            // in a revert, the keys with which a table on a server was tested
	OnlyComments bool                // the State is Equal, but the raft table is a pattern table with other comments
	IsAliasFile  bool                // a revert writes it in the format of aliases(5)

	whyNoSource    error  // why its entries cannot be read from its server
	chrootObstacle string // why "proxy:" could make its server unreachable
	whyNoFallback  string // why the agent cannot fill a fallback copy of it
	isChosen       bool   // --only selects it
	chosenByName   bool   // --only names the table itself, not just its parameter
	wasExcepted    bool   // an earlier run has kept it local with --except
}

// A Use is one occurrence of a table in the configuration.
type Use = usage.Use

// newTable returns a table about which nothing has been decided. Its notes are not nil, so that JSON shows them as [].
func newTable(name dict.Name, uses ...*Use) *Table {
	return &Table{Name: name, Uses: uses, Notes: []string{}}
}

// findTable returns the table with a type:name, or nil.
func findTable(tables []*Table, name string) *Table {
	for _, t := range tables {
		if t.Name.String() == name {
			return t
		}
	}
	return nil
}

// AnsweredBy returns the raft table whose entries Postfix gets for this table after the migration, or "".
func (t *Table) AnsweredBy() string {
	return cmp.Or(t.RaftTable, t.MigratedTo)
}

// IsAliasTable reports whether local(8) looks up aliases in the table.
func (t *Table) IsAliasTable() bool {
	return slices.ContainsFunc(t.Uses, func(u *Use) bool { return u.IsInAliasMaps })
}

// IsOnServer reports whether the content was loaded from an SQL or LDAP server.
func (t *Table) IsOnServer() bool {
	return t.Source != nil && t.Source.Kind == load.SourceServer
}

// IsKept reports whether Postfix gets a raft table that keeps other entries than this table has.
func (t *Table) IsKept() bool {
	return t.Conflict != nil && t.Conflict.Kept
}

// HasFailedComparison reports whether a comparison of the table's answers with those of its raft table has found a difference, or could not
// be completed.
func (t *Table) HasFailedComparison() bool {
	return !t.Check.Equal()
}

// AddNote adds a note for the operator, unless the table has it.
func (t *Table) AddNote(note string) {
	if !slices.Contains(t.Notes, note) {
		t.Notes = append(t.Notes, note)
	}
}

// AddAdvice adds a note on which the operator should act.
func (t *Table) AddAdvice(note string) {
	t.AddNote(note)
	if !slices.Contains(t.Advice, note) {
		t.Advice = append(t.Advice, note)
	}
}

// exclude makes the table stay as it is.
func (t *Table) exclude(reason, help string) {
	t.RaftTable = ""
	t.WatchedFor = ""
	t.Mirror = ""
	t.StaysBecause = reason
	t.Help = help
	for _, u := range t.Uses {
		u.MirrorBecause = ""
	}
}

// IsProxied reports whether any use of the table has the prefix "proxy:".
func (t *Table) IsProxied() bool {
	return slices.ContainsFunc(t.Uses, func(u *Use) bool { return u.Proxied })
}

// hasReplaceableUse reports whether the table can be replaced in at least one parameter.
func (t *Table) hasReplaceableUse() bool {
	return slices.ContainsFunc(t.Uses, func(u *Use) bool { return u.StaysBecause == "" })
}

// HasPasswords reports whether the values of the table are secret in any of its uses.
func (t *Table) HasPasswords() bool {
	return slices.ContainsFunc(t.Uses, func(u *Use) bool { return u.HasPasswords })
}
