package importer

// The agent merges the edits of a migrated file into its raft table by itself. An edit that it has not merged has no effect on mail, so adopt
// must tell the operator. This file asks the agent for such edits, and decides what a run does about each kind:
//
//	kind                  example                                                what adopt does
//	a held version        the file has lost most of its entries                  see heldVersionStep
//	left-out keys         the rest was merged, but info@ was changed elsewhere   warns
//	a forgotten postmap   the text file is newer than its .db file               warns
//
// Invariant: adopt never tells the agent that a person has seen the left-out keys, because it often runs from a hook whose output nobody
// reads. So "postraft status" names them until "postraft merge" has shown them.

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"postraft/dict/base/plural"
	"postraft/dict/tablefile"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/mergeclient"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
)

// askForUnmerged waits for the agent's merges, and returns its reports on the files that may have edits. It also sets o.originals. A
// failure is only a warning, because the configuration of a relay must be repairable while the cluster has no leader.
func (o *OriginalEdits) askForUnmerged(ctx context.Context, p *plan.Plan, wanted *migration.Record) []api.FileMerge {
	const notChecked = "the original files were not checked for edits"
	originals, err := o.store.Originals()
	if err != nil {
		o.warnf("%s: %v", notChecked, err)
		return nil
	}
	o.originals = byTable(originals)
	tables := tablesToAskFor(p, wanted, originals)
	if len(tables) == 0 {
		return nil
	}
	if p.Observed.Agent.Status.Leader == "" {
		o.warnf("%s, because the cluster has no leader; once it has one, run: %s", notChecked, o.mergeCommand())
		return nil
	}
	files, err := mergeclient.Merge(ctx, o.agent, api.MergeRequest{Files: tables})
	if err != nil {
		o.warnf("%s: %s; to check them, run: %s", notChecked, api.Classify(err).Text, o.mergeCommand())
		return nil
	}

	// The request may have given the files new bases.
	if originals, err := o.store.Originals(); err == nil {
		o.originals = byTable(originals)
	}
	return files
}

func byTable(originals []adoptedfile.Original) map[string]adoptedfile.Original {
	indexed := map[string]adoptedfile.Original{}
	for _, original := range originals {
		indexed[original.Table] = original
	}
	return indexed
}

// tablesToAskFor returns the raft tables of this run whose files the agent merges, and may have unmerged edits.
func tablesToAskFor(p *plan.Plan, wanted *migration.Record, originals []adoptedfile.Original) []string {
	isOverwritten := map[string]bool{}
	for _, t := range p.Shared() {
		isOverwritten[t.RaftTable] = p.Options.Replace
	}
	isUsed := wanted.UsedTables()
	var tables []string
	for _, original := range originals {
		name := original.Table
		if original.IsRetired || isOverwritten[name] || isUntouched(original) {
			continue
		}
		// The agent also tracks the files of other Postfix instances, which only --repair covers.
		isInScope := p.Options.Repair || isUsed[name]
		if isInScope && p.Observed.Agent.HasTable(name) && !p.IsWatchedHere(name) {
			tables = append(tables, name)
		}
	}
	return tables
}

// isUntouched reports whether a file is known to have nothing that is unmerged. A relay with only such files need not wait for a leader.
func isUntouched(original adoptedfile.Original) bool {
	if len(original.Report.LeftOut.Keys) > 0 {
		return false
	}
	files, err := original.Locate()
	if err != nil {
		return errors.Is(err, fs.ErrNotExist)
	}
	mayNeedPostmap := original.IndexedAs != "" && files.TextStamp.Stat != original.Stat
	return files.VersionStamp == original.BaseStamp && !mayNeedPostmap
}

