package importer

// "adopt --watch TABLE" publishes a file: Postfix on this host reads it, and the agent keeps a raft table equal to it for the other relays.
// This file handles that option on a host where adopt has run before. The file and its raft table can then differ in two situations:
//
//   - The file is put back. An earlier run has replaced it in main.cf by the raft table, and this run reverses that.
//   - Publishing is resumed. The file is still in main.cf, but the agent has lost its data, and so does not know which of the two is newer.
//
// A file that people edit is put back by handbackplan.go. Any other may overwrite the raft table only with --replace, or with --keep if
// it does nothing but add entries.

import (
	"context"
	"fmt"
	"slices"
	"time"

	"postraft/dict"
	"postraft/dict/tablefile"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/verify"
	"postraft/ops/api"
	"postraft/ops/postfix/dbfile"
)

// AddWatchedFiles adds an overwrite for each file that is put back or resumed, and that differs from its raft table. It returns an error if one
// of them may not overwrite its raft table. Nothing changes in the cluster until Commit.
func (o *OriginalEdits) AddWatchedFiles(ctx context.Context, p *plan.Plan, files []api.AdoptedFile) error {
	for _, file := range files {
		if !p.IsNewlyWatched(file.Table) && !isResumed(p, file.Table) {
			continue
		}
		if err := o.addWatchedFile(ctx, p, file); err != nil {
			return err
		}
	}
	return nil
}

// isResumed reports whether --watch names a file that this host has published before, but that its agent has never imported. That is the
// state after a reset, in which the agent refuses to overwrite the raft table by itself.
func isResumed(p *plan.Plan, raftTable string) bool {
	agent := p.Observed.Agent
	isNamedAgain := slices.ContainsFunc(p.Tables, func(t *plan.Table) bool {
		return t.WatchedFor == raftTable && t.RaftTable == "" && p.IsToBeWatched(t)
	})
	return isNamedAgain && adoptedfile.Store(agent.DataDir).ImportedDigest(raftTable) == ""
}

// isUnchangedSinceMigration reports whether a raft table still has the entries that were migrated from this host's file. The file is
// then the newer of the two, and the agent imports it without help.
func (o *OriginalEdits) isUnchangedSinceMigration(raftTable string, inTable *packed.Table) bool {
	return o.originals[raftTable].Digest == inTable.Digest().String()
}

func (o *OriginalEdits) addWatchedFile(ctx context.Context, p *plan.Plan, file api.AdoptedFile) error {
	readAt := time.Now()
	inFile, err := adoptedfile.ReadOriginal(ctx, o.postfix, file)
	if err != nil {
		return api.Errorf(api.Config, "--watch %s: read %s: %v", file.Table, file.Path, err)
	}
	table, err := o.tables.current(ctx, file.Table)
	if api.HasKind(err, api.NoTable) {
		o.lostTables = append(o.lostTables, lostTable{file: file, entries: inFile})
		o.Descriptions = append(o.Descriptions, fmt.Sprintf("%s to the raft table %s, which is created again", file.Path, file.Table))
		return nil
	}
	if err != nil {
		return err
	}
	inTable := table.Permanent()
	if inTable.Digest() == inFile.Digest() {
		return nil
	}

	planned := overwrite{file: file, tableType: table.Type, inFile: inFile, readAt: readAt}
	if p.IsNewlyWatched(file.Table) {
		return o.addRestoredFile(p, planned, table)
	}
	if o.isUnchangedSinceMigration(file.Table, inTable) {
		return nil
	}
	return o.addOverwrite(p, planned, inTable)
}

