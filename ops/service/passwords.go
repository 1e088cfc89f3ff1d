package service

// A restore can bring passwords into a table that Postfix does not use for them, as in a cluster that is rebuilt from a backup. This file
// marks such a table, so that it is hidden from tokens like the table from which the passwords have come.

import (
	"context"
	"slices"

	"postraft/ops/route/conf"
	"postraft/ops/tables"
)

// RestoreTable gives a table the content that it had at a raft index.
func (s *Session) RestoreTable(ctx context.Context, table string, index uint64, opts WriteOptions) (Result, error) {
	result, err := s.Submit(ctx, &tables.RestoreTable{Table: table, Index: index}, opts)
	if err != nil || opts.DryRun {
		return result, err
	}
	relays := s.service.config.Relays
	if mark := relays.Usage(ctx).PasswordMark(table); index < mark.DroppedAt {
		relays.MarkPasswords(ctx, table, mark.Parameters)
	}
	return result, nil
}

// markRestoredPasswords marks the restored tables that held passwords when their snapshot was saved.
func (s *Service) markRestoredPasswords(ctx context.Context, op *tables.LoadSnapshot) {
	for _, table := range op.Restored() {
		parameters := slices.DeleteFunc(op.UsersOf(table), func(user string) bool { return !conf.ReadsPasswords(user) })
		if len(parameters) > 0 {
			s.config.Relays.MarkPasswords(ctx, table, parameters)
		}
	}
}
