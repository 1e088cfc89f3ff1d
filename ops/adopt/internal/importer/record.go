package importer

// This file tells the agent which version of an original file counts as imported, at the migration and after each merge. The agent reports
// any later version as an edit. A record takes two steps:
//
//  1. The entries are saved in the agent's data directory, because the agent may not be allowed to read the file.
//  2. A request names their digests. Until then, the previous record applies.
//
// A failure of step 1 is ignored, as when a user other than root migrates by hand. The agent then takes the entries from the raft table or
// from the file.

import (
	"context"
	"fmt"
	"slices"

	"postraft/fsm/packed"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/internal/migration/adoptedfile"
)

// RecordFiles tells the agent which files the verified tables came from, so that it can warn when one of them changes. A generator
// such as a list manager keeps writing its file, which Postfix then no longer reads.
//
// The migration does not depend on the warning, so a failure only adds a note to the tables.
func RecordFiles(ctx context.Context, p *plan.Plan, agent *client.Client) {
	store := adoptedfile.Store(p.Observed.Agent.DataDir)
	var files []api.AdoptedFile
	for _, t := range p.Verified() {
		if t.HasOriginalFile() && !p.IsToBeWatched(t) {
			files = append(files, saveImportedTable(store, t))
		}
	}
	recordImportedFiles(ctx, p, files, agent)
}

// RecordWatchedFiles is RecordFiles for the files that the agent is to watch. It must be called after the agent has got access to them, and
// so needs no step 1.
func RecordWatchedFiles(ctx context.Context, p *plan.Plan, agent *client.Client) {
	var files []api.AdoptedFile
	for _, t := range p.Verified() {
		if t.HasOriginalFile() && p.IsToBeWatched(t) {
			files = append(files, importedFile(t))
		}
	}
	recordImportedFiles(ctx, p, files, agent)
}

// importedFile describes the file of a table that has just been migrated.
func importedFile(t *plan.Table) api.AdoptedFile {
	file := t.Original()
	file.Digest = packed.DigestOf(t.Source.All).String()
	return file
}

// saveImportedTable takes step 1 for a table that has just been migrated, and returns the request for step 2.
func saveImportedTable(store adoptedfile.Store, t *plan.Table) api.AdoptedFile {
	file := importedFile(t)
	store.SaveVersion(file.Table, t.Source.All)
	if t.Source.Kind == load.SourceText {
		file.TextDigest = file.Digest
	} else if text, err := adoptedfile.ReadEntries(file); err == nil {
		file.TextDigest = text.Digest().String()
		store.SaveVersion(file.Table, text.All())
	}
	return file
}

// recordImportedFiles takes step 2, and adds a note to each table whose file the agent has not recorded.
func recordImportedFiles(ctx context.Context, p *plan.Plan, files []api.AdoptedFile, agent *client.Client) {
	if len(files) == 0 {
		return
	}
	failures, err := sendRecords(ctx, agent, files)
	for _, t := range p.Verified() {
		isSent := slices.ContainsFunc(files, func(file api.AdoptedFile) bool { return file.Table == t.RaftTable })
		why := failures[t.RaftTable]
		if api.HasKind(err, api.Usage) { // This is the reply to a request that the agent does not know.
			why = "it runs an earlier version"
		} else if err != nil {
			why = api.Classify(err).Text
		}
		if isSent && why != "" {
			t.Notes = append(t.Notes, fmt.Sprintf("the agent will not warn if the file changes later: %s", why))
		}
	}
}

// A baseRecord has the versions with which later edits of a file are compared.
type baseRecord struct {
	file api.AdoptedFile
	base *packed.Table // the entries that count as imported; nil keeps the present base
	text *packed.Table // the entries that the file has

	isPartlyMerged bool // see api.AdoptedFile
}

// mergedRecord returns the record of a file whose entries all count as imported.
func mergedRecord(file api.AdoptedFile, entries *packed.Table) baseRecord {
	return baseRecord{file: file, base: entries, text: entries}
}

// recordBase takes both steps for one file.
func (o *OriginalEdits) recordBase(ctx context.Context, record baseRecord) error {
	file := record.file
	file.IsPartlyMerged = record.isPartlyMerged
	file.TextDigest = record.text.Digest().String()
	o.store.SaveVersion(file.Table, record.text.All())
	if record.base != nil {
		file.Digest = record.base.Digest().String()
		if file.Digest != file.TextDigest {
			o.store.SaveVersion(file.Table, record.base.All())
		}
	}
	_, err := sendRecords(ctx, o.agent, []api.AdoptedFile{file})
	return err
}

// recordUnmergedFiles records the files that change no table. Errors are ignored, because they only leave a warning in the agent's status,
// and the next run tries again.
func (o *OriginalEdits) recordUnmergedFiles(ctx context.Context) {
	for _, record := range o.baseRecords {
		o.recordBase(ctx, record)
	}
	for _, file := range o.emptiedFiles {
		file.IsEmptied = true
		o.agent.RecordAdoptedFiles(ctx, []api.AdoptedFile{file})
	}
}

// sendRecords takes step 2. If the agent still runs version 1.11 or earlier, it repeats the request without the fields that it refuses.
func sendRecords(ctx context.Context, agent *client.Client, files []api.AdoptedFile) (failures map[string]string, err error) {
	failures, err = agent.RecordAdoptedFiles(ctx, files)
	if !api.HasKind(err, api.Usage) {
		return failures, err
	}
	files = slices.Clone(files)
	for i := range files {
		files[i].TextDigest = ""
		files[i].IsPartlyMerged = false
	}
	return agent.RecordAdoptedFiles(ctx, files)
}
