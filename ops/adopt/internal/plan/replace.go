package plan

import (
	"slices"

	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/verify"
	"postraft/ops/api"
)

// This file replaces the names of the migrated tables in main.cf and master.cf. Each occurrence of a table is a Use, and gets one of
// three names. For hash:/etc/postfix/virtual, those are:
//
//	proxy:raft:virtual                       the usual case
//	hash:/var/lib/postraft-mirrors/virtual   a mirror, which is a local file that the agent keeps equal to the raft table
//	proxy:hash:/etc/postfix/virtual          its present name, which an alias in the agent maps to the raft table (--alias)
//
// The mirror is for programs that cannot use proxymap(8). If such a program can get it through an override of its own, the use still
// gets proxy:raft:. It then is mirrored (Use.IsMirrored), but does not name the mirror (Use.NamesMirror).

// NameIn returns the name by which Postfix finds the raft table of t in the parameter of a use.
func (p *Plan) NameIn(t *Table, u *Use) string {
	switch {
	case u.NamesMirror():
		return t.Mirror
	case p.usesAlias(t, u):
		return "proxy:" + t.Name.String()
	default:
		return observe.RaftPrefix + t.RaftTable
	}
}

// usesAlias reports whether a use keeps its name, and gets the raft table through an alias.
func (p *Plan) usesAlias(t *Table, u *Use) bool {
	if !p.Options.Alias || !u.Proxied || u.IsMirrored() {
		return false
	}
	// An alias captures all proxied lookups of the name, including those in an expression whose purpose is unknown.
	return !slices.ContainsFunc(t.Uses, (*Use).IsInExpression)
}

// addReplacements switches each replaceable use of the given tables to its raft table.
func (b *builder) addReplacements(tables []*Table) {
	for _, t := range tables {
		for _, u := range t.Uses {
			if u.StaysBecause == "" {
				b.replace(t, u)
			}
		}
	}
}

// replace switches one use to its raft table, and records that, so that it can be reverted.
func (b *builder) replace(t *Table, u *Use) {
	b.replaced = append(b.replaced, u)
	name := b.plan.NameIn(t, u)
	if !t.SkipsEntries {
		b.addVerification(t, name)
	}
	if b.plan.usesAlias(t, u) {
		b.addAlias(t)
		return
	}

	text := name
	if u.NamesMirror() {
		text = b.plan.mirrorIn(t, u) // This may add a stamp, which makes Postfix notice changes of the mirror.
	}
	b.rename(u, text)
	b.wanted.Replacements = append(b.wanted.Replacements, u.ReplacedBy(t.RaftTable))
}

// addAlias makes the agent answer for the present name of a table from its raft table.
func (b *builder) addAlias(t *Table) {
	alias := api.Alias{Name: t.Name.String(), Table: t.RaftTable}
	b.wanted.Record.Aliases[alias.Name] = alias.Table
	b.wanted.addSetting(AliasSetting(alias))
}

// addVerification adds the argument with which "adopt --verify" compares a table with its new name. The argument has both names around
// verify.Arrow, or for proxy:raft:virtual the short form hash:/etc/postfix/virtual=virtual.
func (b *builder) addVerification(t *Table, newName string) {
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
