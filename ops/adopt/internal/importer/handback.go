package importer

// "adopt --watch TABLE" can hand a migrated table back to its file, which Postfix then reads again. The raft table has probably changed since
// the migration, so the file must first get those changes:
//
//	file          raft table    both, afterwards
//	ann  1        ann  2        ann  2             changed with "postraft put"
//	bob  1        -             -                  deleted with "postraft delete"
//	eve  1        -             eve  1             added to the file; findedits.go merges that first
//
// That helps only if people edit the file. A program or a deployment would delete the changes again with its next version, so republish.go
// refuses such a file. This file plans and commits a hand-back, and package exporter writes the file.

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/internal/verify"
	"postraft/ops/api"
	"postraft/ops/host/fsutil"
	"postraft/ops/tables"
)

// handBackAttempts limits how often a file is written again because others have changed its raft table meanwhile.
const handBackAttempts = 5

// ErrEditedMeanwhile means that somebody has edited a file while it was being handed back. The edit is left as it is.
var ErrEditedMeanwhile error = api.Errorf(api.Retry, "the file was edited meanwhile").Advise("run the command again")

// A HandBack writes the permanent values of a raft table into its original file.
type HandBack struct {
	RaftTable string
	Original  dict.Name // such as hash:/etc/postfix/virtual

	edits   *OriginalEdits
	file    api.AdoptedFile // the text of the original
	text    *packed.Table   // the entries that the text is known to have
	written *packed.Table   // the entries of the raft table after the last Commit; nil before the first
}

// IsAliasFile reports whether the original has the format of aliases(5).
func (h *HandBack) IsAliasFile() bool {
	return h.file.Type == dict.TypeAliases
}

// A FileWriter gives the text and the database of an original the permanent values of a raft table.
type FileWriter func(table *fsm.Table) error

// FindHandBacks returns a HandBack for each of the watched files that needs and may get one, and the other files. It only adds
// their descriptions to the plan.
func (o *OriginalEdits) FindHandBacks(ctx context.Context, p *plan.Plan, files []api.AdoptedFile) ([]*HandBack, []api.AdoptedFile, error) {
	var handBacks []*HandBack
	var others []api.AdoptedFile
	for _, watched := range files {
		handBack, err := o.planHandBack(ctx, p, watched)
		if err != nil {
			return nil, nil, err
		}
		if handBack == nil {
			others = append(others, watched)
		} else {
			handBacks = append(handBacks, handBack)
		}
	}
	return handBacks, others, nil
}

// planHandBack returns the HandBack for one file, or nil. It fails if that would remove a line that was never merged.
func (o *OriginalEdits) planHandBack(ctx context.Context, p *plan.Plan, watched api.AdoptedFile) (*HandBack, error) {
	name, err := dict.ParseName(p.Record.WatchedFiles[watched.Table])
	if err != nil || !isNewlyWatchedTables(p, watched.Table) {
		return nil, nil // This run does not put the file back in place of its raft table.
	}
	table, err := fetchTable(ctx, o.agent, watched.Table)
	if api.HasKind(err, api.NoTable) {
		return nil, nil // The table is created again from the file; see losttables.go.
	}
	if err != nil {
		return nil, err
	}
	o.warnOfTemporaryEntries(name, table)
	original := o.trackedText(name, watched)
	if !mayHandBack(p, original.AdoptedFile, table) {
		return nil, nil
	}
	text, err := readText(original.AdoptedFile)
	if err != nil {
		return nil, api.Errorf(api.Config, "--watch %s: read %s: %v", watched.Table, name.Map, err)
	}

	wanted := o.entriesAfterEdits(watched.Table, table)
	inUse, err := adoptedfile.ReadOriginal(ctx, o.postfix, watched) // A database that is missing or damaged is simply built again.
	isDatabaseCurrent := err == nil && inUse.Digest() == wanted.Digest()
	if isDatabaseCurrent && text.Digest() == wanted.Digest() {
		return nil, nil
	}

	facts := original.Facts(o.store.MergeState(original), text)
	facts.Table = wanted
	facts.TableType = table.Type
	facts.IsRepair = p.Options.Repair
	lost := unmergedLines(facts)
	if len(lost) > 0 && isDatabaseCurrent {
		return nil, nil // Postfix gets the right entries, and the lines wait for the next run of postmap, as before the migration.
	}
	if len(lost) > 0 {
		return nil, unmergedLinesError(watched.Table, name, lost)
	}
	o.describeHandBack(original.AdoptedFile, compareWithTable(table.Type, text, wanted))
	return &HandBack{
		RaftTable: watched.Table,
		Original:  name,
		edits:     o,
		file:      original.AdoptedFile,
		text:      text,
	}, nil
}

// warnOfTemporaryEntries says which entries Postfix stops seeing once it reads a file in place of a raft table.
func (o *OriginalEdits) warnOfTemporaryEntries(original dict.Name, table *fsm.Table) {
	var keys []string
	for key := range table.TemporaryItems() {
		keys = append(keys, string(key))
	}
	if len(keys) > 0 {
		o.warnf("Postfix on this relay will read %s, where these temporary entries do not apply: %s; add those that it needs to the file",
			original, verify.Abridge(keys))
	}
}

