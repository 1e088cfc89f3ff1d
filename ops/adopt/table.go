package adopt

import (
	"cmp"
	"encoding/json"

	"postraft/dict"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/verify"
	"postraft/ops/tables"
)

// This file describes the tables of a plan to the operator, and defines what "postraft adopt --json" prints about them. A description is
// made on request, is never read back, and has no password. Its JSON is promised to other programs, unlike the fields of package plan.
//
// In this example, hash:/etc/aliases is one Table with one Use, whose Place is alias_maps:
//
//	before   alias_maps = hash:/etc/aliases
//	after    alias_maps = proxy:raft:aliases
//	         local unix - n n - - local -o alias_maps=hash:/var/lib/postraft-mirrors/aliases
//
// local(8) refuses proxymap(8), so it reads a mirror: a local file that the agent keeps equal to the raft table.

// A Table describes a lookup table that Postfix uses, and what becomes of it. Exactly one of Raft and StaysBecause is set.
type Table struct {
	Name dict.Name `json:"table"`
	Uses []*Use    `json:"uses"`

	// Raft is the name of the raft table that replaces it, such as "aliases".
	Raft string `json:"raft"`

	// StaysBecause says why no raft table replaces it. Help says what the operator can do about that, and may be empty.
	StaysBecause string `json:"stays_because"`
	Help         string `json:"help"`

	// Notes are for the operator. Advice repeats those on which the operator should act.
	Notes  []string `json:"notes"`
	Advice []string `json:"-"`

	// Mirror is the type:path of its mirror, or empty if no program needs one.
	Mirror string `json:"mirror,omitempty"`

	// Fallback names the raft table that answers for an SQL or LDAP table while its server is down. It is empty if there is none.
	Fallback string `json:"fallback,omitempty"`

	// Cache is true if no entries are transferred. In a migration, that is a cache, which Postfix fills itself. In a revert, it may
	// also be a table whose server has the entries.
	Cache bool `json:"cache"`

	// Source describes its content. It is nil before Migration.Load, and if the content cannot be read.
	*Source

	// These are the results of the methods of Migration. A Revert gets them from its Export.
	State    plan.State          `json:"state"`              // Compare: how the raft table relates to it
	Counts   tables.ImportResult `json:"import"`             // Compare: what an import would do; Import: what it has done
	Check    *verify.Check       `json:"check"`              // Verify: the result of looking up the same keys in both
	Conflict *plan.Conflict      `json:"conflict,omitempty"` // Compare: nil unless the raft table has other entries

	// MissingNotes is, in a revert, the number of notes of the raft table that the file lacks as comments.
	MissingNotes int `json:"-"`

	planned *plan.Table
}

// A Use is one occurrence of a table in main.cf or master.cf.
type Use struct {
	Place   string `json:"place"`            // the parameter that names the table, as postconf(1) prints it
	Proxied bool   `json:"proxied"`          // the name has "proxy:" before it
	Inside  string `json:"inside,omitempty"` // the pipemap or unionmap of which the table is a member, or empty

	StaysBecause  string `json:"stays_because,omitempty"`  // why this use keeps the original table; empty if it is replaced
	MirrorBecause string `json:"mirror_because,omitempty"` // why some program reads a mirror; empty if all use proxy:raft:

	// HasOwnList is true if the programs that need the mirror get it through an override, as local(8) does above. The parameter itself
	// then gets proxy:raft:.
	HasOwnList bool `json:"-"`
}

// A Source describes the content of a Postfix table, and where it was read.
type Source struct {
	Kind     string         `json:"source"`
	File     string         `json:"file"`
	Type     string         `json:"type"`    // type of the raft table
	Entries  int            `json:"entries"` // number of entries, or of rules in a pattern table
	Bytes    int64          `json:"bytes"`
	Warnings []dict.Problem `json:"warnings"`          // about lines that Postfix ignores
	Private  bool           `json:"private"`           // it has passwords, or not all users can read it
	Aliases  bool           `json:"aliases,omitempty"` // postalias(1) has made the database
}

// describeTables returns the descriptions of some tables, or nil if there are none.
func describeTables(planned []*plan.Table) []*Table {
	var described []*Table
	for _, t := range planned {
		described = append(described, describeTable(t))
	}
	return described
}

func describeTable(planned *plan.Table) *Table {
	t := &Table{
		Name:         planned.ShownName(planned.Name),
		Raft:         planned.RaftTable,
		StaysBecause: planned.StaysBecause,
		Help:         planned.Help,
		Notes:        planned.Notes,
		Advice:       planned.Advice,
		Mirror:       planned.Mirror,
		Cache:        planned.SkipsEntries,
		Source:       describeSource(planned.Source),
		State:        planned.State,
		Counts:       planned.Counts,
		Check:        planned.Check,
		Conflict:     planned.Conflict,
		planned:      planned,
		MissingNotes: planned.MissingNotes,
	}
	if planned.HasPasswords() {
		t.hidePasswords()
	}
	if planned.Fallback != nil {
		t.Fallback = planned.Fallback.RaftTable
	}
	for _, u := range planned.Uses {
		t.Uses = append(t.Uses, &Use{
			Place:         u.Parameter.String(),
			Proxied:       u.Proxied,
			Inside:        shownCompound(planned, u.Inside),
			StaysBecause:  u.StaysBecause,
			MirrorBecause: u.MirrorBecause,
			HasOwnList:    u.MirrorFitsInOverride,
		})
	}
	return t
}

// hidePasswords replaces the results that may quote a password. The internal table keeps its own.
func (t *Table) hidePasswords() {
	if t.Source != nil {
		t.Source.Warnings = t.planned.ShownWarnings()
	}
	if t.Check != nil {
		t.Check = new(*t.Check)
		t.Check.Differences = t.planned.ShownDifferences(t.Check.Differences)
	}
	if t.Conflict != nil {
		t.Conflict = new(*t.Conflict)
		t.Conflict.Differences = t.planned.ShownDifferences(t.Conflict.Differences)
	}
}

// shownCompound returns the pipemap or unionmap around a table without passwords, or "" if there is none.
func shownCompound(planned *plan.Table, compound string) string {
	name, err := dict.ParseName(compound)
	if err != nil || !planned.HasPasswords() {
		return compound
	}
	return planned.ShownName(name).String()
}

func describeSource(loaded *load.Source) *Source {
	if loaded == nil {
		return nil
	}
	return &Source{
		Kind:     loaded.Kind,
		File:     loaded.File,
		Type:     loaded.Type,
		Entries:  loaded.Entries,
		Bytes:    loaded.Bytes,
		Warnings: loaded.Warnings,
		Private:  loaded.Private,
		Aliases:  loaded.Aliases,
	}
}

// IsKept reports whether Postfix gets a raft table that keeps other entries than this table has.
func (t *Table) IsKept() bool {
	return t.Conflict != nil && t.Conflict.Kept
}

// MarshalJSON implements json.Marshaler. It adds the fields that scripts expect for each table.
func (t *Table) MarshalJSON() ([]byte, error) {
	type withoutMethods Table
	table := withoutMethods(*t)
	table.Source = cmp.Or(t.Source, &Source{Warnings: []dict.Problem{}})
	return json.Marshal(struct {
		withoutMethods
		Shared  bool `json:"shared"`
		Added   int  `json:"added"`
		Changed int  `json:"changed"`
		Removed int  `json:"removed"`
	}{
		withoutMethods: table,
		Shared:         t.Raft != "",
		Added:          t.Counts.Added,
		Changed:        t.Counts.Changed,
		Removed:        t.Counts.Removed,
	})
}
