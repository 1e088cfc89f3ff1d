package importer

// With "adopt --watch", a file becomes the source of its raft table, so the two must start out equal. For example, if the file has ann and
// bob, and the table has ann and eve, an overwrite adds bob and deletes eve. republish.go decides whether it may. This file commits it:
//
//  1. Fetch the current version of the table, because others may have changed it since the plan.
//  2. Import the file, on the condition that the table has not changed since step 1. If it has, start again.
//  3. Record the entries as the base of the file, from which the agent learns that the file may fill the table.
//
// Invariant: the base is recorded only after the table has equalled the file.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/adopt/filemerge"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/mergeclient"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/postfix/localtarget"
	"postraft/ops/tables"
)

// An overwrite is a file whose entries replace those of its raft table.
type overwrite struct {
	file      api.AdoptedFile
	tableType string
	inFile    *packed.Table
	readAt    time.Time // when the reading of inFile began

	// refusesLocalTargets forbids the first alias that delivers to a command or a file; see package localtarget.
	refusesLocalTargets bool
}

// errLocalTargets is why an overwrite from an alias file is refused.
var errLocalTargets = api.Errorf(api.BadData, "it now %s", localtarget.Consequence)

// isRefused reports whether the file would add a forbidden alias to the entries of the table.
func (w overwrite) isRefused(inTable *packed.Table) bool {
	return w.refusesLocalTargets && localtarget.AreIntroduced(inTable.All(), w.inFile.All())
}

// describeOverwrite returns the lines of the plan.
func (o *OriginalEdits) describeOverwrite(w overwrite, inTable *packed.Table) []string {
	if w.isRefused(inTable) {
		return []string{fmt.Sprintf("%s is NOT carried over, because %v", w.file.Path, errLocalTargets)}
	}
	changes := filemerge.Compare(w.tableType, inTable, w.inFile)
	lines := []string{fmt.Sprintf("%s to the raft table %s: %s", w.file.Path, w.file.Table, changes.Counts())}
	lines = append(lines, o.keyLines(withAllKeys(changes))...)
	if changes.IsEmpty() {
		lines = append(lines, "    no rule differs, but other lines such as comments do")
	}
	if keys := w.keysWithLocalTargets(changes); len(keys) > 0 {
		lines = append(lines, fmt.Sprintf("    each of these %s: %s", localtarget.Consequence, mergeclient.ListKeys(keys, len(keys), o.maxKeys)))
	}
	return lines
}

// keysWithLocalTargets returns the aliases among some changes that then deliver to a command or a file.
func (w overwrite) keysWithLocalTargets(changes filemerge.Changes) []string {
	if w.file.Type != dict.TypeAliases {
		return nil
	}
	var keys []string
	for _, key := range slices.Concat(changes.Added, changes.Changed) {
		if value, _ := w.inFile.Get([]byte(key)); localtarget.NeedsRights(string(value)) {
			keys = append(keys, key)
		}
	}
	return keys
}

// commitOverwrites commits as many overwrites as possible, and returns the first failure.
func (o *OriginalEdits) commitOverwrites(ctx context.Context, progress Progress) error {
	var firstErr error
	for _, w := range o.overwrites {
		progress.OnStep("carry over the edit of " + w.file.Path)
		err := retryIfChanged(func() error { return o.tryOverwrite(ctx, w, progress) })
		if refusal, isAPIError := errors.AsType[*api.Error](err); isAPIError && refusal.Review != nil {
			progress.review(*refusal.Review)
		}
		if err != nil && firstErr == nil {
			firstErr = w.explain(err)
		}
	}
	return firstErr
}

// tryOverwrite takes the three steps once. Its error has the kind api.Changed if another attempt may succeed.
func (o *OriginalEdits) tryOverwrite(ctx context.Context, w overwrite, progress Progress) error {
	table, err := o.tables.current(ctx, w.file.Table)
	if err != nil {
		return err
	}
	inTable := table.Permanent()
	if w.isRefused(inTable) {
		return errLocalTargets
	}
	if inTable.Digest() != w.inFile.Digest() {
		if err := o.importOverwrite(ctx, w, table, progress); err != nil {
			return err
		}
	}
	return recordBase(ctx, o.agent, o.store, fileVersion{file: w.file, entries: w.inFile, readAt: w.readAt})
}

// importOverwrite replaces the entries of a table with those of the file, unless the table has changed since it was fetched.
func (o *OriginalEdits) importOverwrite(ctx context.Context, w overwrite, fetched *fsm.Table, progress Progress) error {
	options := tables.ImportOptions{Type: w.tableType, IfDigest: fetched.ContentDigest().String(), Force: true}
	result, err := withWarningsTo(o.agent, progress).Import(ctx, w.file.Table, options, w.inFile.All())
	if err != nil {
		return err
	}
	changes := withAllKeys(filemerge.Compare(w.tableType, fetched.Permanent(), w.inFile))
	progress.merge(Merge{
		Path:       w.file.Path,
		Table:      w.file.Table,
		Index:      result.Version, // The version of a table is the index of its last change.
		KeyChanges: changes,
		KeyLines:   o.keyLines(changes),
	})
	return nil
}

// withWarningsTo returns a copy of a client that passes the agent's reviews and warnings to progress.OnReview.
func withWarningsTo(agent *client.Client, progress Progress) *client.Client {
	reporting := agent.WithTimeout(load.TransferTimeout)
	if progress.OnReview != nil {
		reporting.OnReview = progress.OnReview
		reporting.Warn = func(text string) {
			progress.OnReview(api.Review{Notices: strings.Split(text, api.WarningSeparator)})
		}
	}
	return reporting
}

// explain turns the failure of an overwrite into an error with advice for the operator.
func (w overwrite) explain(err error) error {
	cause := api.Classify(err)
	advice := "fix the cause, and repeat the command"
	if errors.Is(err, errLocalTargets) {
		advice = "move such aliases to a file that is not migrated, add that to alias_maps, and repeat the command; " +
			"or accept that user with --only " + w.file.Table
	}
	return api.Errorf(cause.Kind, "the configuration is in order, but the edit of %s was not carried over: %s", w.file.Path, cause.Text).
		Advise("%s", advice)
}