// planUnmerged adds what the agent has reported about a file to the plan. It fails if a held version prevents the run.
func (o *OriginalEdits) planUnmerged(p *plan.Plan, file api.FileMerge) error {
	if len(file.LeftOut.Keys) > 0 {
		o.warnOfLeftOutKeys(file)
	}
	if file.Unbuilt != nil {
		o.warnf(`%s has changes that nobody has run postmap on%s; to merge them, run "%s", and then: %s`,
			file.File, o.keysInParentheses(file.Unbuilt.KeyChanges), file.Unbuilt.Command, o.mergeCommand(file.File))
	}
	if file.Held == nil {
		return nil
	}

	switch stepForHeldVersion(p, file, o.originals[file.Table]) {
	case refuseToWatch:
		return api.Errorf(api.BadData, "--watch %s: %s", file.Table, o.describeHold(file)).
			AdviseUnchanged("%s; then repeat the command", o.adviseOnHold(file))
	case mergeInRepair:
		o.addHeldVersion(p, file)
	case warnOfHold:
		o.warnf("%s; %s", o.describeHold(file), o.adviseOnHold(file))
	case leaveToRepublish:
	}
	return nil
}

// A heldVersionStep is what a run does about a version of a file that the agent holds.
type heldVersionStep int

const (
	warnOfHold       heldVersionStep = iota
	mergeInRepair                    // see repair.go
	refuseToWatch                    // --watch would write the table into the file, and so destroy the held version
	leaveToRepublish                 // --watch leaves the file as it is, and republish.go decides whether it may overwrite the table
)

func stepForHeldVersion(p *plan.Plan, file api.FileMerge, original adoptedfile.Original) heldVersionStep {
	if p.IsNewlyWatched(file.Table) {
		hasOperatorChosen := p.Options.Keep || p.Options.Replace
		if hasOperatorChosen || !p.IsEditedByPeople(original.AdoptedFile) {
			return leaveToRepublish
		}
		if isMergeable(p, file) {
			return refuseToWatch
		}
		return warnOfHold
	}
	if p.Options.Repair && !p.Options.Keep && isMergeable(p, file) {
		return mergeInRepair
	}
	return warnOfHold
}

// isMergeable reports whether a held version can be named by its digest, and its merge would last. If a source or a watched file owns the
// table, that owner would overwrite the merge within seconds.
func isMergeable(p *plan.Plan, file api.FileMerge) bool {
	// The agent reports only the first reason that it finds, so the plan is asked for owners too.
	hasOtherOwner := file.Held.Reason == api.HeldOtherOwner || p.DescribeOtherWatchers(file.Table) != ""
	return file.Held.Digest != "" && !hasOtherOwner
}

func (o *OriginalEdits) warnOfLeftOutKeys(file api.FileMerge) {
	var keys []string
	for _, left := range file.LeftOut.Keys {
		keys = append(keys, left.Key)
	}
	total := len(keys) + file.LeftOut.Unlisted
	o.warnf("the merge of %s has left out %s: %s; for the reason and the command for each, run: %s",
		file.File, plural.Count(total, "key", "keys"), mergeclient.ListKeys(keys, total, o.maxKeys), o.mergeCommand(file.File))
}

func (o *OriginalEdits) describeHold(file api.FileMerge) string {
	return fmt.Sprintf("the edit of %s is held, because %s%s", file.File, file.Held.Cause, o.keysInParentheses(file.Held.KeyChanges))
}

// adviseOnHold says how the operator can end the hold of a version.
func (o *OriginalEdits) adviseOnHold(file api.FileMerge) string {
	advice := fmt.Sprintf("if the file is right, run: %s; if the table is right, run: %s",
		o.mergeCommand("--force", file.File), o.mergeCommand("--discard", file.File))
	if file.Held.Digest == "" {
		advice = "to check it again, run: " + o.mergeCommand(file.File)
	}
	if file.Held.Remedy == "" {
		return advice
	}
	return file.Held.Remedy + "; " + advice
}

// mergeCommand returns a "postraft merge" for the agent of this run.
func (o *OriginalEdits) mergeCommand(args ...string) string {
	words := []string{"postraft", "merge"}
	for _, arg := range args {
		words = append(words, tablefile.ShellQuote(arg))
	}
	if o.runDir != api.DefaultRunDir {
		words = append(words, "--run-dir", tablefile.ShellQuote(o.runDir))
	}
	return strings.Join(words, " ")
}
