package plan

import (
	"cmp"
	"fmt"
	"slices"

	"postraft/dict"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/api"
	"postraft/ops/internal/postfix/lagfilter"
	"postraft/ops/internal/postfix/stamp"
)

// This file makes the decisions that need only the configuration. A table is migrated if a raft table can hold its type, and at least
// one of its uses can be replaced. Every other table is excluded, with a reason for the operator.

// decide excludes the tables that cannot become raft tables, and adds notes to the others.
func (p *Plan) decide() {
	for _, t := range p.Tables {
		if p.excludeMirror(t) {
			continue
		}
		if name := t.Name.String(); stamp.Is(name) || name == stamp.Shield || lagfilter.IsFile(name) {
			t.exclude("postraft maintains it for a mirror", "")
			continue
		}
		if t.Name.Type == dict.RaftType {
			t.MigratedTo = t.Name.Map
		}
		stays, help := whyStays(t.Name)
		share := slices.IndexFunc(t.Uses, func(u *Use) bool { return u.StaysBecause == "" })
		switch {
		case stays != "" && (share < 0 || !load.IsServerTable(t.Name)):
			t.exclude(stays, help)
			for _, u := range t.Uses {
				if u.requiresMirror && p.Options.Apply || u.MirrorFitsInOverride && p.presentMirror(t.MigratedTo) != "" {
					continue // The programs that cannot use it have a mirror, or reviseMigrated says why not.
				}
				if t.Name.Type == dict.RaftType && u.StaysBecause != "" && u.mention != nil && u.Place.Service == "" {
					t.Notes = append(t.Notes, fmt.Sprintf("should not be in %s: %s; %s", u.Place, u.StaysBecause, cmp.Or(u.help, "use a file")))
				}
			}
		case share < 0:
			t.exclude(t.Uses[0].StaysBecause, t.Uses[0].help)
		default:
			t.SkipsEntries = slices.ContainsFunc(t.Uses, func(u *Use) bool { return u.IsCache })
			if t.SkipsEntries && !p.Options.Caches {
				t.exclude(hostCache, "--caches shares it, starting empty")
			}
			for _, u := range t.Uses {
				if u.note != "" && t.StaysBecause == "" && !slices.Contains(t.Notes, u.note) {
					t.Notes = append(t.Notes, u.note)
				}
				if u.StaysBecause != "" {
					t.Notes = append(t.Notes, fmt.Sprintf("stays in %s: %s", u.Place, u.StaysBecause))
				}
			}
		}
	}
}

// ExcludeAliased excludes tables for which the agent already answers from a raft table, because of an alias in
// postraft.cf.
func (p *Plan) ExcludeAliased(aliases []api.Alias) {
	for _, a := range aliases {
		t := p.byName[a.Name]
		if t == nil || t.RaftTable == "" {
			continue
		}
		if !slices.ContainsFunc(t.Uses, func(u *Use) bool { return !u.Proxied }) {
			t.exclude("the agent serves it from the raft table "+a.Table+" already, through an alias", "")
		}
	}
}

// excludeUnsyncable leaves SQL and LDAP tables as they are if the agent cannot be given their sources.
func (p *Plan) excludeUnsyncable() {
	why := p.Observed.Agent.WhyReadOnly("source")
	if why == "" {
		return
	}
	for _, t := range p.Shared() {
		if load.IsServerTable(t.Name) {
			t.exclude("the agent needs a source for it, but "+why, helpPassthrough)
		}
	}
}
