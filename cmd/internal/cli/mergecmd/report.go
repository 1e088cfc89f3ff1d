package mergecmd

// This file prints what has become of each file. A pipe gets the same sentences as a terminal, because a deployment tool shows them to a
// person. For example:
//
//	Merged /etc/postfix/virtual into virtual: 1 added, 0 changed, 0 deleted.
//	  added: "bob@example.com"
//	To undo: postraft undo --index 58

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/screen"
	"postraft/dict/base/plural"
	"postraft/ops/adopt/mergeclient"
	"postraft/ops/api"
)

const (
	// maxShownKeys limits the keys of each kind of change. --json has more.
	maxShownKeys = 50

	// recentMergeAge is how long before the command a merge can have happened, and still be reported as news. A deployment tool may run
	// its handlers some minutes after it has copied a file.
	recentMergeAge = 10 * time.Minute
)

// printReport prints the reply to a command that has started at the given time.
func (c *mergeCommand) printReport(ctx context.Context, files []api.FileMerge, start time.Time) {
	var uneventful []string
	printed := 0
	for _, file := range files {
		if isUneventful(file) {
			uneventful = append(uneventful, file.File)
			continue
		}
		if printed > 0 {
			c.PrintBlankLine()
		}
		c.printFile(ctx, file, start)
		printed++
	}
	if printed > 0 && len(uneventful) > 0 {
		c.PrintBlankLine()
	}
	if len(uneventful) > 0 {
		c.PrintWrappedf("There is no edit to merge in %s.", strings.Join(uneventful, ", "))
	}
	if len(files) == 0 {
		c.PrintWrapped("This relay has no migrated files, so there is nothing to merge.")
	}

	wasHeld := func(file api.FileMerge) bool { return file.Outcome != api.NoDecision || c.isUnresolved(file) }
	if c.action() != api.NoDecision && !slices.ContainsFunc(files, wasHeld) {
		c.PrintWrappedf("No version was held, so there was nothing to %s.", c.action())
	}
}

// isUneventful reports whether there is nothing to say about a file.
func isUneventful(file api.FileMerge) bool {
	return file.Last == nil && len(file.LeftOut.Keys) == 0 && !hasNewerVersion(file)
}

// hasNewerVersion reports whether a file is, or may be, no longer as it was at its last merge.
func hasNewerVersion(file api.FileMerge) bool {
	return file.Held != nil || file.Unbuilt != nil || file.IsMissing || file.NeedsRoot || file.Outcome == api.MergeDiscard
}

// printFile prints the events of a file in the order in which they have happened.
func (c *mergeCommand) printFile(ctx context.Context, file api.FileMerge, start time.Time) {
	if file.Last != nil {
		c.printLastMerge(ctx, file, start)
	}
	c.printLeftOut(file)
	switch {
	case file.Outcome == api.MergeDiscard:
		c.PrintWrappedf("Discarded the held edit of %s. The table %s stays as it is, and later edits will be merged.", file.File, file.Table)
	case file.Held != nil:
		c.printHeld(file)
	case file.IsMissing:
		c.PrintWrappedf("%s or its indexed file is missing, so there is nothing to merge. The table %s keeps its entries.", file.File, file.Table)
	case file.NeedsRoot:
		c.PrintWrappedf("The agent may not examine %s. To look for edits, run this command as root.", file.File)
	}
	if file.Unbuilt != nil {
		c.PrintWrappedf("%s has changes that nobody has run postmap on, so they have no effect yet.", file.File)
		c.printKeys(file.Unbuilt.KeyChanges)
		c.Printf("To merge them: %s", file.Unbuilt.Command)
	}
}

