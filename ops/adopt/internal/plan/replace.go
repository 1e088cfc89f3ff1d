package plan

import (
	"slices"

	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/verify"
	"postraft/ops/api"
)

// A migrated table gets one of three names in each place that uses it:
//
//	proxy:raft:virtual                       the usual case
//	hash:/var/lib/postraft-mirrors/virtual   a mirror, which is a local file that the agent keeps current
//	proxy:hash:/etc/postfix/virtual          its present name, for which the agent has an alias (--alias)

// NameIn returns the name by which Postfix finds the raft table of t in the place of a use.
func (p *Plan) NameIn(t *Table, u *Use) string {
	switch {
	case u.namesMirror():
		return t.Mirror
	case p.usesAlias(t, u):
		return "proxy:" + t.Name.String()
	default:
		return observe.RaftPrefix + t.RaftTable
	}
}

// usesAlias reports whether a table keeps its name in one place, and the agent answers for it. An alias captures all proxied
// lookups of that name, so a table gets none if an expression uses it in a way that is not understood.
func (p *Plan) usesAlias(t *Table, u *Use) bool {
	isInExpression := slices.ContainsFunc(t.Uses, func(other *Use) bool { return other.mention == nil })
	return p.Options.Alias && u.Proxied && !isInExpression && !u.isMirrored()
}

// addReplacements puts raft tables in the place of the given tables, wherever those need not stay.
func (b *builder) addReplacements(tables []*Table) {
	for _, t := range tables {
		for _, u := range t.Uses {
			if u.StaysBecause == "" && u.mention != nil {
				b.replace(t, u)
			}
		}
	}
}

func (b *builder) replace(t *Table, u *Use) {
	name := b.plan.NameIn(t, u)
	if !t.SkipsEntries {
		b.addPair(t, name)
	}
	if b.plan.usesAlias(t, u) {
		b.wanted.Record.Aliases[t.Name.String()] = t.RaftTable
		b.wanted.addSetting(AliasSetting(api.Alias{Name: t.Name.String(), Table: t.RaftTable}))
		return
	}
	if u.namesMirror() {
		name = b.plan.mirrorIn(t, u)
	}
	b.rename(u, name)
	b.wanted.Replacements = append(b.wanted.Replacements, u.replacedBy(t.RaftTable))
}

// addPair adds the argument of "adopt --verify" that compares a table with its new name.
func (b *builder) addPair(t *Table, newName string) {
	pair := t.Name.String() + verify.Arrow + newName
	if newName == observe.RaftPrefix+t.RaftTable {
		pair = t.Name.String() + "=" + t.RaftTable
	}
	if !slices.Contains(b.wanted.Pairs, pair) {
		b.wanted.Pairs = append(b.wanted.Pairs, pair)
	}
}

// AliasSetting returns the agent's setting for an alias.
func AliasSetting(alias api.Alias) observe.AgentSetting {
	return observe.AgentSetting{Name: "alias", Value: alias.Name + "=" + alias.Table}
}