// addRestoredFile is addOverwrite for a file that Postfix has not read since an earlier run.
func (o *OriginalEdits) addRestoredFile(p *plan.Plan, planned overwrite, table *fsm.Table) error {
	file := planned.file
	if lagsBehindText(file, planned.inFile) {
		return overwriteError(file, "that database differs from its text, so rebuild it with postmap or postalias, and repeat the command")
	}
	if p.IsWatchedHere(file.Table) {
		// The agent already imports this file, so its next change would have overwritten the raft table anyway.
		o.warnf("%s has other entries than the raft table %s, and Postfix will use those of the file", file.Path, file.Table)
		return nil
	}
	hasChosenFile := p.Options.Keep || p.Options.Replace
	isDeployed := table.Base() != nil
	if isDeployed && !hasChosenFile {
		return deployedTableError(file)
	}
	return o.addOverwrite(p, planned, table.Permanent())
}

// deployedTableError refuses a file that differs from a table which "postraft apply" deploys. It does not suggest --keep, because the
// entries that only the file has are probably those that a deployment has deleted.
func deployedTableError(file api.AdoptedFile) error {
	text := file.Path
	steps := "copy the deployed version over that file"
	database, isDatabase := dbfile.ParseName(file.Database)
	if isDatabase {
		text = database.Map
		steps += ", rebuild it with postmap or postalias"
	}
	advice := fmt.Sprintf(`"postraft apply" deploys this table, so %s is probably outdated; to maintain the table there from now on, `+
		"%s, and repeat the command; to compare the two, run: postraft table diff %s %s",
		text, steps, file.Table, tablefile.ShellQuote(text))
	return overwriteError(file, advice)
}

// addOverwrite adds an overwrite to the plan, or returns an error if the operator has not allowed it.
func (o *OriginalEdits) addOverwrite(p *plan.Plan, planned overwrite, inTable *packed.Table) error {
	file := planned.file
	changes := compareWithTable(planned.tableType, inTable, planned.inFile)
	if err := checkConsent(p, file, slices.Concat(changes.Changed, changes.Deleted)); err != nil {
		return err
	}

	// An alias that runs a command is never a harmless addition, so --keep is no consent to the first one.
	planned.refusesLocalTargets = file.Type == dict.TypeAliases && !p.Options.Replace && !p.IsNamedByOnly(file.Table)
	o.overwrites = append(o.overwrites, planned)
	o.Descriptions = append(o.Descriptions, o.describeOverwrite(planned, inTable)...)
	return nil
}

// checkConsent returns an error unless the options allow a file to overwrite its raft table, which deletes or changes lostKeys.
func checkConsent(p *plan.Plan, file api.AdoptedFile, lostKeys []string) error {
	onlyAdds := len(lostKeys) == 0
	if onlyAdds && p.Options.Keep {
		return nil
	}
	if otherWatchers := p.DescribeOtherWatchers(file.Table); otherWatchers != "" {
		return overwriteError(file, otherWatchers+", so copy that file to this relay, or omit --watch on this relay")
	}
	if p.Options.Replace {
		return nil
	}
	if onlyAdds {
		return overwriteError(file, "the file only adds entries; to publish them, repeat the command with --keep")
	}
	return overwriteError(file, fmt.Sprintf("they differ in: %s; %s", verify.Abridge(lostKeys), plan.OverwriteAdvice(file.Table)))
}

func overwriteError(file api.AdoptedFile, advice string) error {
	return api.Errorf(api.BadData, "--watch %s: the raft table has other entries than %s, which would overwrite them", file.Table, file.Path).
		Advise("nothing was changed; %s", advice)
}

// lagsBehindText reports whether a file is a database with other entries than its source text. While Postfix used the raft table, nobody had
// a reason to run postmap(1).
func lagsBehindText(file api.AdoptedFile, inDatabase *packed.Table) bool {
	database, isDatabase := dbfile.ParseName(file.Database)
	if !isDatabase {
		return false
	}
	inText, err := adoptedfile.ReadEntries(api.AdoptedFile{Path: database.Map, Type: file.Type, NoUTF8: file.NoUTF8})
	return err == nil && inText.Digest() != inDatabase.Digest()
}
