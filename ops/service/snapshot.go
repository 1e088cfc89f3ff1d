package service

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/postfix/catalog"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

// RestoreSnapshot atomically restores the named tables from a snapshot file. Without names it restores all, and drops the tables that
// the snapshot does not have. Result.Tables lists the restored tables, and Result.Restored has the counts.
//
// Restoring all tables is the last resort after a disaster, so it goes ahead even if sources will
// overwrite some of them. Result.Warnings then names those.
func (s *Session) RestoreSnapshot(ctx context.Context, snapshot io.Reader, names []string, opts WriteOptions) (Result, error) {
	isForced := opts.OverrideSource && len(names) > 0
	opts.OverrideSource = opts.OverrideSource || len(names) == 0
	for table := range s.node.FSM().State().Each() {
		isRestored := len(names) == 0 || slices.Contains(names, table)
		if isRestored && !opts.DryRun {
			s.node.EvictVersionsOnShortage(table)
		}
	}
	op := &tables.LoadSnapshot{Snapshot: snapshot, Tables: names, Memory: s.Memory()}
	result, err := s.submitWith(ctx, op, opts, &tokenReporter{})
	if err != nil {
		return Result{}, err
	}

	if !opts.DryRun {
		s.service.markRestoredPasswords(ctx, op)
	}
	result.Tables = op.Restored()
	s.service.markSynchronized(result.Restored)
	// The usual warnings speak of the next sync or the next change of the file, but these do not wait after a restore.
	result.Warnings = slices.DeleteFunc(result.Warnings, func(warning api.Warning) bool { return warning.Kind == api.WarnWatchedFile })
	result.Warnings = append(result.Warnings, s.service.reimportWarnings(result.Tables)...)
	if !isForced || opts.DryRun {
		result.Warnings = append(result.Warnings, s.service.resyncWarnings(result.Tables)...)
	}
	remember := s.service.config.Sources.Remember
	if opts.DryRun {
		remember = s.service.config.Sources.WouldRemember
	}
	result.Warnings = append(result.Warnings, lostSourceWarnings(op.Sources(), remember)...)
	return result, nil
}

// reimportWarnings warns if watched files will replace the entries that a snapshot has given some tables.
func (s *Service) reimportWarnings(restored []string) []api.Warning {
	watched := slices.DeleteFunc(slices.Clone(restored), func(table string) bool { return s.watchedFilesOf(table) == "" })
	if len(watched) == 0 {
		return nil
	}
	subject := countTables(watched) + " are imported from watched files, which replace"
	if len(watched) == 1 {
		subject = fmt.Sprintf("table %s is imported from the file %s, which replaces", watched[0], s.watchedFilesOf(watched[0]))
	}
	return []api.Warning{{Kind: api.WarnWatchedFile, Table: watched[0], Text: subject + " the restored entries at once"}}
}

// resyncWarnings warns if sources will replace the entries that a snapshot has given some tables.
func (s *Service) resyncWarnings(restored []string) []api.Warning {
	var synchronized []string
	var subject string
	for _, table := range restored {
		if source, hasSource := s.config.Sources.SourceOf(table); hasSource {
			synchronized = append(synchronized, table)
			subject = fmt.Sprintf("table %s is synchronized from %s, which replaces", table, source.Source)
		}
	}
	if len(synchronized) == 0 {
		return nil
	}
	if len(synchronized) > 1 {
		subject = countTables(synchronized) + " are synchronized from sources, which replace"
	}
	return []api.Warning{{Kind: api.WarnSourceOwned, Table: synchronized[0], Text: subject + " the restored entries at once"}}
}

// lostSourceWarnings keeps restored tables from freezing unnoticed in a cluster that lacks their sources. It returns one warning for all
// tables that remember accepts; see Sources.Remember.
func lostSourceWarnings(sources map[string]string, remember func(table, source string) bool) []api.Warning {
	var lost []string
	for _, table := range slices.Sorted(maps.Keys(sources)) {
		if remember(table, sources[table]) {
			lost = append(lost, table)
		}
	}
	if len(lost) == 0 {
		return nil
	}
	facts := countTables(lost) + " had sources, and are stale until a node defines those again"
	example := "TABLE"
	if len(lost) == 1 {
		facts = fmt.Sprintf("table %s was synchronized from %s, and is stale until a node defines that again", lost[0], sources[lost[0]])
		example = lost[0]
	}
	steps := "run on each relay: postraft adopt --apply --keep"
	if slices.ContainsFunc(lost, func(table string) bool { return strings.HasPrefix(sources[table], api.WatchedFilePrefix) }) {
		steps += "; where a program writes a table, run instead: postraft adopt --apply --keep --watch TABLE"
	}
	return []api.Warning{{
		Kind:  api.WarnSourceOwned,
		Table: lost[0],
		Text:  facts,
		Advice: "to finish a rebuild, " + steps + "; then add what is still missing in: postraft source list; " +
			"only if a source is gone permanently, run: postraft source forget " + example,
	}}
}

// countTables returns a phrase such as "5 tables (a, b, c and others)".
func countTables(names []string) string {
	const maxNamed = 3
	list := strings.Join(names[:min(len(names), maxNamed)], ", ")
	if len(names) > maxNamed {
		list += " and others"
	}
	return fmt.Sprintf("%d tables (%s)", len(names), list)
}

// SaveSnapshot writes a snapshot of all tables to w, with the names of their sources and of the parameters that use them. An export
// or a restore of the file needs those parameters to recognize a table of passwords, so they include the ones whose use has ended.
func (s *Service) SaveSnapshot(ctx context.Context, w io.Writer) error {
	state, err := s.node.State()
	if err != nil {
		return fmt.Errorf("save snapshot: %w", err)
	}
	facts := fsm.SiteFacts{Sources: s.config.Sources.Registered(), UsedBy: map[string][]string{}}
	usage := s.config.Relays.Usage(ctx)
	for table := range state.Each() {
		if users := catalog.Users(catalog.WithPastPasswordUses(usage, table)); len(users) > 0 {
			facts.UsedBy[table] = users
		}
	}
	return fsm.WriteSnapshotFile(w, state, s.node.SnapshotHeader(), facts)
}

// SaveSnapshot writes a snapshot of all tables to w.
func (s *Session) SaveSnapshot(ctx context.Context, w io.Writer) error {
	if err := s.Require(auth.OperatorOnly, ""); err != nil {
		return err
	}
	return s.service.SaveSnapshot(ctx, w)
}
