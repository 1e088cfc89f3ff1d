package importer

// The agent merges the edits of a migrated file by itself. This file asks it which it has not merged, and says what a run does about them:
//
//	the agent reports     with --repair, and without --keep    in any other run
//	a held version        merges it; see repair.go             warns
//	left-out keys         warns                                warns
//	a forgotten postmap   warns                                warns
//
// adopt often runs from a hook, whose output nobody reads. So it never tells the agent that a person has seen the left-out keys, and
// "postraft status" names them until "postraft merge" has shown them.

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

// tablesToAskFor returns the raft tables of this run whose files the agent merges, and may have something to say about.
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

	// The table of another owner would get that owner's entries again within seconds. The agent may have found another reason first.
	hasOtherOwner := file.Held.Reason == api.HeldOtherOwner || p.DescribeOtherWatchers(file.Table) != ""
	isMergeable := file.Held.Digest != "" && !hasOtherOwner
	isToBeWatched := p.IsNewlyWatched(file.Table)
	switch {
	case isToBeWatched && (p.Options.Keep || p.Options.Replace):
		// The operator has chosen the file, and republish.go says whether it may overwrite the table.
	case isToBeWatched && !p.IsEditedByPeople(o.originals[file.Table].AdoptedFile):
		// A program's file gets no hand-back. republish.go compares it with the table, and names the entries that it would overwrite.
	case isToBeWatched && isMergeable:
		// A hand-back would overwrite the held version.
		return api.Errorf(api.BadData, "--watch %s: %s", file.Table, o.describeHold(file)).
			AdviseUnchanged("%s; then repeat the command", o.adviseOnHold(file))
	case isMergeable && p.Options.Repair && !p.Options.Keep:
		o.addHeldVersion(p, file)
	default:
		o.warnf("%s; %s", o.describeHold(file), o.adviseOnHold(file))
	}
	return nil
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
