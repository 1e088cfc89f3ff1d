package plan

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/internal/postfix/lagfilter"
	"postraft/ops/internal/relay/adopted"
)

// A relay can be migrated without having a record that says so. A new host gets main.cf and master.cf from migrated templates, or is
// cloned from another, and a tool that purges /etc/postfix deletes the record. This file rebuilds the record in memory from what can
// still be seen, so that such a relay is repaired and migrated back like any other:
//
//  1. Mirrors are recognized by their paths.
//  2. Assignments are recognized by their values, which a migration would derive again; see overrides.go.
//  3. Original files that Postfix reads again are recognized because the agent still tracks them.

// completeRecord adds to the record what it lacks. That of version 1.2 has neither the paths of the agent nor a state.
func (p *Plan) completeRecord() {
	p.Record.Agent = p.Observed.Agent.AgentPaths
	if p.Record.State == adopted.Unknown && p.Observed.AgentHasSeenMigration() {
		p.Record.State = adopted.Migrated
	}
	p.recognizeMirrors()
	if len(p.Record.Mirrors) > 0 {
		p.recognizeOwnLists()
		p.recognizeLagFilters()
	}
	if p.Observed.HasLostRecord {
		p.recognizeOriginals()
	}
}

// recognizeMirrors records the mirrors that are where a migration puts them, except those that the operator has set up by hand.
func (p *Plan) recognizeMirrors() {
	proxymap, _ := p.Observed.Settings.Service(p.Observed.Settings.Value("proxymap_service_name") + "/unix")
	wasMigrated := p.Observed.HasLostRecord || proxymap.IsFrontEnd()
	if !wasMigrated || p.Observed.Agent.WhyReadOnly("mirror") != "" {
		return
	}
	if p.Observed.HasLostRecord {
		p.recognizeRunningMirrors()
	}
	p.recognizeMissingMirrors()
}

// recognizeRunningMirrors records the mirrors of this instance that the agent writes because a migration has configured them.
func (p *Plan) recognizeRunningMirrors() {
	isInAdoptFile := func(s observe.AgentSetting) bool { return p.Observed.FileHas(p.Observed.Agent.AdoptFile, s) }
	for _, m := range p.Observed.Agent.Status.Mirrors {
		isFromMigration := slices.ContainsFunc(mirrorSpellings(m.Table, m.Target), isInAdoptFile)
		isOfInstance := filepath.Base(m.Target) == m.Table+p.Observed.Settings.InstanceSuffix()
		if isFromMigration && isOfInstance {
			p.Record.Mirrors[m.Target] = m.Table
		}
	}
}

// recognizeMissingMirrors records the mirrors that Postfix expects but the agent does not write, as on a host set up from templates.
func (p *Plan) recognizeMissingMirrors() {
	isWritten := map[string]bool{}
	for _, m := range p.Observed.Agent.Status.Mirrors {
		isWritten[m.Target] = true
	}
	dir := filepath.Clean(cmp.Or(p.Options.MirrorDir, p.Observed.Agent.MirrorDir()))
	for target, t := range p.scanTables() {
		if isWritten[target] || filepath.Dir(t.Name.Map) != dir {
			continue
		}
		raft, isOfInstance := strings.CutSuffix(filepath.Base(t.Name.Map), p.Observed.Settings.InstanceSuffix())
		if isOfInstance && p.Observed.Agent.HasTable(raft) {
			p.Record.Mirrors[target] = raft
		}
	}
}

// recognizeOwnLists records the lists that differ from those of main.cf only in having mirrors.
func (p *Plan) recognizeOwnLists() {
	flush := p.Baseline.Place("fast_flush_domains")
	if p.isMirroredCopy(flush, "relay_domains") {
		p.recordAssignment(adopted.Assignment{Place: flush.String(), Value: flush.Raw, Before: flush.Default})
	}
	for _, service := range p.Baseline.Services {
		param := service.RecipientList()
		own := p.Baseline.Place(service.Name + "/" + param)
		if param != "" && p.isMirroredCopy(own, param) {
			p.recordAssignment(adopted.Assignment{Place: own.String(), Value: own.Raw, IsNew: true})
		}
	}
}

// isMirroredCopy reports whether a place has the list of a parameter of main.cf, with mirrors in place of raft tables.
func (p *Plan) isMirroredCopy(place *observe.Place, param string) bool {
	var replacements []maincf.Replacement
	for _, m := range maincf.Mentions(place.Expanded) {
		raft, isMirror := p.Record.Mirrors[m.Text]
		if !isMirror {
			continue
		}
		if p.Record.OriginalIn(place.String(), raft) != "" {
			return false // The site had this list before the migration.
		}
		replacements = append(replacements, maincf.Replacement{From: m.From, To: m.To, Text: observe.RaftPrefix + raft})
	}
	words := slices.DeleteFunc(dict.Words(maincf.Replace(place.Expanded, replacements)), p.isStamp)
	return len(replacements) > 0 && slices.Equal(words, dict.Words(p.Baseline.Value(param)))
}

// recognizeLagFilters records the filters for the lag of mirrors, even if the operator has edited the rest of their parameter.
func (p *Plan) recognizeLagFilters() {
	for _, place := range p.Baseline.Places {
		before := lagfilter.Remove(place.Raw)
		if before != place.Raw {
			p.recordAssignment(adopted.Assignment{Place: place.String(), Value: place.Raw, Before: before})
		}
	}
}

// recordAssignment adds an assignment to the record, unless that already accounts for the value of its place.
func (p *Plan) recordAssignment(found adopted.Assignment) {
	i := slices.IndexFunc(p.Record.Assignments, func(a adopted.Assignment) bool { return a.Place == found.Place })
	switch {
	case i < 0:
		p.Record.Assignments = append(p.Record.Assignments, found)
	case observe.WithCommas(p.Record.Assignments[i].Value) != observe.WithCommas(found.Value):
		p.Record.Assignments[i] = found
	}
}

// recognizeOriginals records the places that name a file from which a raft table was migrated.
func (p *Plan) recognizeOriginals() {
	tables := p.scanTables()
	for _, original := range p.trackedOriginals() {
		for name, t := range tables {
			if original.Path == t.Name.Map || original.Database == name {
				p.recordUses(t, original.Table)
			}
		}
	}
}

// recordUses records that a raft table has replaced a table wherever it could. Without a mirror, the table may have been migrated only
// in the places that need none, so the others stay local.
func (p *Plan) recordUses(t *Table, raft string) {
	canUseProxy := func(u *Use) bool { return u.StaysBecause == "" && !u.requiresMirror }
	wasMirrored := p.recordedMirror(raft) != "" || !slices.ContainsFunc(t.Uses, canUseProxy)
	for _, u := range t.Uses {
		if canUseProxy(u) || u.requiresMirror && wasMirrored {
			p.Record.AddReplacement(u.replacedBy(raft))
		}
	}
}

// trackedOriginals returns the files that Postfix should no longer read, as far as the agent knows them.
func (p *Plan) trackedOriginals() []adopted.Original {
	originals, _ := adopted.Store(p.Observed.Agent.DataDir).Originals() // Steps warns if the list cannot be read.
	return slices.DeleteFunc(originals, func(o adopted.Original) bool { return o.IsRetired })
}