func (c *mergeCommand) printLastMerge(ctx context.Context, file api.FileMerge, start time.Time) {
	last := file.Last
	isRecent := start.Sub(last.Time) < recentMergeAge
	isNews := file.Outcome == api.MergeForce || isRecent && !hasNewerVersion(file) && len(last.ChangedSince) == 0
	switch {
	case last.Index == 0 && last.IsEmpty():
		c.PrintWrappedf("The last merge of %s (%s) has changed no entry of %s.", file.File, c.FormatTime(last.Time), file.Table)
	case isNews:
		c.PrintWrappedf("Merged %s into %s: %s.", file.File, file.Table, last.Counts())
	default:
		c.PrintWrappedf("The last merge of %s into %s was earlier (%s): %s.", file.File, file.Table, c.FormatTime(last.Time), last.Counts())
	}
	c.printKeys(last.KeyChanges)
	if count := len(last.ChangedSince); count > 0 {
		c.PrintWrapped("  changed again since: " + mergeclient.ListKeys(last.ChangedSince, count, maxShownKeys))
	}
	c.WarnOfProblems(api.Review{Problems: last.Problems, Notices: last.Warnings})
	if last.Index == 0 {
		return
	}
	undo := c.UndoByIndex(last.Index)
	if file.Outcome == api.MergeForce {
		undo = undo.With(c.UndoFlags(ctx, file.Table)...)
	}
	if isNews {
		c.Printf("To undo: %s", undo)
	} else {
		c.Printf("To undo that merge: %s", undo) // The operator must not take it for the undo of what follows.
	}
}

func (c *mergeCommand) printKeys(changes api.KeyChanges) {
	for _, line := range mergeclient.DescribeKeys(changes, maxShownKeys) {
		c.PrintWrapped("  " + line)
	}
}

// printLeftOut prints all keys that the agent has listed, because it reports them only once.
func (c *mergeCommand) printLeftOut(file api.FileMerge) {
	keys := slices.Clone(file.LeftOut.Keys)
	if len(keys) == 0 {
		return
	}
	c.PrintWrappedf("The merge of %s has left out %s.", file.File, plural.Count(len(keys)+file.LeftOut.Unlisted, "key", "keys"))
	slices.SortStableFunc(keys, func(a, b api.LeftOutKey) int { return cmp.Compare(a.Reason, b.Reason) })
	for i, key := range keys {
		if i == 0 || key.Reason != keys[i-1].Reason {
			c.PrintWrappedf("Each of the following was left out, because %s. If the file is right, make these changes:", key.Reason.Clause())
		}
		c.Printf("  %s", describeLeftOutChange(key))
	}
	if file.LeftOut.Unlisted > 0 {
		c.Printf("To see the other %d: %s", file.LeftOut.Unlisted, c.Suggest("table diff", file.Table, file.File))
	}
}

// describeLeftOutChange returns the command that writes a left-out key, or the steps for a rule that no command writes.
func describeLeftOutChange(key api.LeftOutKey) string {
	switch {
	case key.Command != "":
		return key.Command
	case key.IsDeleted:
		return fmt.Sprintf("export the table, delete the rule %q, and import it", key.Key)
	default:
		return fmt.Sprintf("export the table, copy the rule %q from the file, and import it", key.Key)
	}
}

func (c *mergeCommand) printHeld(file api.FileMerge) {
	held := file.Held
	c.PrintWrappedf("The edit of %s is held, because %s.", file.File, screen.OneLine(held.Cause))
	if !held.IsEmpty() {
		c.PrintWrappedf("A merge would change the table %s: %s.", file.Table, held.Counts())
		c.printKeys(held.KeyChanges)
	}
	if held.Remedy != "" {
		c.PrintSteps("", "To end the hold, "+held.Remedy)
	}

	switch {
	case file.NeedsRoot:
		c.PrintWrapped("Only root can merge or discard this version.")
	case held.Digest == "":
		c.PrintWrapped("Its entries are unknown, so it can be neither forced nor discarded.")
		return
	}
	c.PrintSteps("", "If the file is right: "+c.suggestDecision(api.MergeForce, file).String())
	c.PrintSteps("", "If the table is right: "+c.suggestDecision(api.MergeDiscard, file).String())
}

func (c *mergeCommand) suggestDecision(action api.MergeAction, file api.FileMerge) app.Suggestion {
	return c.Suggest("merge --"+string(action), file.File)
}
