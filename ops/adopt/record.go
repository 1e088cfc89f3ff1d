package adopt

import (
	"context"
	"fmt"
	"os"

	"postraft/dict"
	"postraft/fsm/packed"
	"postraft/ops/api"
	"postraft/ops/client"
)

// RecordFiles tells the agent which files the verified tables came from, so that it can warn when one of them changes. A generator
// such as a list manager keeps writing its file, which Postfix then no longer reads.
//
// The migration does not depend on the warning, so a failure only adds a note to the tables.
func (p *Plan) RecordFiles(ctx context.Context, agent *client.Client) {
	var files []api.AdoptedFile
	tables := map[string]*Table{}
	for _, t := range p.Verified() {
		if t.Source != nil && t.Source.Kind != SourceServer {
			files = append(files, adoptedFile(t))
			tables[t.Raft] = t
		}
	}
	if len(files) == 0 {
		return
	}

	failures, err := agent.RecordAdoptedFiles(ctx, files)
	for name, t := range tables {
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
func adoptedFile(t *Table) api.AdoptedFile {
	file := api.AdoptedFile{
		Table:  t.Raft,
		Path:   t.Name.Map,
		Type:   t.Source.Type,
		NoUTF8: t.Source.noUTF8,
		Digest: packed.DigestOf(t.Source.all).String(),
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
