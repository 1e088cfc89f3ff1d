package plan

// A preview shows what --apply does, and also the commands for a migration by hand. The two plans differ: by hand there are no mirrors,
// but an operator can give sources to an agent that --apply cannot configure. Reading and comparing the tables can take minutes, so the
// second plan reuses the results of the first wherever they agree.

// ByHandInstead returns the plan for a migration by hand with the options of a plan from ForApply, whose tables have been loaded and
// compared. remainder is the part of that plan whose tables have yet to be loaded and compared.
func (p *Plan) ByHandInstead() (manual, remainder *Plan, err error) {
	options := p.Options
	options.Apply = false
	options.MirrorDir = ""
	manual, err = ByHand(p.Observed, options)
	if err != nil {
		return nil, nil, err
	}
	manual.ExcludeAliased(p.Observed.Agent.Status.Aliases)

	remainder = new(*manual)
	remainder.Tables = nil
	for _, t := range manual.Shared() {
		twin := p.byName[t.Name.String()]
		if twin == nil || twin.RaftTable != t.RaftTable {
			remainder.Tables = append(remainder.Tables, t)
			continue
		}
		t.Source = twin.Source
		t.State = twin.State
		t.Counts = twin.Counts
		t.Check = twin.Check
		t.Conflict = twin.Conflict
		t.OtherSource = twin.OtherSource
		if t.Source != nil {
			manual.decideByContent(t)
		}
	}
	return manual, remainder, nil
}
