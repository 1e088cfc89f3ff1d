package plan

import "slices"

// An operator can carry out a plan by hand, with the postconf(1) commands that adopt prints. Those commands only switch Postfix from the
// original tables to proxy:raft:NAME:
//
//	postconf -e "virtual_alias_maps = proxy:raft:virtual"
//
// They set up neither mirrors, which are local files for programs that cannot use proxymap(8), nor fallback copies of SQL and LDAP tables.
// Existing ones are left alone too. The agent has to fill those before Postfix may use them, and the commands do not wait for it.

// WantedByHand returns the configuration in which proxy:raft:NAME replaces the given tables wherever no program requires a mirror.
// Everything else stays as it is.
func (p *Plan) WantedByHand(tables []*Table) *Wanted {
	// The edits start from the files as they are, because the baseline lacks the overrides and prefixes of earlier migrations.
	b := p.newBuilder(p.Observed.Record)
	observed := p.scanTables(p.Observed.Settings)
	for _, t := range p.withDriftedOriginals(tables) {
		for _, u := range observed[t.Name.String()].usesWithoutMirror() {
			b.replace(t, u)
		}
	}
	b.addSources(tables)
	if slices.ContainsFunc(tables, (*Table).NeedsSource) {
		b.wanted.Notes = append(b.wanted.Notes,
			"if postraft.cf already has a source line, add these tables to it: only the last one takes effect")
	}
	b.wanted.Values = valuesWith(p.Observed.Settings, b.renames.values())
	return b.wanted
}

// withDriftedOriginals returns the given tables, and the originals that a template has put back in place of their raft tables.
func (p *Plan) withDriftedOriginals(tables []*Table) []*Table {
	all := slices.Clone(tables)
	for _, drift := range p.Drifts {
		isListed := slices.ContainsFunc(all, func(t *Table) bool { return t.Name == drift.Table.Name })
		if !isListed {
			original := *drift.Table
			original.RaftTable = drift.raftTable
			all = append(all, &original)
		}
	}
	return all
}

// usesWithoutMirror returns the uses in which proxy:raft:NAME alone can replace a table. A nil table has none.
func (t *Table) usesWithoutMirror() []*Use {
	if t == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(t.Uses), func(u *Use) bool { return u.StaysBecause != "" || u.requiresMirror })
}

// dropNewMirrors keeps the original tables wherever they would require a mirror, so that nothing is imported in vain.
func (p *Plan) dropNewMirrors() {
	p.whyNoMirrors = "only --apply sets one up"
	p.Options.MirrorDir = ""
	for _, t := range p.Shared() {
		t.dropRequiredMirror(p.whyNoMirrors)
	}
}
