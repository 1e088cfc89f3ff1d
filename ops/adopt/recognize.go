package adopt

// A relay can be migrated without having a record that says so. A new host gets main.cf and master.cf from migrated templates, or is
// cloned from another, and a tool that purges /etc/postfix deletes the record. This file rebuilds the record in memory from what can
// still be seen, so that such a relay is repaired and migrated back like any other:
//
//  1. Mirrors are recognized by their paths.
//  2. Assignments are recognized by their values, which a migration would derive again; see overrides.go.
//  3. Original files that Postfix reads again are recognized because the agent still tracks them.

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/internal/postfix/lagfilter"
	"postraft/ops/internal/relay/adopted"
)

// recognizeMigration adds to the record of a new baseline what it lacks.
func (r *Relay) recognizeMigration(plan *Plan) {
	r.recognizeMirrors(plan)
	if len(plan.record.Mirrors) > 0 {
		plan.recognizeOwnLists()
		plan.recognizeLagFilters()
	}
	if r.hasLostRecord {
		r.recognizeOriginals(plan)
	}
}

// recognizeMirrors records the mirrors that are where a migration puts them, except those that the operator has set up by hand.
func (r *Relay) recognizeMirrors(plan *Plan) {
	proxymap, _ := r.Settings.service(r.Settings.Value("proxymap_service_name") + "/unix")
	wasMigrated := r.hasLostRecord || proxymap.isFrontEnd()
	if !wasMigrated || r.agent.whyReadOnly("mirror") != "" {
		return
	}
	if r.hasLostRecord {
		r.recognizeRunningMirrors(plan)
	}
	r.recognizeMissingMirrors(plan)
}

// recognizeRunningMirrors records the mirrors of this instance that the agent writes because a migration has configured them.
func (r *Relay) recognizeRunningMirrors(plan *Plan) {
	isInAdoptFile := func(s agentSetting) bool { return r.fileHas(r.agent.AdoptFile, s) }
	for _, m := range r.Status.Mirrors {
		isFromMigration := slices.ContainsFunc(mirrorSpellings(m.Table, m.Target), isInAdoptFile)
		isOfInstance := filepath.Base(m.Target) == m.Table+r.Settings.instanceSuffix()
		if isFromMigration && isOfInstance {
			plan.record.Mirrors[m.Target] = m.Table
		}
	}
}

// recognizeMissingMirrors records the mirrors that Postfix expects but the agent does not write, as on a host set up from templates.
func (r *Relay) recognizeMissingMirrors(plan *Plan) {
	isWritten := map[string]bool{}
	for _, m := range r.Status.Mirrors {
		isWritten[m.Target] = true
	}
	dir := filepath.Clean(cmp.Or(plan.Options.MirrorDir, r.agent.mirrorDir()))
	for target, t := range plan.scanTables() {
		if isWritten[target] || filepath.Dir(t.Name.Map) != dir {
			continue
		}
		raft, isOfInstance := strings.CutSuffix(filepath.Base(t.Name.Map), r.Settings.instanceSuffix())
		if isOfInstance && r.hasTable(raft) {
			plan.record.Mirrors[target] = raft
		}
	}
}

// recognizeOwnLists records the lists that differ from those of main.cf only in having mirrors.
func (p *Plan) recognizeOwnLists() {
	flush := p.Settings.place("fast_flush_domains")
	if p.isMirroredCopy(flush, "relay_domains") {
		p.recordAssignment(adopted.Assignment{Place: flush.String(), Value: flush.raw, Before: flush.standard})
	}
	for _, service := range p.Settings.services {
		param, isDeliveryAgent := recipientLists[service.command()]
		own := p.Settings.place(service.name + "/" + param)
		if isDeliveryAgent && p.isMirroredCopy(own, param) {
			p.recordAssignment(adopted.Assignment{Place: own.String(), Value: own.raw, IsNew: true})
		}
	}
}

// isMirroredCopy reports whether a place has the list of a parameter of main.cf, with mirrors in place of raft tables.
func (p *Plan) isMirroredCopy(place *Place, param string) bool {
	var replacements []maincf.Replacement
	for _, m := range maincf.Mentions(place.expanded) {
		raft, isMirror := p.record.Mirrors[m.Text]
		if !isMirror {
			continue
		}
		if p.record.Original(place.String(), raft) != "" {
			return false // The site had this list before the migration.
		}
		replacements = append(replacements, maincf.Replacement{From: m.From, To: m.To, Text: raftPrefix + raft})
	}
	words := slices.DeleteFunc(dict.Words(maincf.Replace(place.expanded, replacements)), p.isStamp)
	return len(replacements) > 0 && slices.Equal(words, dict.Words(p.Settings.Value(param)))
}

// recognizeLagFilters records the filters for the lag of mirrors, even if the operator has edited the rest of their parameter.
func (p *Plan) recognizeLagFilters() {
	for _, place := range p.Settings.places {
		before := lagfilter.Remove(place.raw)
		if before != place.raw {
			p.recordAssignment(adopted.Assignment{Place: place.String(), Value: place.raw, Before: before})
		}
	}
}

// recordAssignment adds an assignment to the record, unless that already accounts for the value of its place.
func (p *Plan) recordAssignment(found adopted.Assignment) {
	i := slices.IndexFunc(p.record.Assignments, func(a adopted.Assignment) bool { return a.Place == found.Place })
	switch {
	case i < 0:
		p.record.Assignments = append(p.record.Assignments, found)
	case withCommas(p.record.Assignments[i].Value) != withCommas(found.Value):
		p.record.Assignments[i] = found
	}
}

// recognizeOriginals records the places that name a file from which a raft table was migrated.
func (r *Relay) recognizeOriginals(plan *Plan) {
	tables := plan.scanTables()
	for _, original := range r.trackedOriginals() {
		for name, t := range tables {
			if original.Path == t.Name.Map || original.Database == name {
				plan.recordUses(t, original.Table)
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
			p.record.Replace(u.replacedBy(raft))
		}
	}
}

// trackedOriginals returns the files that Postfix should no longer read, as far as the agent knows them.
func (r *Relay) trackedOriginals() []adopted.Original {
	originals, _ := adopted.Store(r.agent.DataDir).Originals() // Steps warns if the list cannot be read.
	return slices.DeleteFunc(originals, func(o adopted.Original) bool { return o.IsRetired })
}

// agentMissesRecord reports whether the agent has seen the instance migrated, although it had no record when it was opened.
func (r *Relay) agentMissesRecord() bool {
	hadRecord := len(r.disk.Original(r.Settings.file(adopted.RecordFile))) > 0
	return !hadRecord && slices.Contains(adopted.Store(r.agent.DataDir).Instances(), r.Settings.dir())
}

// recordRollback records that a first migration was undone. If the agent has seen its record, it would otherwise report that as lost.
func (r *Relay) recordRollback(ctx context.Context) error {
	path := r.Settings.file(adopted.RecordFile)
	if _, err := os.Stat(path); err == nil || r.hasLostRecord {
		return nil
	}
	r.askForCheck(context.WithoutCancel(ctx))
	if !r.agentMissesRecord() {
		return nil
	}
	record := adopted.Record{State: adopted.Left}
	if err := os.WriteFile(path, record.Bytes(), 0o644); err != nil {
		return fmt.Errorf("record the rollback: %w", err)
	}
	return os.Chmod(path, 0o644) // The agent must be able to read it, whatever the umask is.
}
