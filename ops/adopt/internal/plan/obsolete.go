package plan

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"postraft/ops/adopt/internal/baseline"
	"postraft/ops/adopt/internal/observe"
)

// A revert switches Postfix back to its original tables. The agent then no longer needs the settings that the migration has given it. There
// are four kinds:
//
//	source = virtual=mysql:/etc/postfix/virtual.cf.postraft    synchronizes a raft table from an SQL or LDAP server
//	source = fallback.box.3f9c01=fallback:mysql:/etc/box.cf    fills a fallback copy: a raft table that answers while its server is down
//	mirror = nets=cidr:/var/lib/postraft-mirrors/nets          writes a mirror: a local file with the entries of a raft table
//	watch_file = lists=hash:/var/lib/mailman3/data/lists       imports each change of a watched file into a raft table
//
// The .cf copy in the first line contains the server's password, so a revert deletes it too.
//
// This file removes nothing. It adds the settings to Wanted, which describes the configuration that the revert should reach, along with
// messages for the operator. obsoletefiles.go decides which files are obsolete. The messages depend on who does the work:
//
//	with --apply      package apply removes the settings and their files, and the message announces the removal
//	without --apply   the message tells the operator to remove them "afterwards"

// addObsoleteSources lists the settings of the obsolete sources, and tells the operator what becomes of each .cf copy.
func (r *Revert) addObsoleteSources(wanted *Wanted) {
	for _, cfCopy := range r.ObsoleteCFCopies() {
		wanted.ObsoleteSettings = append(wanted.ObsoleteSettings, cfCopy.setting())
		path := cfCopy.Name.Map
		switch {
		case r.MustKeepCFCopy(cfCopy):
			wanted.Notes = append(wanted.Notes, fmt.Sprintf("%s is kept, because it may have the only working settings; "+
				"it has a password, so delete it once the original works", path))
		case r.Options.Apply:
			wanted.Warnings = append(wanted.Warnings, fmt.Sprintf("%s is deleted, because it has a copy of the server's password; "+
				"if other relays still use the raft table %s, one of them must have its source", path, cfCopy.RaftTable))
		default:
			wanted.Notes = append(wanted.Notes, fmt.Sprintf("afterwards, remove the source of %s from the agent's settings, and delete %s, "+
				"which has a copy of the server's password", cfCopy.RaftTable, path))
		}
	}
}

func (r *Revert) addObsoleteFallbacks(wanted *Wanted) {
	for _, obsolete := range r.ObsoleteFallbacks() {
		wanted.ObsoleteSettings = append(wanted.ObsoleteSettings, obsolete.setting())
		if !r.Options.Apply {
			wanted.Notes = append(wanted.Notes, fmt.Sprintf("afterwards, remove the source of %s from the agent's settings, drop that table, "+
				"and delete %s, which has a copy of the server's password", obsolete.RaftTable, obsolete.Source.FallbackFile()))
		}
	}
}

func (r *Revert) addObsoleteMirrors(wanted *Wanted) {
	for _, m := range r.ReleasedMirrors() {
		if dir := otherInstanceNeeding(&r.Baseline, sharedMirror(m.Target)); dir != "" {
			wanted.Notes = append(wanted.Notes, fmt.Sprintf("the mirror %s is kept, because the Postfix in %s uses it", m.Target, dir))
			continue
		}
		// The setting may have the prefix "aliases:" or not, so both forms are listed.
		wanted.ObsoleteSettings = append(wanted.ObsoleteSettings, baseline.PossibleMirrorSettings(m.Table, m.Target)...)
		note := fmt.Sprintf("afterwards, remove the mirror %s from the agent's settings", m.Target)
		if r.Options.Apply {
			note = fmt.Sprintf("the mirror %s is removed from the agent's settings, and its files are deleted", m.Target)
		}
		wanted.Notes = append(wanted.Notes, note)
	}
}

// addObsoleteWatches lists the settings for all watched files of this instance.
func (r *Revert) addObsoleteWatches(wanted *Wanted) {
	files := map[string]string{} // the type:path of each file that may be watched, by raft table
	maps.Copy(files, r.Record.WatchedFiles)

	// A stored record may not mark a watched file as watched, if main.cf names its raft table instead.
	for _, t := range r.Tables {
		files[t.RaftTable] = t.Name.String()
	}
	for _, raftTable := range slices.Sorted(maps.Keys(files)) {
		setting, exists := r.WatchSettingOf(raftTable)
		if !exists || otherInstanceNeeding(&r.Baseline, sharedWatch(raftTable)) != "" {
			continue
		}
		wanted.ObsoleteSettings = append(wanted.ObsoleteSettings, setting)
		wanted.Notes = append(wanted.Notes, fmt.Sprintf("the agent no longer needs %s = %s, which --apply removes", setting.Name, setting.Value))
		if warning := unwatchedTableWarning(r.Observed, raftTable, files[raftTable]); warning != "" {
			wanted.Warnings = append(wanted.Warnings, warning)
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
		"where it becomes stale, so that unknown recipients are deferred; revert there too, or keep a current copy of the file there, "+
		"and add it with --watch; only if the file no longer matters there, run: postraft source forget %[1]s",
		raftTable, file, use)
}