// trackedText returns what the agent knows about the original of a watched file. If that is nothing, the result only describes its text.
func (o *OriginalEdits) trackedText(name dict.Name, watched api.AdoptedFile) adoptedfile.Original {
	originals, _ := o.store.Originals() // After an error, no line of the text counts as merged.
	for _, original := range originals {
		if original.Table == watched.Table && (original.Path == name.Map || original.Database != "") {
			return original
		}
	}
	if _, err := fsutil.StatOf(name.Map); err != nil {
		return adoptedfile.Original{AdoptedFile: watched}
	}
	text := api.AdoptedFile{Table: watched.Table, Path: name.Map, Type: watched.Type, NoUTF8: watched.NoUTF8}
	return adoptedfile.Original{AdoptedFile: text}
}

// mayHandBack reports whether a file would keep the entries that it gets, and whether the options allow writing to it.
func mayHandBack(p *plan.Plan, file api.AdoptedFile, table *fsm.Table) bool {
	hasChosenSide := p.Options.Keep || p.Options.Replace
	isWatched := p.IsWatchedHere(file.Table) || p.DescribeOtherWatchers(file.Table) != ""
	isDeployed := table.Base() != nil // "postraft apply" would revert each edit of the file.
	return !hasChosenSide && !isWatched && !isDeployed && p.IsEditedByPeople(file)
}

// readText returns the entries of a text. One that has been renamed or deleted has none.
func readText(file api.AdoptedFile) (*packed.Table, error) {
	text, err := adoptedfile.ReadEntries(file)
	if errors.Is(err, fs.ErrNotExist) {
		return new(packed.Table), nil
	}
	return text, err
}

// unmergedLines returns the keys or rules of a text that its table lacks, and has never got from it.
func unmergedLines(facts adoptedfile.Facts) []string {
	decision := adoptedfile.Decide(facts)
	if facts.IsRepair && len(decision.Conflicts)+len(decision.Skipped) > 0 {
		return nil // The plan of the repair shows these lines, and the operator agrees to discard them.
	}
	imported := facts.Base
	if imported == nil {
		imported = new(packed.Table)
	}
	isNew := map[string]bool{}
	for _, line := range linesOnlyIn(facts.TableType, facts.File, imported) {
		isNew[line] = true
	}
	return slices.DeleteFunc(linesOnlyIn(facts.TableType, facts.File, facts.Table), func(line string) bool { return !isNew[line] })
}

// linesOnlyIn returns the keys or rules of a text that another version lacks, or has with another value.
func linesOnlyIn(tableType string, text, other *packed.Table) []string {
	changes := compareWithTable(tableType, other, text)
	return slices.Concat(changes.Added, changes.Changed)
}

func unmergedLinesError(raftTable string, original dict.Name, lines []string) error {
	repair := "run the command with --repair"
	if dict.DatabaseSuffix(original.Type) != "" {
		repair = "rebuild the database with postmap or postalias, and " + repair
	}
	return api.Errorf(api.BadData, "--watch %s: %s has lines that cannot be merged unattended, and that the raft table would overwrite: %s",
		raftTable, original.Map, verify.Abridge(lines)).
		AdviseUnchanged("correct or remove those lines, and repeat the command; or, to review them, %s", repair)
}

// describeHandBack adds to the plan what changes in a file.
func (o *OriginalEdits) describeHandBack(file api.AdoptedFile, changes adoptedfile.Changes) {
	summary := fmt.Sprintf("the raft table %s back into %s, which keeps its comments: %s", file.Table, file.Path, changes.Counts())
	o.Descriptions = slices.Concat(o.Descriptions, []string{summary}, o.keyLines(changes))
}

// Commit makes the file equal to the raft table as it is now. Call it after the edits have been merged. A second call writes only if the raft
// table has changed since the first.
func (h *HandBack) Commit(ctx context.Context, write FileWriter) error {
	err := h.commitOnce(ctx, write)
	for attempt := 1; api.HasKind(err, api.Changed) && attempt < handBackAttempts; attempt++ {
		err = h.commitOnce(ctx, write)
	}
	return err
}

// commitOnce fails with api.Changed if the raft table changes meanwhile.
func (h *HandBack) commitOnce(ctx context.Context, write FileWriter) error {
	table, err := fetchTable(ctx, h.edits.agent, h.RaftTable)
	if err != nil {
		return err
	}
	if h.written != nil && h.written.Digest() == table.Permanent().Digest() {
		return nil
	}
	text, err := readText(h.file)
	if err != nil {
		return err
	}
	if text.Digest() != h.text.Digest() {
		return ErrEditedMeanwhile
	}

	if err := write(table); err != nil {
		return err
	}
	h.text, err = adoptedfile.ReadEntries(h.file)
	if err != nil {
		return err
	}

	// The new lines must not count as an edit if the migration fails. They would bring back an entry that is deleted later.
	if err := h.edits.saveAndSend(ctx, fileRecord{file: h.file, saved: adoptedfile.MergeState{Base: h.text, PreviousFile: h.text}}); err != nil {
		return err
	}

	// The agent starts to watch a file only if that equals its table. The file may spell "a,b" as "a, b", or have more comments.
	if h.text.Digest() != table.Permanent().Digest() {
		options := tables.ImportOptions{Type: table.Type, IfDigest: table.ContentDigest().String(), Force: true}
		if _, err := h.edits.agent.Import(ctx, h.RaftTable, options, h.text.All()); err != nil {
			return err
		}
	}
	h.written = h.text
	return nil
}
