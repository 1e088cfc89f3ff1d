package plan

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"postraft/dict/source"
	"postraft/ops/adopt/internal/baseline"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/api"
	"postraft/ops/internal/feature/adopted"
)

// After a revert, the agent no longer needs the settings that the migration has given it. This file lists them for removal:
//
//	source = virtual=mysql:/etc/postfix/virtual.cf.postraft       a source; its file is a duplicate of Postfix's, with the password
//	source = fallback.box.3f9c01=fallback:mysql:/etc/box.cf       a fallback copy, which answers while its server is down
//	mirror = nets=cidr:/var/lib/postraft-mirrors/nets             a mirror, which is a local file with the entries of a raft table
//	watch_file = lists=hash:/var/lib/mailman3/data/lists          a watch, which imports the changes of a file
//
// Nothing is removed here. Each add method appends one kind to Wanted.ObsoleteSettings, along with messages for the operator. Options.Apply
// affects only those messages: with --apply, package apply removes the settings and their files, and otherwise the operator has to.

// addObsoleteSources lists the settings for the ObsoleteDuplicates, and tells the operator what becomes of each file.
func (r *Revert) addObsoleteSources(wanted *Wanted) {
	for _, file := range r.ObsoleteDuplicates() {
		wanted.ObsoleteSettings = append(wanted.ObsoleteSettings, file.setting())
		if r.MustKeepDuplicate(file) {
			wanted.Notes = append(wanted.Notes, fmt.Sprintf("%s is kept, because it may have the only working settings; "+
				"it has a password, so delete it once the original works", file.Name.Map))
			continue
		}
		if !r.Options.Apply {
			wanted.Notes = append(wanted.Notes, fmt.Sprintf("afterwards, remove the source of %s from the agent's settings, and delete %s, "+
				"which has a copy of the server's password", file.RaftTable, file.Name.Map))
			continue
		}
		wanted.Warnings = append(wanted.Warnings, fmt.Sprintf("%s is deleted, because it has a copy of the server's password; "+
			"if other relays still use the raft table %s, one of them must have its source", file.Name.Map, file.RaftTable))
	}
}

// ObsoleteDuplicates returns the duplicates that a revert leaves unused, and that no other migrated instance of this host needs.
func (r *Revert) ObsoleteDuplicates() []Duplicate {
	finder := duplicateFinder{base: &r.Baseline}
	files := finder.findAll(r.Record.Replacements, r.aliases)
	for _, replacement := range r.replacementsOfOtherInstances() {
		files = slices.DeleteFunc(files, func(file Duplicate) bool {
			return file.mayBeDuplicateOf(replacement.Original)
		})
	}
	return files
}

// replacementsOfOtherInstances returns the migrated tables of the host's other Postfix instances, as far as their records can be read.
func (r *Revert) replacementsOfOtherInstances() []adopted.Replacement {
	var replacements []adopted.Replacement
	for _, dir := range adopted.Store(r.Observed.AgentDataDir()).Instances() {
		record, err := adopted.ReadRecord(dir)
		if dir == r.Settings.Dir() || err != nil {
			continue
		}
		replacements = append(replacements, record.ActiveReplacements()...)
	}
	return replacements
}

// MustKeepDuplicate reports whether a duplicate may have the only valid password. A revert verifies the original, which is Postfix's own
// file, with some lookups. If those fail, it continues only with --force, and must not delete the duplicate.
func (r *Revert) MustKeepDuplicate(file Duplicate) bool {
	for _, t := range r.Tables {
		if t.Name.Map+source.CopySuffix == file.Name.Map {
			return !t.Check.Equal()
		}
	}
	// The original is not in the plan, because an interrupted run has already switched Postfix to it. Whether it passed its verification
	// then is unknown. An operator who repeats the command with --force probably needed that for a failure, so the file is kept.
	return r.Options.Force
}

// addObsoleteFallbacks lists the settings for the fallback copies of SQL and LDAP tables.
func (r *Revert) addObsoleteFallbacks(wanted *Wanted) {
	for _, obsolete := range r.ObsoleteFallbacks() {
		wanted.ObsoleteSettings = append(wanted.ObsoleteSettings, obsolete.setting())
		if !r.Options.Apply {
			wanted.Notes = append(wanted.Notes, fmt.Sprintf("afterwards, remove the source of %s from the agent's settings, drop that table, "+
				"and delete %s, which has a copy of the server's password", obsolete.RaftTable, obsolete.Source.FallbackFile()))
		}
	}
}

// ObsoleteFallbacks returns the fallback copies that the migration has set up, and that no other instance of this host needs.
func (r *Revert) ObsoleteFallbacks() []Fallback {
	return unusedFallbacks(&r.Baseline, r.Tables)
}

// addObsoleteMirrors lists the settings for the mirrors that Postfix no longer reads.
func (r *Revert) addObsoleteMirrors(wanted *Wanted) {
	for _, m := range r.ObsoleteMirrors() {
		wanted.ObsoleteSettings = append(wanted.ObsoleteSettings, baseline.MirrorSpellings(m.Table, m.Target)...)
		note := fmt.Sprintf("afterwards, remove the mirror %s from the agent's settings", m.Target)
		if r.Options.Apply {
			note = fmt.Sprintf("the mirror %s is removed from the agent's settings, and its files are deleted", m.Target)
		}
		wanted.Notes = append(wanted.Notes, note)
	}
}

// ObsoleteMirrors returns the mirrors that the migration has added, and that Postfix does not use after the revert.
func (r *Revert) ObsoleteMirrors() []api.MirrorState {
	obsolete := slices.DeleteFunc(slices.Clone(r.Mirrors), func(m api.MirrorState) bool {
		return !r.Record.HasMirror(m.Target, m.Table) || r.stillInUse[m.Target]
	})
	return append(obsolete, r.RetypedMirrors...)
}

// addObsoleteWatches lists the settings for all watches of this instance.
func (r *Revert) addObsoleteWatches(wanted *Wanted) {
	files := map[string]string{} // the type:path of each file that may be watched, by raft table
	maps.Copy(files, r.Record.Published)

	// Version 1.6 also watched files that it had replaced, which the record does not list as published.
	for _, t := range r.Tables {
		files[t.RaftTable] = t.Name.String()
	}
	for _, raftTable := range slices.Sorted(maps.Keys(files)) {
		if setting, exists := r.WatchSettingOf(raftTable); exists {
			wanted.ObsoleteSettings = append(wanted.ObsoleteSettings, setting)
			wanted.Notes = append(wanted.Notes, fmt.Sprintf("the agent no longer needs %s = %s, which --apply removes", setting.Name, setting.Value))
			if warning := unwatchedTableWarning(r.Observed, raftTable, files[raftTable]); warning != "" {
				wanted.Warnings = append(wanted.Warnings, warning)
			}
		}
	}
}

// unwatchedTableWarning returns a warning if other relays use a raft table whose file nobody watches after a revert, and otherwise "".
func unwatchedTableWarning(host *observe.Host, raftTable, file string) string {
	agent := host.Agent
	users := agent.OtherUsers[raftTable]
	var use string
	switch {
	case agent.Err != nil:
		use = "may still be used by other relays" // Only the agent knows them.
	case len(users) > 0 && len(agent.OtherWatchers(raftTable)) == 0:
		use = "is still used by " + strings.Join(users, " and ")
	default:
		return ""
	}
	return fmt.Sprintf("the raft table %s no longer gets the changes of %s, but %s, "+
		"where mail for new entries will be rejected; revert there too, or keep a current copy of the file there, and add it with --watch",
		raftTable, file, use)
}
