package importer

// "adopt --watch TABLE" makes Postfix read the file of a migrated table again. The raft table has probably changed since the migration, so
// its entries must first be written back to the file. That write is called a hand-back:
//
//	file      raft table   both, afterwards
//	ann  1    ann  2       ann  2             changed with "postraft put"
//	bob  1    -            -                  deleted with "postraft delete"
//	eve  1    -            eve  1             added to the file, and merged into the raft table by the agent
//
// Invariant: a hand-back overwrites no unmerged line, that is, no line that somebody has written and that the raft table has never received.
//
// Each file is planned in three steps:
//
//  1. findRestoredFile checks that this run switches Postfix from a raft table to the file.
//  2. mayHandBack checks that postraft is allowed to write to the file.
//  3. compareRestoredFile compares the file with the raft table. The result is to write it, to leave it alone, or to refuse the run.

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/verify"
	"postraft/ops/api"
	"postraft/ops/host/fsutil"
)

// A restoredFile is a file that Postfix reads again after this run, in place of a raft table.
type restoredFile struct {
	name    dict.Name            // as in main.cf, such as hash:/etc/postfix/virtual
	watched api.AdoptedFile      // the file that Postfix reads, such as /etc/postfix/virtual.db
	source  adoptedfile.Original // the file that people edit, such as /etc/postfix/virtual
	table   *fsm.Table           // the raft table
	kept    []load.KeptEntry     // its temporary entries without which Postfix would reject mail
}

// A handBackAction is the result of comparing a restored file with its raft table.
type handBackAction int

const (
	leaveFile handBackAction = iota
	writeFile
	refuseRun
)

// A fileComparison says how a restored file differs from its raft table.
type fileComparison struct {
	sourceEntries     *packed.Table
	tableEntries      *packed.Table
	isDatabaseCurrent bool     // Postfix would already find exactly tableEntries
	hasKeptEntries    bool     // tableEntries has temporary entries, which only a hand-back makes permanent
	unmergedLines     []string // their keys, or the rules of a pattern table
}

// action returns what to do with the file.
func (c fileComparison) action() handBackAction {
	isSourceCurrent := c.sourceEntries.Digest() == c.tableEntries.Digest()
	hasUnmergedLines := len(c.unmergedLines) > 0
	mayLeave := c.isDatabaseCurrent && !c.hasKeptEntries
	switch {
	case mayLeave && isSourceCurrent:
		return leaveFile
	case mayLeave && hasUnmergedLines:
		return leaveFile // The lines take effect at the next run of postmap(1), as they would have before the migration.
	case hasUnmergedLines:
		return refuseRun
	default:
		return writeFile
	}
}

// FindHandBacks divides watched files into those that get a hand-back, and the others. It writes nothing, but adds to the Descriptions and
// Warnings of o. It fails if a necessary hand-back would overwrite an unmerged line.
func (o *OriginalEdits) FindHandBacks(ctx context.Context, p *plan.Plan, files []api.AdoptedFile,
	findKept KeptFinder) ([]*HandBack, []api.AdoptedFile, error) {
	var handBacks []*HandBack
	var others []api.AdoptedFile
	for _, watched := range files {
		file, isRestored, err := o.findRestoredFile(ctx, p, watched)
		if err != nil {
			return nil, nil, err
		}
		if !isRestored {
			others = append(others, watched)
			continue
		}
		file.kept, err = findKept.find(ctx, watched.Table, file.table, file.table.Permanent())
		if err != nil {
			return nil, nil, err
		}
		if !mayHandBack(p, file) {
			if err := checkNoneNeeded(p, file); err != nil {
				return nil, nil, err
			}
			o.warnOfTemporaryEntries(file, file.table.Permanent())
			others = append(others, watched)
			continue
		}

		comparison, err := o.compareRestoredFile(ctx, file)
		if err != nil {
			return nil, nil, err
		}
		o.warnOfTemporaryEntries(file, comparison.tableEntries)
		switch comparison.action() {
		case leaveFile:
			others = append(others, watched)
		case writeFile:
			o.Descriptions = append(o.Descriptions, o.describeHandBack(file, comparison)...)
			handBacks = append(handBacks, o.newHandBack(file.name, file.source.AdoptedFile, comparison.sourceEntries, findKept))
		case refuseRun:
			return nil, nil, o.unmergedLinesError(file, comparison.unmergedLines)
		}
	}
	return handBacks, others, nil
}

// findRestoredFile reports whether this run switches Postfix from an existing raft table to a watched file, and if so describes that file.
func (o *OriginalEdits) findRestoredFile(ctx context.Context, p *plan.Plan, watched api.AdoptedFile) (restoredFile, bool, error) {
	name, err := dict.ParseName(p.Record.WatchedFiles[watched.Table])
	if err != nil || !p.IsNewlyWatched(watched.Table) {
		return restoredFile{}, false, nil
	}
	table, err := o.tables.current(ctx, watched.Table)
	if api.HasKind(err, api.NoTable) {
		return restoredFile{}, false, nil // A raft table that was dropped has no entries to hand back.
	}
	if err != nil {
		return restoredFile{}, false, err
	}
	file := restoredFile{
		name:    name,
		watched: watched,
		source:  o.findSourceFile(name, watched),
		table:   table,
	}
	return file, true, nil
}

