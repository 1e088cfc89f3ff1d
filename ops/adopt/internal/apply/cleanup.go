package apply

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"postraft/dict"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/internal/rollout"
	"postraft/ops/api"
	"postraft/ops/host/fsutil"
	"postraft/ops/mirror"
	"postraft/ops/postfix/cfedit"
	"postraft/ops/postfix/stamp"
)

// This file deletes what nothing uses any more once Postfix is switched, above all after a revert: mirrors, .cf copies, and the
// cluster's memory that a raft table has a source.
//
// Postfix already works without them, so a failure here is only a note for the operator.

// deleteMirrors deletes the files of the mirrors that the agent no longer writes. It returns notes about failures.
func (r *Relay) deleteMirrors(ctx context.Context, mirrors []api.MirrorState) (notes []string) {
	for _, m := range mirrors {
		target, _ := dict.ParseName(m.Target)                  // The agent has accepted it.
		databaseType, _ := r.postfix.DatabaseType(ctx, target) // After an error, only the text is deleted.
		paths := []string{target.Map, target.Map + dict.DatabaseSuffix(databaseType), mirror.ModelPath(target.Map)}
		for _, suffix := range stamp.FileSuffixes() {
			paths = append(paths, stamp.Path(target.Map)+suffix)
		}
		notes = append(notes, deleteMirrorFiles(paths)...)
	}
	return notes
}

// deleteMirrorFiles deletes files such as aliases.db, which the agent no longer updates. It returns a note for each failure.
func deleteMirrorFiles(paths []string) (notes []string) {
	for _, path := range paths {
		if err := fsutil.Remove(path); err != nil {
			notes = append(notes, fmt.Sprintf("a mirror is no longer in use, but could not be deleted: %v", err))
		}
	}
	return notes
}

// forgetTimeout limits the wait for the cluster to learn that this node no longer has a source.
const forgetTimeout = 3 * time.Second

// deleteCFCopies deletes the agent's copies of the .cf files of SQL and LDAP tables, and returns notes for the operator.
func deleteCFCopies(revert *plan.Revert) (notes []string) {
	for _, file := range revert.ObsoleteCFCopies() {
		if revert.MustKeepCFCopy(file) {
			continue
		}
		// The operator may have written the query for all entries, and would need it for another migration.
		text, _ := os.ReadFile(file.Name.Map)
		for _, name := range []string{"dump_query", "dump_filter"} {
			if value, isSet := cfedit.ParseMain(text).Value(name); isSet {
				notes = append(notes, fmt.Sprintf("%s had: %s = %s", file.Name.Map, name, value))
			}
		}
		if err := fsutil.Remove(file.Name.Map); err != nil {
			notes = append(notes, fmt.Sprintf("delete the copy of the server's password yourself: %v", err))
		}
	}
	return notes
}

// retireSources runs "source forget" for the tables that no other relay uses. The cluster remembers that a table has a source, and would
// otherwise warn that nobody synchronizes it. A failure needs no note: either another node still has the source, or that warning says
// what to do.
func (r *Relay) retireSources(ctx context.Context, revert *plan.Revert) {
	hasQuorum := r.Host.Agent.Status.Leader != "" && revert.StaleWarning == ""
	if !hasQuorum {
		return
	}
	for _, t := range revert.Tables {
		hasSource := load.IsServerTable(t.Name) || hasVanishedFile(r.Host.Agent.Sources, t.RaftTable)
		if hasSource && !r.mayBeUsedElsewhere(ctx, t.RaftTable) {
			r.forgetSource(ctx, t.RaftTable, time.Now().Add(forgetTimeout))
		}
	}
	for _, table := range slices.Sorted(maps.Keys(revert.Record.WatchedFiles)) {
		if r.isKnownUnused(ctx, table) {
			r.forgetSource(ctx, table, time.Now().Add(forgetTimeout))
		}
	}
}

// hasVanishedFile reports whether a raft table had a watched file that no node watches any more, as after the revert of that relay.
func hasVanishedFile(sources []api.SourceState, table string) bool {
	return slices.ContainsFunc(sources, func(state api.SourceState) bool {
		return state.Table == table && state.Vanished && strings.HasPrefix(state.Source, api.WatchedFilePrefix)
	})
}

// isKnownUnused reports whether no Postfix instance uses a raft table, not even another one on this host.
func (r *Relay) isKnownUnused(ctx context.Context, table string) bool {
	relays, err := r.config.Agent.Relays(ctx)
	if err != nil || len(relays.Unknown) > 0 {
		return false
	}
	return !slices.ContainsFunc(relays.Groups, func(group api.RelayGroup) bool { return slices.Contains(group.Tables, table) })
}

// forgetSource runs "source forget", and reports whether the cluster has refused because some node still defines the source. This node's
// own removal of it takes a moment to become known, so a refusal is final only at the deadline. Other failures are not reported.
func (r *Relay) forgetSource(ctx context.Context, table string, deadline time.Time) (isRefused bool) {
	refusal := rollout.Retry(ctx, time.Until(deadline), func() error {
		if err := r.config.Agent.ForgetSource(ctx, table); api.HasKind(err, api.Refused) {
			return err
		}
		return nil
	})
	return refusal != nil
}

// mayBeUsedElsewhere reports whether another node uses a raft table, or whether that is unknown.
func (r *Relay) mayBeUsedElsewhere(ctx context.Context, table string) bool {
	relays, err := r.config.Agent.Relays(ctx)
	if err != nil || len(relays.Unknown) > 0 {
		return true
	}
	return r.isUsedElsewhere(relays.Groups, table)
}

// isUsedElsewhere reports whether another node is known to use a raft table.
func (r *Relay) isUsedElsewhere(groups []api.RelayGroup, table string) bool {
	isOther := func(node string) bool { return node != r.Host.Agent.Status.Name }
	return slices.ContainsFunc(groups, func(group api.RelayGroup) bool {
		return slices.Contains(group.Tables, table) && slices.ContainsFunc(group.Nodes, isOther)
	})
}
