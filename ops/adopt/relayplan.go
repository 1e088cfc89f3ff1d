package adopt

// This file plans the changes of a Relay. A migration may be repeated, so a plan cannot assume that main.cf is untouched. It starts from
// two things: the record, in which earlier runs have noted what they changed, and the baseline, which is a copy of the configuration
// in memory (baseline.go).
//
// Invariant: planning changes neither the configuration files nor the cluster.

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"postraft/ops/api"
)

// NewPlan is like the function NewPlan, for a migration that Apply carries out. Such a plan can also set up mirrors, and it repairs
// what has been undone of an earlier migration.
func (r *Relay) NewPlan(options Options) (*Plan, error) {
	if r.agent.unreachable != nil {
		return nil, r.agent.unreachable
	}
	options.Apply = true
	options.Mirrors = r.Status.Mirrors
	plan, err := newBaseline(r.Settings, options)
	if err != nil {
		return nil, err
	}
	if err := r.chooseMirrorDir(plan); err != nil {
		return nil, err
	}

	// The record may be lost, or be that of an earlier release. The baseline depends on it, so it is completed first.
	r.completeRecord(plan.record)
	r.recognizeMigration(plan)

	// Where a tool such as Puppet has restored an original table, the baseline names the raft table again. Otherwise the outdated
	// original would be chosen for another import.
	plan.takeOutAssignments()
	plan.putBack(r.reversionsToRepair(plan))
	if err := plan.chooseTables(); err != nil {
		return nil, err
	}

	// The remaining steps adjust the chosen tables to what the agent already serves, and to what it can be configured for.
	plan.noteRepairs()
	plan.reviseMigrated(r.Status.Tables)
	plan.ExcludeAliased(plan.recordedAliases())
	r.excludeUnsyncable(plan)
	return plan, nil
}

// chooseMirrorDir gives a plan the directory for new mirrors, or the reason why it can have none.
func (r *Relay) chooseMirrorDir(plan *Plan) error {
	plan.whyNoMirrors = r.agent.whyReadOnly("mirror")
	if plan.Options.NoMirrors {
		plan.whyNoMirrors = "--no-mirrors was given"
	}
	if plan.whyNoMirrors != "" {
		plan.Options.MirrorDir = ""
		return nil
	}

	dir := cmp.Or(plan.Options.MirrorDir, plan.recordedMirrorDir(), r.agent.mirrorDir())
	if !plainWord.MatchString(dir) || strings.Contains(dir, ",") {
		return api.Errorf(api.Config, "main.cf cannot hold the directory %q", dir).
			Advise("choose one without white space and special characters with --mirror-dir")
	}
	plan.Options.MirrorDir = dir
	return nil
}

// excludeUnsyncable leaves SQL and LDAP tables as they are if the agent cannot be given their sources.
func (r *Relay) excludeUnsyncable(plan *Plan) {
	why := r.agent.whyReadOnly("source")
	if why == "" {
		return
	}
	for _, t := range plan.Shared() {
		if isServerTable(t.Name) {
			t.exclude("the agent needs a source for it, but "+why, helpPassthrough)
		}
	}
}

// NewLeave is like NewLeaveWithOptions, for a migration that Apply carries out.
func (r *Relay) NewLeave(names map[string]string) (*Plan, error) {
	plan, err := newBaseline(r.Settings, Options{Apply: true, Names: names, Mirrors: r.Status.Mirrors})
	if err != nil {
		return nil, err
	}
	r.completeRecord(plan.record)
	r.recognizeMigration(plan)
	if err := r.checkDestinations(plan); err != nil {
		return nil, err
	}
	plan.agentErr = r.agent.unreachable
	if err := plan.chooseOriginals(r.Status.Aliases); err != nil {
		return nil, err
	}
	return plan, nil
}

// Steps returns what Apply would change. It fails if Apply certainly would.
func (r *Relay) Steps(ctx context.Context, plan *Plan) (*Steps, error) {
	if plan.isLeave() {
		steps := plan.LeaveSteps(r.config.Steps)
		return steps, r.agent.checkWritable(steps.change.removedSettings)
	}

	steps, err := plan.steps(ctx, plan.Verified(), r.config.Steps)
	if err != nil {
		return nil, err
	}
	program := r.Settings.frontEnd()
	needsFrontEnd := len(steps.change.connect) > 0
	if needsFrontEnd && !r.Settings.hasDaemon(program) {
		return nil, api.Errorf(api.Config, "the front end %s is missing", r.Settings.daemonPath(program)).
			Advise("nothing was changed; install it with the package or make install")
	}
	if err := r.checkTablesExist(plan); err != nil {
		return nil, err
	}
	if err := r.restoreAgentSettings(ctx, plan, steps); err != nil {
		return nil, err
	}
	plan.addCopyUpdates(steps)
	if err := r.addFileEdits(ctx, plan, steps); err != nil {
		return nil, err
	}
	return steps, r.agent.checkWritable(steps.change.addedSettings)
}

// checkTablesExist returns an error if main.cf already names a raft table that the cluster lacks, and that the plan does not create.
func (r *Relay) checkTablesExist(plan *Plan) error {
	for _, t := range plan.Tables {
		if t.serves == "" || t.Uses[0].cache || r.hasTable(t.serves) {
			continue
		}
		if !slices.ContainsFunc(plan.Shared(), func(created *Table) bool { return created.Raft == t.serves }) {
			return api.Errorf(api.NoTable, "%s needs the raft table %s, which does not exist", t.Uses[0].Place, t.serves).
				Advise("nothing was changed; restore it from a snapshot, or create it with postraft table import")
		}
	}
	return nil
}