// findSourceFile returns the file from which a watched file is built. It prefers the agent's record, which says what has been merged.
func (o *OriginalEdits) findSourceFile(name dict.Name, watched api.AdoptedFile) adoptedfile.Original {
	original, isTracked := o.originals[watched.Table]
	if isTracked && (original.Path == name.Map || original.Database != "") {
		return original
	}
	if _, err := fsutil.StatOf(name.Map); err != nil {
		return adoptedfile.Original{AdoptedFile: watched} // A database without a source file is its own source.
	}
	source := api.AdoptedFile{Table: watched.Table, Path: name.Map, Type: watched.Type, NoUTF8: watched.NoUTF8}
	return adoptedfile.Original{AdoptedFile: source}
}

// mayHandBack reports whether postraft may write to a file. People must be its only authors, because a program or a deployment would
// discard the written entries with its next version.
func mayHandBack(p *plan.Plan, file restoredFile) bool {
	raftTable := file.watched.Table
	hasChosenSide := p.Options.Keep || p.Options.Replace
	isAlreadyWatched := p.IsWatchedHere(raftTable) || p.DescribeOtherWatchers(raftTable) != ""
	isDeployed := file.table.Base() != nil // "postraft apply" would revert each edit of the file.
	return !hasChosenSide && !isAlreadyWatched && !isDeployed && p.IsEditedByPeople(file.source.AdoptedFile)
}

// compareRestoredFile reads the source file and the database, and compares them with the raft table.
func (o *OriginalEdits) compareRestoredFile(ctx context.Context, file restoredFile) (fileComparison, error) {
	sourceEntries, err := readEntriesIfExists(file.source.AdoptedFile)
	if err != nil {
		return fileComparison{}, api.Errorf(api.Config, "--watch %s: read %s: %v", file.watched.Table, file.name.Map, err)
	}
	tableEntries := load.WithKeptEntries(file.table.Permanent(), file.kept)

	// A database that is missing or damaged is no error, because the hand-back builds it again.
	databaseEntries, err := adoptedfile.ReadOriginal(ctx, o.postfix, file.watched)
	isDatabaseCurrent := err == nil && databaseEntries.Digest() == tableEntries.Digest()

	comparison := fileComparison{
		sourceEntries:     sourceEntries,
		tableEntries:      tableEntries,
		isDatabaseCurrent: isDatabaseCurrent,
		hasKeptEntries:    len(file.kept) > 0,
		unmergedLines:     o.findUnmergedLines(file, sourceEntries, tableEntries),
	}
	return comparison, nil
}

// findUnmergedLines returns the keys or rules of a source file that its raft table has never received. They differ from the table, and
// either from the base too, or a merge has left them out and nobody has been shown that yet.
func (o *OriginalEdits) findUnmergedLines(file restoredFile, inFile, inTable *packed.Table) []string {
	base := cmp.Or(o.store.Base(file.source), new(packed.Table)) // Without a base, no line counts as merged.
	isEdited := map[string]bool{}
	for _, line := range linesOnlyIn(file.table.Type, inFile, base) {
		isEdited[line] = true
	}
	var unmerged []string
	for _, line := range linesOnlyIn(file.table.Type, inFile, inTable) {
		if isEdited[line] {
			unmerged = append(unmerged, line)
		}
	}
	for _, left := range file.source.Report.LeftOut.Keys {
		if !left.IsDeleted && !isEdited[left.Key] {
			unmerged = append(unmerged, left.Key)
		}
	}
	return unmerged
}

// linesOnlyIn returns the keys or rules in entries that other lacks, or has with a different value.
func linesOnlyIn(tableType string, entries, other *packed.Table) []string {
	changes := compareWithTable(tableType, other, entries)
	return slices.Concat(changes.Added, changes.Changed)
}

func (o *OriginalEdits) describeHandBack(file restoredFile, comparison fileComparison) []string {
	changes := compareWithTable(file.table.Type, comparison.sourceEntries, comparison.tableEntries)
	summary := fmt.Sprintf("the raft table %s back into %s, which keeps its comments: %s", file.source.Table, file.source.Path, changes.Counts())
	return slices.Concat([]string{summary}, o.keyLines(withAllKeys(changes)), describeKeptEntries(file.kept))
}

func (o *OriginalEdits) unmergedLinesError(file restoredFile, lines []string) error {
	merge := "run: " + o.mergeCommand(file.name.Map)
	if dict.DatabaseSuffix(file.name.Type) != "" {
		merge = "rebuild the database with postmap or postalias, and " + merge
	}
	return api.Errorf(api.BadData, "--watch %s: %s has lines that were never merged, and that the raft table would overwrite: %s",
		file.watched.Table, file.name.Map, verify.Abridge(lines)).
		AdviseUnchanged("remove those lines, or to merge them, %s; then repeat the command", merge)
}
