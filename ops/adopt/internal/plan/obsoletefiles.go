package plan

// A revert switches Postfix back to its original tables. This file decides which of the things that the migration has created are then
// obsolete:
//
//	.cf copy        the agent's copy of the settings of an SQL or LDAP table, such as virtual.cf.postraft; it contains a password
//	fallback copy   a raft table that answers while an SQL or LDAP server is down
//	mirror          a local file with the entries of a raft table, such as /var/lib/postraft-mirrors/nets
//
// None of them is obsolete while another Postfix instance of the host needs it; see otherinstances.go.
//
// This file removes nothing. obsolete.go tells the operator about the result, and package apply acts on it.

import (
	"slices"

	"postraft/ops/api"
	"postraft/ops/source"
)

// ObsoleteCFCopies returns the .cf copies of this Postfix instance, except those that another instance uses too.
func (r *Revert) ObsoleteCFCopies() []CFCopy {
	finder := cfCopyFinder{base: &r.Baseline}
	files := finder.findAll(r.Record.Replacements, r.aliases)
	return slices.DeleteFunc(files, func(file CFCopy) bool { return otherInstanceNeeding(&r.Baseline, file) != "" })
}

// MustKeepCFCopy reports whether a .cf copy may have the only valid password. A revert tests Postfix's own .cf file with some
// lookups. If they fail, the revert continues only with --force, and must not delete the agent's copy.
func (r *Revert) MustKeepCFCopy(file CFCopy) bool {
	for _, t := range r.Tables {
		if t.Name.Map+source.CopySuffix == file.Name.Map {
			return t.HasFailedComparison()
		}
	}
	// The table is not in the plan, because an interrupted run has already switched Postfix to it. The result of that run's test is unknown.
	// If the operator repeats the command with --force, the test has probably failed, so the copy is kept.
	return r.Options.Force
}

// ObsoleteFallbacks returns the fallback copies that the migration has set up, and that no other instance of this host needs.
func (r *Revert) ObsoleteFallbacks() []Fallback {
	return unusedFallbacks(&r.Baseline, r.Tables)
}

// ObsoleteMirrors returns the mirrors that the migration has added, and that no instance of this host uses after the revert.
func (r *Revert) ObsoleteMirrors() []api.MirrorState {
	return slices.DeleteFunc(r.ReleasedMirrors(), func(m api.MirrorState) bool {
		return otherInstanceNeeding(&r.Baseline, sharedMirror(m.Target)) != ""
	})
}

// ReleasedMirrors returns the mirrors that the migration has added, and that this instance does not use after the revert.
func (r *Revert) ReleasedMirrors() []api.MirrorState {
	released := slices.DeleteFunc(slices.Clone(r.Mirrors), func(m api.MirrorState) bool {
		isFromMigration := r.Record.HasMirror(m.Target, m.Table) // The operator may have set up other mirrors by hand.
		return !isFromMigration || r.stillInUse[m.Target]
	})
	return append(released, r.MirrorsOfOldType...)
}
