package plan

// A preview shows two plans: what --apply would do, and the commands for a migration by hand. They differ, because a migration by hand
// has no mirrors, while it can give sources to an agent that --apply cannot configure. Loading and comparing the tables can take
// minutes, so this file makes the second plan reuse the results of the first.

// ByHandInstead returns the plan for a migration by hand that has the same options as p. p must come from ForApply, and its tables must
// have been loaded and compared.
//
// A table that has the same raft table in both plans gets the results from p. The others are also returned in pending, which is a view
// of manual with only those tables. The caller completes manual by loading and comparing pending.
func (p *Plan) ByHandInstead() (manual, pending *Plan, err error) {
	options := p.Options
	options.Apply = false
	options.MirrorDir = ""
	manual, err = ByHand(p.Observed, options)
	if err != nil {
		return nil, nil, err
	}
	manual.ExcludeAliased(p.Observed.Agent.Status.Aliases)

	var unloaded []*Table
	for _, t := range manual.Shared() {
		loaded := p.byName[t.Name.String()]
		if loaded == nil || loaded.RaftTable != t.RaftTable {
			unloaded = append(unloaded, t)
			continue
		}
		t.takeResults(loaded)
		if t.Source != nil {
			manual.decideByContent(t)
		}
	}
	return manual, manual.withOnly(unloaded), nil
}

// takeResults takes over the content of a table, and all results of its comparison with the raft table. The decisions and notes are not
// copied, because they depend on the plan.
func (t *Table) takeResults(from *Table) {
	t.Source = from.Source
	t.State = from.State
	t.Counts = from.Counts
	t.Check = from.Check
	t.Conflict = from.Conflict
	t.OtherSource = from.OtherSource
}

// withOnly returns a view of a plan that has only some of its tables. A change to one of them shows in both.
func (p *Plan) withOnly(tables []*Table) *Plan {
	view := *p
	view.Tables = tables
	return &view
}
