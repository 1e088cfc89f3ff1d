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

// A revert switches Postfix back to its original tables. The agent then no longer needs the settings that the migration has given it. There
// are four kinds:
//
//	source = virtual=mysql:/etc/postfix/virtual.cf.postraft    synchronizes a raft table from an SQL or LDAP server
//	source = fallback.box.3f9c01=fallback:mysql:/etc/box.cf    fills a fallback copy: a raft table that answers while its server is down
//	mirror = nets=cidr:/var/lib/postraft-mirrors/nets          writes a mirror: a local file with the entries of a raft table
//	watch_file = lists=hash:/var/lib/mailman3/data/lists       imports each change of a watched file into a raft table
//
// In the first line, virtual.cf.postraft is a .cf copy: the agent's copy of Postfix's virtual.cf. It contains the server's password, so a
// revert deletes it too.
//
// This file removes nothing. Each add method appends one kind of setting to Wanted.ObsoleteSettings, along with messages for the operator.
// With --apply, package apply then removes the settings and their files. Without it, the messages tell the operator to do that.

// addObsoleteSources lists the settings for the ObsoleteCFCopies, and tells the operator what becomes of each file.
func (r *Revert) addObsoleteSources(wanted *Wanted) {
	for _, file := range r.ObsoleteCFCopies() {
		wanted.ObsoleteSettings = append(wanted.ObsoleteSettings, file.setting())
		if r.MustKeepCFCopy(file) {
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

// ObsoleteCFCopies returns the .cf copies that a revert leaves unused, and that no other migrated instance of this host needs.
func (r *Revert) ObsoleteCFCopies() []CFCopy {
	finder := cfCopyFinder{base: &r.Baseline}
	files := finder.findAll(r.Record.Replacements, r.aliases)
	for _, replacement := range r.replacementsOfOtherInstances() {
		files = slices.DeleteFunc(files, func(file CFCopy) bool {
			return file.mayBeCopyOf(replacement.Original)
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

// MustKeepCFCopy reports whether a .cf copy may have the only valid password. A revert tests Postfix's own .cf file with some
// lookups. If they fail, the revert continues only with --force, and must not delete the agent's copy.
func (r *Revert) MustKeepCFCopy(file CFCopy) bool {
	for _, t := range r.Tables {
		if t.Name.Map+source.CopySuffix == file.Name.Map {
			return !t.Check.Equal()
		}
	}
	// The table is not in the plan, because an interrupted run has already switched Postfix to it. The result of that run's test is unknown.
	// If the operator repeats the command with --force, the test has probably failed, so the copy is kept.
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
		wanted.ObsoleteSettings = append(wanted.ObsoleteSettings, baseline.PossibleMirrorSettings(m.Table, m.Target)...)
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
	return append(obsolete, r.MirrorsOfOldType...)
}

// addObsoleteWatches lists the settings for all watched files of this instance.
func (r *Revert) addObsoleteWatches(wanted *Wanted) {
	files := map[string]string{} // the type:path of each file that may be watched, by raft table
	maps.Copy(files, r.Record.WatchedFiles)

	// Version 1.6 also watched files that it had replaced in main.cf, and did not record them as watched.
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
