package plan

import (
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/base/plural"
	"postraft/ops/adopt/verify"
	"postraft/ops/api"
)

// When a further relay is migrated, its raft tables already exist, and may differ from its files. Neither side may be lost silently, so
// nothing is imported until each such conflict is settled in one of three ways:
//
//	the file is only out of date   Postfix gets the raft table as it is
//	--keep                         likewise, even if the file has entries of its own
//	--replace                      the file is imported over the raft table
//
// An SQL or LDAP table also conflicts if its raft table is synchronized with another query (Table.OtherSource).

// MaxNotedDifferences limits the differing entries that the notes of one table show.
const MaxNotedDifferences = 20

// A Conflict is the difference between a Postfix table and the raft table of its name, which other relays may use.
type Conflict struct {
	Entries     int                 `json:"entries"`     // number of entries that differ
	Newer       int                 `json:"newer"`       // of these, how many were once as on this host, and then changed in the cluster
	Differences []verify.Difference `json:"differences"` // the first entries; Newer counts only these
	Kept        bool                `json:"kept"`        // Postfix gets the raft table as it is
}

// isUnsettled reports whether the operator has yet to say which entries count.
func (p *Plan) isUnsettled(t *Table) bool {
	if p.HasUnsettledSource(t) {
		return true
	}
	if t.Conflict == nil {
		return false
	}
	return !t.Conflict.Kept && !p.Options.Replace
}

// HasUnsettledSource reports whether the raft table has another source, which the operator has not accepted.
func (p *Plan) HasUnsettledSource(t *Table) bool {
	return t.OtherSource != "" && !p.Options.Keep
}

// OtherSourceAdvice says how the operator can settle an OtherSource.
func (t *Table) OtherSourceAdvice() string {
	return fmt.Sprintf("give this table another name with --name %s=NAME, or let Postfix use the entries of that source with --keep", t.Name)
}

// ConflictAdvice says what becomes of a table with a Conflict, and what else the operator can choose.
func (p *Plan) ConflictAdvice(t *Table) string {
	if watchers := p.DescribeOtherWatchers(t.RaftTable); watchers != "" {
		return watchers + ", so the file on this host may be outdated; " + p.describeChoices(t)
	}
	return p.describeChoices(t)
}

func (p *Plan) describeChoices(t *Table) string {
	effect := t.Conflict.describeReplacement()
	switch {
	case p.Options.Replace:
		return "--replace with --yes will " + effect
	case p.IsToBeWatched(t):
		return "the file would overwrite the cluster's table; --keep accepts a file that only adds entries; otherwise " +
			OverwriteAdvice(t.RaftTable)
	case t.Conflict.Kept:
		return fmt.Sprintf("the cluster's table is kept, and Postfix gets its entries; --only %s --replace would %s", t.RaftTable, effect)
	}
	// The conflict is unsettled, so the raft table is not changed, but Postfix does not get it either.
	return fmt.Sprintf("the cluster's table is kept; use it as it is with --keep, or give this one another name with "+
		"--name %s=NAME; --only %s --replace would %s", t.Name, t.RaftTable, effect)
}

// describeReplacement says what --replace does, as in "change 2 entries on all relays". It mentions the changes of others only if the
// history shows some, because the files of two relays may always have differed.
func (c *Conflict) describeReplacement() string {
	entries := plural.Count(c.Entries, "entry", "entries")
	changes := plural.Count(c.Newer, "change", "changes")
	switch c.Newer {
	case 0:
		return fmt.Sprintf("change %s on all relays", entries)
	case c.Entries:
		return fmt.Sprintf("undo %s made by others, on all relays", changes)
	default:
		return fmt.Sprintf("change %s on all relays, and undo at least %s made by others", entries, changes)
	}
}

// DescribeDifferences returns a line for each of the first entries of the Conflict.
func (t *Table) DescribeDifferences(limit int) (lines []string) {
	for i, d := range t.ShownDifferences(t.Conflict.Differences) {
		if i == limit {
			return append(lines, fmt.Sprintf("and %d more, see postraft table diff", t.Conflict.Entries-i))
		}
		what := fmt.Sprintf("%q", d.Key)
		if dict.IsPattern(t.Source.Type) {
			what = "a line"
		}
		lines = append(lines, fmt.Sprintf("%s has %s here, %s in the cluster", what, d.Postfix.Quoted(), d.Raft.Quoted()))
	}
	return lines
}

// CheckConflicts returns an error for the first raft table that can be neither used nor replaced.
func (p *Plan) CheckConflicts() error {
	for _, t := range p.Shared() {
		switch {
		case t.State == OtherType:
			return api.Errorf(api.Exists, "%s: the raft table %s already exists with a different type", t.Name, t.RaftTable).
				Advise("nothing was changed; give it another name with --name %s=NAME", t.Name)
		case p.HasUnsettledSource(t):
			return api.Errorf(api.Exists, "%s: %s", t.Name, t.OtherSource).Advise("nothing was changed; %s", t.OtherSourceAdvice())
		case p.isUnsettled(t):
			return api.Errorf(api.Exists, "%s: the raft table %s has different entries: an import would add %d, change %d, remove %d: %s",
				t.Name, t.RaftTable, t.Counts.Added, t.Counts.Changed, t.Counts.Removed, strings.Join(t.DescribeDifferences(3), "; ")).
				Advise("nothing was changed: %s", p.ConflictAdvice(t))
		}
	}
	return nil
}

// ExcludeDifferingAliasFiles lets Postfix continue to read each alias file that has an unsettled conflict. Every host has such a file,
// often with its own entries, so a difference must not keep a new relay from being migrated.
func (p *Plan) ExcludeDifferingAliasFiles() {
	isReplacedElsewhere := func(u *Use) bool { return !u.IsInAliasMaps && u.StaysBecause == "" }
	for _, t := range p.Shared() {
		if !p.isUnsettled(t) || t.WatchedFor != "" || slices.ContainsFunc(t.Uses, isReplacedElsewhere) {
			continue
		}
		// The earlier notes describe a migration that no longer takes place.
		t.Notes = append([]string{p.ConflictAdvice(t)}, t.DescribeDifferences(MaxNotedDifferences)...)

		// local(8) can read a raft table only through a mirror, so without one the file stays in use.
		t.dropRequiredMirror("it differs from the raft table " + t.RaftTable)
	}
}

// ExcludeDifferingPasswords does the same for a table of passwords that is shared only because the cluster has one of its name. Each relay
// may have an account of its own.
func (p *Plan) ExcludeDifferingPasswords() {
	for _, t := range p.Shared() {
		if t.HasPasswords() && !t.isNamedByOperator() && (p.isUnsettled(t) || t.State == OtherType) {
			t.Notes = nil // They describe a migration that no longer takes place.
			t.Advice = nil
			t.exclude("private: its passwords differ from the raft table "+t.RaftTable, "to compare or replace them, use --only "+t.Name.String())
		}
	}
}
