package adopt

import (
	"cmp"
	"encoding/json"

	"postraft/dict"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/tables"
)

// The types of this file are what callers see of a plan, and what "postraft adopt --json" prints. They are copies of the internal
// ones, which are thus free to change.

// A Table is a table that Postfix uses.
type Table struct {
	Name         dict.Name `json:"table"`
	Uses         []*Use    `json:"uses"`
	Raft         string    `json:"raft"`          // name of its raft table; empty if it stays as it is
	StaysBecause string    `json:"stays_because"` // why it stays as it is; empty if it becomes a raft table
	Help         string    `json:"help"`          // what the operator can do about that; may be empty
	Notes        []string  `json:"notes"`
	Advice       []string  `json:"-"`                  // those of the Notes on which the operator should act
	Mirror       string    `json:"mirror,omitempty"`   // type:path of the mirror that some of its uses get
	Fallback     string    `json:"fallback,omitempty"` // the raft table with its fallback copy
	Cache        bool      `json:"cache"`              // no entries are copied: Postfix writes them itself, or, after NewLeave, a server has them

	*Source                     // nil before Load, and if the content cannot be read
	State   State               `json:"state"`
	Counts  tables.ImportResult `json:"import"` // set by Compare to what an import would do, and by Import to what it has done
	Check   *Check              `json:"check"`  // set by Verify

	Conflict *Conflict `json:"conflict,omitempty"` // set by Compare if the raft table has other entries

	planned      *plan.Table
	missingNotes int
}

// A Use is one occurrence of a table in the configuration.
type Use struct {
	Place         *Place `json:"place"`
	Proxied       bool   `json:"proxied"`
	Inside        string `json:"inside,omitempty"`         // the pipemap or unionmap that contains it
	StaysBecause  string `json:"stays_because,omitempty"`  // why the table has to stay in this place; empty if it can be replaced
	MirrorBecause string `json:"mirror_because,omitempty"` // why some program reads a mirror here; empty if all use proxy:raft:

	// HasOwnList is true if the programs that need the mirror get it through an override, and the place itself gets proxy:raft:.
	HasOwnList bool `json:"-"`
}

// A Place is a parameter of main.cf, or a parameter that master.cf overrides for one service with -o.
type Place struct {
	Service string // name/type in master.cf; empty in main.cf
	Param   string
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

// publishTable returns the public form of a table.
func publishTable(planned *plan.Table) Table {
	t := Table{
		Name:         planned.Name,
		Raft:         planned.RaftTable,
		StaysBecause: planned.StaysBecause,
		Help:         planned.Help,
		Notes:        planned.Notes,
		Advice:       planned.Advice,
		Mirror:       planned.Mirror,
		Cache:        planned.SkipsEntries,
		Source:       publishSource(planned.Source),
		State:        planned.State,
		Counts:       planned.Counts,
		Check:        planned.Check,
		Conflict:     planned.Conflict,
		planned:      planned,
		missingNotes: planned.MissingNotes,
	}
	if planned.Fallback != nil {
		t.Fallback = planned.Fallback.RaftTable
	}
	for _, u := range planned.Uses {
		t.Uses = append(t.Uses, &Use{
			Place:         &Place{Service: u.Place.Service, Param: u.Place.Param},
			Proxied:       u.Proxied,
			Inside:        u.Inside,
			StaysBecause:  u.StaysBecause,
			MirrorBecause: u.MirrorBecause,
			HasOwnList:    u.MirrorFitsInOverride,
		})
	}
	return t
}

func publishSource(loaded *load.Source) *Source {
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

// MissingNotes returns the number of notes that are not yet comments in the file of a table. Call Plan.CompareFiles first.
func (t *Table) MissingNotes() int {
	return t.missingNotes
}

// Proxied reports whether all uses of the table, or some of them, have the prefix "proxy:".
func (t *Table) Proxied() (all, some bool) {
	all = len(t.Uses) > 0
	for _, u := range t.Uses {
		all = all && u.Proxied
		some = some || u.Proxied
	}
	return all, some
}

// MarshalJSON implements json.Marshaler. It adds the fields that the versions before 1.0 printed for each table.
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

// String returns the name of the place as postconf(1) prints it.
func (p *Place) String() string {
	place := observe.Place{Service: p.Service, Param: p.Param}
	return place.String()
}

// MarshalText implements encoding.TextMarshaler.
func (p *Place) MarshalText() ([]byte, error) {
	return []byte(p.String()), nil
}
