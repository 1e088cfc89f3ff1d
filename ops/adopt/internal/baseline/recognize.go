package baseline

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/usage"
	"postraft/ops/adopt/migration"
	"postraft/ops/postfix/lagfilter"
)

// This file rebuilds, in memory, what is missing from the record of a migration. A migrated host can lack it: its main.cf may come
// from a template or from another host, or a tool may have purged /etc/postfix.
//
// Three things can be recognized from the configuration and from the agent:
//
//  1. A mirror, which is a local file that the agent keeps equal to a raft table, by its path:
//     hash:/var/lib/postraft-mirrors/boxes is the mirror of the raft table "boxes".
//  2. An assignment, which is a value that the migration has derived for the sake of a mirror, by deriving it again:
//     "-o virtual_mailbox_maps=hash:/var/lib/postraft-mirrors/boxes" is one if main.cf has "virtual_mailbox_maps = proxy:raft:boxes".
//  3. An original file that main.cf names again, because the agent tracks the files that were migrated.
//
// The mirrors come first, because the other two steps look them up in the record. Only Baseline.Record is changed here.

// completeRecord adds to the record what it lacks.
func (b *Baseline) completeRecord() {
	// A stored record may lack the agent's paths, and may not say whether the host is migrated.
	b.Record.Agent = b.Observed.Agent.AgentPaths
	if b.Record.State == migration.Unknown && b.Observed.AgentHasSeenMigration() {
		b.Record.State = migration.Migrated
	}

	b.followTypeChanges()
	b.recognizeMirrors()
	if len(b.Record.Mirrors) > 0 {
		b.recognizeMirrorLists()
		b.recognizeLagFilters()
	}
	if b.Observed.HasLostRecord {
		b.recognizeOriginals()
	}
}

// recognizeMirrors records the mirrors that are where a migration puts them, except those that the operator has set up by hand.
func (b *Baseline) recognizeMirrors() {
	wasMigrated := b.Observed.HasLostRecord || b.Observed.Settings.Proxymap().IsFrontEnd()
	canConfigureMirrors := b.Observed.Agent.WhyReadOnly("mirror") == ""
	if !wasMigrated || !canConfigureMirrors {
		return
	}
	if b.Observed.HasLostRecord {
		b.recognizeRunningMirrors()
	}
	b.recognizeMissingMirrors()
}

// recognizeRunningMirrors records the mirrors that the agent writes for this Postfix instance. Only those count whose setting is in
// postraft-adopt.cf, the file that migrations write.
func (b *Baseline) recognizeRunningMirrors() {
	host := b.Observed
	isInAdoptFile := func(s observe.AgentSetting) bool { return host.FileHas(host.Agent.AdoptFile, s) }
	for _, mirror := range host.Agent.Status.Mirrors {
		possibleSettings := PossibleMirrorSettings(mirror.Table, mirror.Target)
		isFromMigration := slices.ContainsFunc(possibleSettings, isInAdoptFile)
		isOfInstance := filepath.Base(mirror.Target) == mirror.Table+host.Settings.InstanceSuffix()
		if isFromMigration && isOfInstance {
			b.Record.Mirrors[mirror.Target] = mirror.Table
		}
	}
}

// recognizeMissingMirrors records the mirrors that Postfix expects but the agent does not write, as on a host set up from templates.
func (b *Baseline) recognizeMissingMirrors() {
	isWritten := map[string]bool{}
	for _, m := range b.Observed.Agent.Status.Mirrors {
		isWritten[m.Target] = true
	}
	dir := filepath.Clean(cmp.Or(b.MirrorDir, b.Observed.Agent.MirrorDir()))
	for _, t := range b.Scan() {
		target := t.Name.String()
		if isWritten[target] || filepath.Dir(t.Name.Map) != dir {
			continue
		}
		raftTable, isOfInstance := strings.CutSuffix(filepath.Base(t.Name.Map), b.Observed.Settings.InstanceSuffix())
		if isOfInstance && b.Observed.Agent.HasTable(raftTable) {
			b.Record.Mirrors[target] = raftTable
		}
	}
}

