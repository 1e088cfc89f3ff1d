package plan

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/usage"
	"postraft/ops/api"
	"postraft/ops/host/fsutil"
	"postraft/ops/postfix/lagfilter"
	"postraft/ops/postfix/stamp"
)

// This file decides which tables are migrated, as far as the configuration alone can tell. A table is excluded, with a reason for the
// operator, in these cases:
//
//	proxy:raft:virtual                     it is already the result of a migration
//	hash:/var/lib/postraft-mirrors/boxes   likewise: a mirror, which is a local file that the agent keeps equal to a raft table
//	unix:passwd.byname                     no raft table can hold its type
//	btree:/var/lib/postfix/verify_cache    it is a cache that Postfix writes, and --caches is not given
//
// It is also excluded if none of its uses can be replaced.

const (
	inConfiguration = "defined inline: nothing to share"
	onServer        = "queried from a server, which hosts can already share"
	helpPassthrough = "the stock proxymap(8) still serves it, if it is proxied"
)

// unshared says why tables of these types cannot become raft tables.
var unshared = map[string]string{
	"static": inConfiguration, "inline": inConfiguration, "randmap": inConfiguration, "fail": inConfiguration,
	"internal": "in the memory of one process",
	"environ":  "the environment of one process",
	"unix":     "the accounts of this host",
	"sqlite":   "an unsupported database type",
}

// whyStays returns why a table cannot become a raft table, and what the operator can do about that. Both are empty if it can.
func whyStays(t dict.Name) (why, help string) {
	switch {
	case strings.HasPrefix(t.Map, "{"): // the name contains the entries or rules, as in regexp:{{/a/ b}}
		return inConfiguration, ""
	case unshared[t.Type] != "":
		return unshared[t.Type], ""
	case adoptedfile.HasSourceText(t.Type):
		return "", ""
	}
	return onServer, helpPassthrough
}

// decide excludes a table that cannot become a raft table.
func (p *Plan) decide(t *Table) {
	if p.excludeMigrated(t) {
		return
	}
	whyUnsupported, help := whyStays(t.Name)
	isReplaceable := t.hasReplaceableUse()

	// An SQL or LDAP table cannot be imported like a file, but the agent can synchronize a raft table from its server.
	canBeSynchronized := isReplaceable && load.IsServerTable(t.Name)
	if whyUnsupported != "" && !canBeSynchronized {
		t.exclude(whyUnsupported, help)
		return
	}
	lacksOnlyMirror := slices.ContainsFunc(t.Uses, func(u *Use) bool { return u.RequiresMirror })
	canBePublished := lacksOnlyMirror && p.IsToBeWatched(t) // A published file needs no mirror.
	if !isReplaceable && !canBePublished {
		t.exclude(t.Uses[0].StaysBecause, t.Uses[0].Help)
		return
	}

	isCache := slices.ContainsFunc(t.Uses, func(u *Use) bool { return u.IsCache })
	t.SkipsEntries = isCache
	if isCache && !p.Options.Caches {
		t.exclude(usage.HostCache, "--caches shares it, starting empty")
		p.adviseSharing(t)
	}
}

// adviseSharing points out a local cache that other relays share. The operator has probably forgotten --caches on a new relay.
func (p *Plan) adviseSharing(t *Table) {
	for _, u := range t.Uses {
		if slices.Contains(p.Observed.Agent.SharedCaches, u.Parameter.Name) {
			t.AddAdvice("other relays share this cache; to share it here too, add --caches")
		}
	}
}

