package importer

import (
	"context"
	"fmt"
	"os"

	"postraft/dict"
	"postraft/fsm/packed"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/internal/relay/adopted"
	"postraft/proxy"
)

// Postfix no longer reads its original files after a migration, but people and tools keep editing them. A repeated migration carries
// such edits over. There are two kinds: new entries in a table file (fileedits.go), and a new password or query in the file of an SQL
// or LDAP table (sourcefiles.go).

// OriginalEdits has the edits of original files that the cluster lacks.
type OriginalEdits struct {
	Descriptions []string // what Commit will do, for the operator
	Warnings     []string // the edits that it cannot carry over

	postfix proxy.Postfix
	agent   *client.Client
	copies  []copyUpdate
	files   []fileEdit
}

// FindOriginalEdits returns the edits for the tables that a relay uses according to the wanted record. It changes nothing.
func FindOriginalEdits(ctx context.Context, p *plan.Plan, wanted *adopted.Record, agent *client.Client) (*OriginalEdits, error) {
	edits := &OriginalEdits{
		postfix: proxy.Commands(p.Baseline.Dir()),
		agent:   agent.WithTimeout(load.TransferTimeout),
	}
	if p.Options.Keep {
		return edits, nil // A new query can delete entries too.
	}
	edits.findCopyUpdates(p)
	if p.Observed.Agent.Err != nil {
		return edits, nil
	}
	AskForCheck(ctx, agent)
	if err := edits.findFileEdits(ctx, p, wanted); err != nil {
		return nil, err
	}
	return edits, nil
}

// Commit carries the edits over, and calls report before each. One that fails does not hold up the others.
func (o *OriginalEdits) Commit(ctx context.Context, report func(step string)) error {
	copyErr := o.updateCopies(ctx, report)
	fileErr := o.commitFileEdits(ctx, report)
	if copyErr != nil {
		return copyErr
	}
	return fileErr
}

// AskForCheck makes the agent compare the relay with its migration now. If that fails, the agent does it by itself within seconds.
func AskForCheck(ctx context.Context, agent *client.Client) {
	agent.RecordAdoptedFiles(ctx, []api.AdoptedFile{})
}

// RecordFiles tells the agent which files the verified tables came from, so that it can warn when one of them changes. A generator
// such as a list manager keeps writing its file, which Postfix then no longer reads.
//
// The migration does not depend on the warning, so a failure only adds a note to the tables.
func RecordFiles(ctx context.Context, p *plan.Plan, agent *client.Client) {
	var files []api.AdoptedFile
	byName := map[string]*plan.Table{}
	for _, t := range p.Verified() {
		if t.Source != nil && t.Source.Kind != load.SourceServer {
			files = append(files, adoptedFile(t))
			byName[t.RaftTable] = t
		}
	}
	if len(files) == 0 {
		return
	}

	failures, err := agent.RecordAdoptedFiles(ctx, files)
	for name, t := range byName {
		why := failures[name]
		if api.HasKind(err, api.Usage) {
			why = "it runs an earlier version"
		} else if err != nil {
			why = api.Classify(err).Text
		}
		if why != "" {
			t.Notes = append(t.Notes, fmt.Sprintf("the agent will not warn if the file changes later: %s", why))
		}
	}
}

// adoptedFile describes the text of a table, or its database if there is no text.
func adoptedFile(t *plan.Table) api.AdoptedFile {
	file := api.AdoptedFile{
		Table:  t.RaftTable,
		Path:   t.Name.Map,
		Type:   t.Source.Type,
		NoUTF8: t.Source.NoUTF8,
		Digest: packed.DigestOf(t.Source.All).String(),
	}
	if t.Source.Aliases {
		file.Type = dict.TypeAliases
	}
	if _, err := os.Stat(t.Name.Map); err != nil {
		file.Path = t.Source.File
		file.Database = t.Name.String()
	}
	return file
}
