package plan

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/api"
	"postraft/ops/internal/postfix/lagfilter"
	"postraft/ops/internal/postfix/stamp"
)

// This file makes the decisions that need only the configuration. A table is migrated if a raft table can hold its type, and at least
// one of its uses can be replaced. Every other table is excluded, with a reason for the operator.

// decide excludes a table that cannot become a raft table, and otherwise adds notes about its uses.
func (p *Plan) decide(t *Table) {
	if p.excludeMigrated(t) {
		return
	}
	whyType, help := whyStays(t.Name)
	isReplaceable := t.hasReplaceableUse()
	canBeSource := isReplaceable && load.IsServerTable(t.Name)
	if whyType != "" && !canBeSource {
		t.exclude(whyType, help)
		return
	}
	if !isReplaceable {
		t.exclude(t.Uses[0].StaysBecause, t.Uses[0].help)
		return
	}

	isCache := slices.ContainsFunc(t.Uses, func(u *Use) bool { return u.IsCache })
	t.SkipsEntries = isCache
	if isCache && !p.Options.Caches {
		t.exclude(hostCache, "--caches shares it, starting empty")
		return
	}
	for _, u := range t.Uses {
		if u.note != "" {
			t.AddNote(u.note)
		}
		if u.StaysBecause != "" {
			t.AddNote(fmt.Sprintf("stays in %s: %s", u.Place, u.StaysBecause))
		}
	}
}

// excludeMigrated excludes a table that is the result of a migration, and reports whether it did.
func (p *Plan) excludeMigrated(t *Table) bool {
	name := t.Name.String()
	if stamp.Is(name) || name == stamp.Shield || lagfilter.IsFile(name) {
		t.exclude("postraft maintains it for a mirror", "")
		return true
	}
	if t.Name.Type == dict.RaftType {
		t.exclude("already a raft table", "")
		t.MigratedTo = t.Name.Map
		p.noteMisplacedUses(t)
		return true
	}
	if raftTable := p.runningMirrorOf(name); raftTable != "" {
		t.exclude("already a mirror of the raft table "+raftTable, "")
		t.MigratedTo = raftTable
		return true
	}

	// The remaining case is a mirror that Postfix names, but that the agent does not write. Setting Mirror gives it to the agent.
	if raftTable, isRecorded := p.Record.Mirrors[name]; isRecorded {
		t.exclude("a mirror of the raft table "+raftTable+", whose setting --apply restores", "")
		t.MigratedTo = raftTable
	} else if raftTable := p.expectedMirrorOf(t.Name); raftTable != "" {
		t.exclude("the agent will write it, as a mirror of the raft table "+raftTable, "")
		t.MigratedTo = raftTable
	} else {
		return false
	}
	t.Mirror = name
	return true
}

// runningMirrorOf returns the raft table that the agent mirrors to a table, or "". A migration by hand disregards the operator's own
// mirrors, because its purpose may be to replace them by proxy:raft:.
func (p *Plan) runningMirrorOf(table string) string {
	for _, m := range p.Options.Mirrors {
		if m.Target == table && (p.Options.Apply || p.Record.HasMirror(m.Target, m.Table)) {
			return m.Table
		}
	}
	return ""
}

// expectedMirrorOf returns the name of a raft table if a table is a missing file where its mirror would be, and otherwise "". That
// happens on a new relay whose main.cf is a copy from a migrated one.
func (p *Plan) expectedMirrorOf(table dict.Name) string {
	raftTable := strings.TrimSuffix(filepath.Base(table.Map), p.Baseline.InstanceSuffix())
	if !p.canMirror(table) || p.mirrorPath(raftTable) != table.Map || dict.CheckTableName(raftTable) != nil {
		return ""
	}
	if _, err := os.Stat(table.Map); !errors.Is(err, fs.ErrNotExist) {
		return ""
	}
	return raftTable
}

// noteMisplacedUses warns of the parameters of main.cf that name a raft table although one of their readers cannot use it.
func (p *Plan) noteMisplacedUses(t *Table) {
	for _, u := range t.Uses {
		willGetMirror := u.requiresMirror && p.Options.Apply // Otherwise planUpgrades says why not.
		hasMirror := u.MirrorFitsInOverride && p.presentMirror(t.MigratedTo) != ""
		if u.StaysBecause == "" || u.mention == nil || u.Place.Service != "" || willGetMirror || hasMirror {
			continue
		}
		t.AddNote(fmt.Sprintf("should not be in %s: %s; %s", u.Place, u.StaysBecause, cmp.Or(u.help, "use a file")))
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