// addNotesOfUses adds the advice for each use of a table that is migrated, and names the uses that keep the original.
func (t *Table) addNotesOfUses() {
	for _, u := range t.Uses {
		if u.Note != "" {
			t.AddAdvice(u.Note)
		}
		if u.StaysBecause != "" {
			t.AddNote(fmt.Sprintf("stays in %s: %s", u.Parameter, u.StaysBecause))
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
		p.noteUnusableUses(t)
		return true
	}
	if raftTable := p.Record.WatchedFor(name); raftTable != "" {
		t.exclude("a watched file, published as the raft table "+raftTable, "")
		t.WatchedFor = raftTable
		if p.IsNewlyWatched(raftTable) {
			t.AddAdvice("Postfix will read this file again, in place of the raft table " + raftTable)
		}
		return true
	}
	if raftTable := p.runningMirrorOf(name); raftTable != "" {
		t.exclude("already a mirror of the raft table "+raftTable, "")
		t.MigratedTo = raftTable
		return true
	}
	if raftTable, isRecorded := p.Record.Mirrors[name]; isRecorded {
		t.keepAsMissingMirror(raftTable, "a mirror of the raft table "+raftTable+", whose setting --apply restores")
		return true
	}
	if raftTable := p.expectedMirrorOf(t.Name); raftTable != "" {
		t.keepAsMissingMirror(raftTable, "the agent will write it, as a mirror of the raft table "+raftTable)
		return true
	}
	return false
}

// keepAsMissingMirror excludes a mirror that Postfix names, but that the agent does not write. It sets Table.Mirror, from which
// Plan.Wanted derives the setting that makes the agent write it.
func (t *Table) keepAsMissingMirror(raftTable, reason string) {
	t.exclude(reason, "")
	t.MigratedTo = raftTable
	t.Mirror = t.Name.String()
}

// runningMirrorOf returns the raft table that the agent mirrors to a table, or "". A migration by hand disregards the operator's own
// mirrors, because its purpose may be to replace them by proxy:raft:.
func (p *Plan) runningMirrorOf(table string) string {
	for _, m := range p.Mirrors {
		if m.Target == table && (p.Options.Apply || p.Record.HasMirror(m.Target, m.Table)) {
			return m.Table
		}
	}
	return ""
}

// expectedMirrorOf returns the name of a raft table if a table is a missing file where its mirror would be, and otherwise "". That
// happens on a new relay whose main.cf is a copy from a migrated one.
func (p *Plan) expectedMirrorOf(table dict.Name) string {
	raftTable := strings.TrimSuffix(filepath.Base(table.Map), p.Settings.InstanceSuffix())
	hasPathOfMirror := p.MirrorPath(raftTable) == table.Map && dict.CheckTableName(raftTable) == nil
	if !hasPathOfMirror || !p.Scanner().CanMirror(p.Settings, table) {
		return ""
	}
	if !fsutil.IsMissing(table.Map) {
		return ""
	}
	return raftTable
}

// noteUnusableUses warns of the parameters of main.cf that name a raft table although a program that reads them cannot use it.
func (p *Plan) noteUnusableUses(t *Table) {
	for _, u := range t.Uses {
		isWrittenInMainCF := u.Parameter.Service == "" && u.Word != nil
		isUnusable := isWrittenInMainCF && u.StaysBecause != ""
		if isUnusable && !p.isSolvedByMirror(t, u) {
			t.AddAdvice(fmt.Sprintf("should not be in %s: %s; %s", u.Parameter, u.StaysBecause, cmp.Or(u.Help, "use a file")))
		}
	}
}

// isSolvedByMirror reports whether the program that cannot use a raft table reads its mirror instead, now or after --apply. If --apply
// cannot add the mirror, planUpgrades warns.
func (p *Plan) isSolvedByMirror(t *Table, u *Use) bool {
	willGetMirror := u.RequiresMirror && p.Options.Apply
	hasMirror := u.MirrorFitsInOverride && p.presentMirror(t.MigratedTo) != ""
	return willGetMirror || hasMirror
}

// ExcludeAliased excludes the tables for which the agent already answers from a raft table, because of an alias in postraft.cf. An alias
// affects only lookups through proxymap(8), so a table that Postfix also opens directly is still migrated.
func (p *Plan) ExcludeAliased(aliases []api.Alias) {
	for _, alias := range aliases {
		t := findTable(p.Tables, alias.Name)
		if t == nil || t.RaftTable == "" {
			continue
		}
		isOpenedDirectly := slices.ContainsFunc(t.Uses, func(u *Use) bool { return !u.Proxied })
		if !isOpenedDirectly {
			t.exclude("the agent serves it from the raft table "+alias.Table+" already, through an alias", "")
		}
	}
}
