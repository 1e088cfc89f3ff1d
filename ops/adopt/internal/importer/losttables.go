package importer

// If a cluster is rebuilt without a backup, the raft table of a watched file is missing. The agent does not create it by itself, because it
// cannot know that no backup will be restored. This file creates the table when the operator repeats "adopt --watch".

import (
	"context"
	"fmt"

	"postraft/dict"
	"postraft/fsm/packed"
	"postraft/ops/api"
	"postraft/ops/tables"
)

// A lostTable is the raft table of a published file in a cluster that was rebuilt without it.
type lostTable struct {
	file    api.AdoptedFile
	entries *packed.Table // of the file
}

// createLostTables creates the lost tables from their files. It fails if somebody has restored one of them meanwhile.
func (o *OriginalEdits) createLostTables(ctx context.Context) error {
	for _, lost := range o.lostTables {
		tableType, _ := dict.SourceOptions{}.ForType(lost.file.Type)
		var versionOfMissingTable uint64
		options := tables.ImportOptions{Type: tableType, NoUTF8: lost.file.NoUTF8, Force: true, IfVersion: &versionOfMissingTable}
		if _, err := o.agent.Import(ctx, lost.file.Table, options, lost.entries.All()); err != nil {
			return fmt.Errorf("create the raft table %s: %w", lost.file.Table, err)
		}
	}
	return nil
}
