package plan

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/verify"
	"postraft/ops/api"
	"postraft/ops/source/sourcesync"
	"postraft/proxy/postcmd"
)

// An SQL or LDAP table gets one of two things. With a source, a raft table is synchronized from its server, and replaces it. With a fallback
// copy, it stays in use, and a raft table answers only while its server fails. This file chooses between them, before anything is imported.
//
// A source is safe only if the entries that the agent would read give the same answers as Postfix's own query. That depends on the rows of
// the day, so only the first relay decides by comparing them. A further relay with the same files follows what the cluster has.
//
// Before the entries are read, keepsFallback settles the tables that have a fallback copy already, here or in the cluster. The others are
// compared, and chooseSource applies the first of these rules that fits:
//
//  1. The answers are equal: the table becomes a source.
//  2. The operator has named the table in --only: it remains a source in the plan, and the difference later stops the migration.
//  3. The cluster has the same source: the table becomes a source, with a warning.
//  4. Otherwise the table gets a fallback copy.

// keepsFallback reports whether a table gets a fallback copy because it has one, here or on another relay. A repeated migration must not change how a
// healthy site answers, so the operator has to request a source: by naming the table in --only, or by writing a query that lists all its
// entries into the .cf copy.
func (p *Plan) keepsFallback(t *Table) bool {
	if t.insistsOnSource() || hasCFCopy(t) {
		return false
	}
	if _, hasFallback := recordedFallback(p.Record, t.Name.String()); hasFallback {
		return true
	}
	return p.clusterHasFallback(t) && !p.clusterHasSource(t)
}

// insistsOnSource reports whether --only names a table in order to make it a source. After --except, that option only ends the exception.
func (t *Table) insistsOnSource() bool {
	return t.chosenByName && !t.wasExcepted
}

// clusterHasFallback reports whether the cluster has the fallback copy that this run could give a table.
func (p *Plan) clusterHasFallback(t *Table) bool {
	_, hasChosenName := p.Options.Names[t.Name.String()]
	if hasChosenName || !p.mayGetFallback(t) || !p.canAddFallbacks() {
		return false
	}
	planned, err := p.newFallback(t)
	return err == nil && p.Observed.Agent.HasTable(planned.RaftTable)
}

// clusterHasSource reports whether the raft table of a table is synchronized with the query that this relay would use.
func (p *Plan) clusterHasSource(t *Table) bool {
	if !p.mayGetFallback(t) {
		return false
	}
	from, err := load.AgentSource(t.Name)
	if err != nil {
		return false
	}
	return slices.ContainsFunc(p.Observed.Agent.Sources, func(state api.SourceState) bool {
		if state.Table != t.RaftTable || state.Definition == "" {
			return false
		}
		differs, err := sourcesync.Table{Table: t.RaftTable, Source: from}.Differs(state)
		return err == nil && !differs
	})
}

// excludeUnreadable leaves a table on its server because its entries cannot be read. If other relays have a source for it, it gets no copy,
// which every later run would keep.
func (p *Plan) excludeUnreadable(t *Table, cause error) {
	if p.clusterHasSource(t) && !errors.Is(cause, errNotHonoured) {
		t.whyNoFallback = fmt.Sprintf("it is a source in the cluster, as the raft table %s; repeat this command when its server answers",
			t.RaftTable)
		t.AddAdvice(t.whyNoFallback)
	}
	t.exclude(onServer, helpPassthrough)
	t.whyNoSource = cause
}

// chooseSources compares the loaded entries of each SQL and LDAP table with the answers that Postfix gets, and leaves those that differ on
// their servers. A migration by hand has no such choice, and compares the raft tables after their import.
func (p *Plan) chooseSources(ctx context.Context, postfix postcmd.Postfix) error {
	if !p.canAddFallbacks() {
		return nil
	}
	for _, t := range p.Shared() {
		if !t.IsOnServer() {
			continue
		}
		askSource := func(keys []string) ([]load.Answer, error) { return t.Source.Lookup(keys, p.Settings.UTF8()) }
		check, err := verify.Compare(t.Source, nil, verify.AskPostfix(ctx, postfix, t.Name.String()), askSource)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			check = verify.FailedCheck(err)
		}
		p.chooseSource(t, check)
	}
	return nil
}

// chooseSource decides about one table, given the result of its comparison.
func (p *Plan) chooseSource(t *Table, check *verify.Check) {
	switch {
	case check.Equal() || t.insistsOnSource(): // rules 1 and 2
		t.IsCompared = true
		t.Check = check // The migration fails later if this has a difference.
	case p.clusterHasSource(t): // rule 3
		t.IsCompared = true // Without a Check, the known difference does not stop the migration.
		t.AddAdvice(fmt.Sprintf("it becomes a source, as on the other relays, although %s; to see why, run: postraft source check %s",
			check.Failure(), t.Name))
	default: // rule 4
		t.AddAdvice("it cannot become a source, because " + check.Failure())
		t.exclude(onServer, "")
		t.ServerAnswers = true // Its entries have just been read, so the migration can wait for its fallback copy.
	}
}
