package adopt

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/tables"
)

// A Conflict is the difference between a Postfix table and the raft table of its name, which other relays may use.
type Conflict struct {
	Entries     int          `json:"entries"`     // number of entries that differ
	Newer       int          `json:"newer"`       // of these, how many were once as on this host, and then changed in the cluster
	Differences []Difference `json:"differences"` // the first entries; Newer counts only these
	Kept        bool         `json:"kept"`        // Postfix gets the raft table as it is
}

// IsKept reports whether Postfix gets a raft table that keeps other entries than this table has.
func (t *Table) IsKept() bool { return t.Conflict != nil && t.Conflict.Kept }

// isUnsettled reports whether the operator has yet to say which entries count.
func (p *Plan) isUnsettled(t *Table) bool {
	return p.hasUnsettledSource(t) || t.Conflict != nil && !t.Conflict.Kept && !p.Options.Replace
}

// Compare sets the State of each shared table, and the Conflict of those that differ.
func (p *Plan) Compare(ctx context.Context, agent *client.Client) error {
	if err := p.setStates(ctx, agent); err != nil {
		return err
	}
	if err := p.compareSources(ctx, agent); err != nil {
		return err
	}
	for _, t := range p.Shared() {
		if t.State != Differs || p.hasUnsettledSource(t) {
			continue
		}
		c, err := findConflict(ctx, agent, t)
		if err != nil {
			return fmt.Errorf("compare %s with the raft table %s: %w", t.Name, t.Raft, err)
		}
		// A table that is only out of date loses nothing. Any other may have entries that the cluster has never seen.
		c.Kept = !p.Options.Replace && (p.Options.Keep || c.Newer == c.Entries)
		t.Conflict = c
		t.Notes = append(append(t.Notes, p.ConflictAdvice(t)), t.describeDifferences(20)...)
	}
	p.keepDifferingAliases()
	return nil
}

func findConflict(ctx context.Context, agent *client.Client, t *Table) (*Conflict, error) {
	c := &Conflict{}
	err := agent.Diff(ctx, t.Raft, t.Source.all, func(d fsm.Change) error {
		if c.Entries++; c.Entries <= maxDifferences {
			c.Differences = append(c.Differences,
				Difference{string(d.Key), Answer{d.New != nil, string(d.New)}, Answer{d.Old != nil, string(d.Old)}})
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	for _, d := range c.Differences {
		history, err := agent.History(ctx, t.Raft, []byte(d.Key))
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(history.Events, func(e tables.Event) bool {
			mayBeCreation := e.Whole && e.Old == nil
			return !mayBeCreation && bytes.Equal(e.Old, []byte(d.Postfix.Value))
		}) {
			c.Newer++
		}
	}
	return c, nil
}

// ConflictAdvice says what becomes of a table with a Conflict, and what else the operator can choose.
func (p *Plan) ConflictAdvice(t *Table) string {
	c := t.Conflict
	undone := fmt.Sprintf("%d changes made by others, on all relays", c.Newer)
	if c.Newer < c.Entries {
		undone = fmt.Sprintf("up to %d changes made by others, on all relays (the history shows %d)", c.Entries, c.Newer)
	}
	switch {
	case p.Options.Replace:
		return "--replace with --yes undoes " + undone
	case c.Kept:
		return "the cluster's table is kept, and Postfix gets its entries; --replace would undo " + undone
	}
	return fmt.Sprintf("the cluster's table is kept; use it as it is with --keep, or give this one another name with "+
		"--name %s=NAME; --replace would undo %s", t.Name, undone)
}

// describeDifferences returns a line for each of the first entries of the Conflict.
func (t *Table) describeDifferences(limit int) (lines []string) {
	for i, d := range t.Conflict.Differences {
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
			return api.Errorf(api.Exists, "%s: the raft table %s already exists with a different type", t.Name, t.Raft).
				Advise("nothing was changed; give it another name with --name %s=NAME", t.Name)
		case p.hasUnsettledSource(t):
			return api.Errorf(api.Exists, "%s: %s", t.Name, t.otherSource).Advise("nothing was changed; %s", t.otherSourceAdvice())
		case p.isUnsettled(t):
			return api.Errorf(api.Exists, "%s: the raft table %s has different entries: an import would add %d, change %d, remove %d: %s",
				t.Name, t.Raft, t.Counts.Added, t.Counts.Changed, t.Counts.Removed, strings.Join(t.describeDifferences(3), "; ")).
				Advise("nothing was changed: %s", p.ConflictAdvice(t))
		}
	}
	return nil
}
