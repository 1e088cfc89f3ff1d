package adopted

import (
	"cmp"
	"maps"
	"slices"
)

// A State says how far the migration of a Postfix instance has come.
type State string

// The states. The record has them as lines of their own.
const (
	// Unstated is the state after a migration by hand or by version 1.2, which do not record when they are undone.
	Unstated State = ""

	Started  State = "started"  // Postfix has not been switched to the raft tables yet
	Migrated State = "migrated" // Postfix should use the raft tables
	Left     State = "left"     // the instance was migrated back on purpose
)

// A Record says what "postraft adopt" has done to one Postfix instance. It serves to check the instance, to repair it, and to migrate
// it back. It never forgets an original table, and never has a mirror as one.
//
// A place is a parameter of main.cf, such as "alias_maps", or an override in master.cf, such as "local/unix/alias_maps".
type Record struct {
	State        State
	Replacements []Replacement // the latest is last
	Assignments  []Assignment
	Agent        AgentPaths // zero after a migration by hand or by version 1.2

	// These are the settings that were added to the agent. Each has raft tables by the type:name under which Postfix knows them.
	Mirrors map[string]string
	Aliases map[string]string

	Excepted         []string // the tables that the operator keeps local, as type:name
	ExplicitDefaults []string // the edited parameters that main.cf had with their default value; the way back keeps their lines
	AddedServices    []string // the proxymap services that master.cf lacked; the way back removes them
}

// A Replacement says that a raft table, or its mirror, stands for an original table in one place.
type Replacement struct {
	Place    string
	Original string // as the place had it, for example "proxy:hash:$config_directory/virtual"
	Raft     string
	IsUndone bool // the place has the original again, on purpose
}

// unknownOriginal is the original of a raft table that a place already had, as on a new relay with a migrated template.
const unknownOriginal = "unknown"

// An Assignment is a value that the migration has set besides replacing tables, such as an override that gives one daemon a mirror.
type Assignment struct {
	Place  string
	Value  string
	Before string // for a parameter that main.cf lacked, its default
	IsNew  bool   // master.cf lacked the override
}

// AgentPaths locates the agent of an instance, even while it is down.
type AgentPaths struct {
	RunDir     string
	DataDir    string
	ConfigFile string // postraft.cf
	AdoptFile  string // has the settings that the migration adds
}

// Active returns the replacements that should be in effect.
func (r *Record) Active() []Replacement {
	return slices.DeleteFunc(slices.Clone(r.Replacements), func(x Replacement) bool { return x.IsUndone })
}

// Uses reports whether the instance should use a raft table.
func (r *Record) Uses(raft string) bool {
	return slices.ContainsFunc(r.Active(), func(x Replacement) bool { return x.Raft == raft }) ||
		slices.Contains(slices.Collect(maps.Values(r.Aliases)), raft)
}

// Original returns the table that a raft table has last replaced in a place, or "".
func (r *Record) Original(place, raft string) string {
	return r.latest(func(x Replacement) bool { return x.Place == place && x.Raft == raft })
}

// AnyOriginal is like Original, but falls back on the other places. The operator may have used the raft table in a new one.
func (r *Record) AnyOriginal(place, raft string) string {
	return cmp.Or(r.Original(place, raft), r.latest(func(x Replacement) bool { return x.Raft == raft }))
}

func (r *Record) latest(matches func(Replacement) bool) string {
	for _, x := range slices.Backward(r.Replacements) {
		if x.Original != unknownOriginal && matches(x) {
			return x.Original
		}
	}
	return ""
}

// HasMirror reports whether the migration has added the mirror type:path for a raft table.
func (r *Record) HasMirror(target, raft string) bool {
	return raft != "" && r.Mirrors[target] == raft
}

// Replace adds a replacement. If it replaces a mirror, it inherits the original of that mirror.
func (r *Record) Replace(added Replacement) {
	if mirrored, isMirror := r.Mirrors[added.Original]; isMirror {
		added.Original = r.AnyOriginal(added.Place, mirrored)
	}
	if added.Original == "" {
		return
	}
	r.Replacements = slices.DeleteFunc(r.Replacements, func(x Replacement) bool {
		return x.Place == added.Place && x.Raft == added.Raft && (x.Original == added.Original || x.Original == unknownOriginal)
	})
	r.Replacements = append(r.Replacements, added)
}

// Undo records that a place has its original instead of a raft table, on purpose.
func (r *Record) Undo(place, raft string) {
	for i, x := range r.Replacements {
		if x.Place == place && x.Raft == raft {
			r.Replacements[i].IsUndone = true
		}
	}
}

// Expect records that a place has a raft table, and should keep it.
func (r *Record) Expect(place, raft string) {
	isKnown := false
	for i, x := range r.Replacements {
		if x.Place == place && x.Raft == raft {
			r.Replacements[i].IsUndone = false
			isKnown = true
		}
	}
	if !isKnown {
		r.Replace(Replacement{Place: place, Original: unknownOriginal, Raft: raft})
	}
}

// Leave records that the instance was migrated back.
func (r *Record) Leave() {
	r.State = Left
	r.Assignments = nil
	clear(r.Aliases)
	for i := range r.Replacements {
		r.Replacements[i].IsUndone = true
	}
}