// recognizeMirrorLists records the lists that a migration derives for programs that cannot use proxymap(8). Each is a copy of a list in
// main.cf, with mirrors in place of the raft tables.
func (b *Baseline) recognizeMirrorLists() {
	flushDomains := b.Settings.Parameter("fast_flush_domains")
	if b.isMirroredList(flushDomains, "relay_domains") {
		b.recordAssignment(migration.Assignment{Parameter: flushDomains.String(), Value: flushDomains.Raw, Before: flushDomains.Default})
	}
	for _, service := range b.Settings.Services {
		param := service.RecipientList()
		if param == "" {
			continue // The service is neither local(8) nor virtual(8).
		}
		override := b.Settings.Parameter(service.Name + "/" + param)
		if b.isMirroredList(override, param) {
			b.recordAssignment(migration.Assignment{Parameter: override.String(), Value: override.Raw, IsNew: true})
		}
	}
}

// isMirroredList reports whether a parameter has the same list as one in main.cf, with mirrors in place of raft tables.
func (b *Baseline) isMirroredList(parameter *observe.Parameter, param string) bool {
	var replacements []maincf.Replacement
	for _, word := range maincf.TableWords(parameter.Expanded) {
		raftTable, isMirror := b.Record.Mirrors[word.Text]
		if !isMirror {
			continue
		}
		if b.Record.OriginalIn(parameter.String(), raftTable) != "" {
			return false // The site had this list before the migration.
		}
		replacements = append(replacements, maincf.Replacement{From: word.From, To: word.To, Text: observe.RaftPrefix + raftTable})
	}
	if len(replacements) == 0 {
		return false
	}
	tables := dict.Words(maincf.Replace(parameter.Expanded, replacements))
	tables = slices.DeleteFunc(tables, b.IsReloadStamp) // A stamp is an empty database that accompanies a mirror.
	return slices.Equal(tables, dict.Words(b.Settings.Value(param)))
}

// recognizeLagFilters records the delivery status filters that defer mail while a mirror is behind its raft table. They are found even
// if the operator has edited the rest of their parameter.
func (b *Baseline) recognizeLagFilters() {
	for _, parameter := range b.Settings.Parameters {
		before := lagfilter.Remove(parameter.Raw)
		if before != parameter.Raw {
			b.recordAssignment(migration.Assignment{Parameter: parameter.String(), Value: parameter.Raw, Before: before})
		}
	}
}

// recordAssignment adds an assignment to the record, unless that already accounts for the value of its parameter.
func (b *Baseline) recordAssignment(found migration.Assignment) {
	i := slices.IndexFunc(b.Record.Assignments, func(a migration.Assignment) bool { return a.Parameter == found.Parameter })
	switch {
	case i < 0:
		b.Record.Assignments = append(b.Record.Assignments, found)
	case !observe.IsSameList(b.Record.Assignments[i].Value, found.Value):
		b.Record.Assignments[i] = found
	}
}

// recognizeOriginals records the files that Postfix reads although a raft table was migrated from them. One that the agent watches is
// published, and any other has returned by accident.
func (b *Baseline) recognizeOriginals() {
	tablesByMap := map[string][]*usage.Found{}
	for _, t := range b.Scan() {
		tablesByMap[t.Name.Map] = append(tablesByMap[t.Name.Map], t)
	}
	originals, _ := adoptedfile.Store(b.Observed.Agent.DataDir).Originals() // Steps warns if the list cannot be read.
	for _, original := range originals {
		candidates := tablesByMap[original.Path]
		if database, err := dict.ParseName(original.Database); err == nil {
			candidates = slices.Concat(candidates, tablesByMap[database.Map])
		}
		for _, t := range candidates {
			name := t.Name.String()
			isSameFile := original.Path == t.Name.Map || original.Database == name
			if !isSameFile {
				continue
			}
			if _, isWatched := b.WatchSettingOf(original.Table); isWatched {
				b.Record.WatchedFiles[original.Table] = name
			} else if !original.IsRetired {
				b.recordUses(t, original.Table)
			}
		}
	}
}

// recordUses records the parameters in which a raft table has probably replaced a table.
//
// The uses that can take proxy:raft: always count. Those that require a mirror may have been left out of the migration. They count if
// the raft table has a mirror, or if the table has no other use for which it could have been migrated.
func (b *Baseline) recordUses(t *usage.Found, raftTable string) {
	canUseProxy := func(u *usage.Use) bool { return u.StaysBecause == "" && !u.RequiresMirror }
	hasProxyUse := slices.ContainsFunc(t.Uses, canUseProxy)
	wasMirrored := b.RecordedMirror(raftTable) != "" || !hasProxyUse
	for _, u := range t.Uses {
		hadMirror := u.RequiresMirror && wasMirrored
		if canUseProxy(u) || hadMirror {
			b.Record.AddReplacement(u.ReplacedBy(raftTable))
		}
	}
}
