package baseline

// With "postraft adopt --watch", Postfix reads a table file directly, and the agent imports each change of the file into a raft table for the
// other relays. The file is then called a watched file.
//
// An earlier run may already have replaced the file by its raft table, as a run without --watch does. This file puts the original table
// back. For "--watch lists", the result is:
//
//	main.cf on disk   transport_maps = proxy:raft:lists
//	baseline          transport_maps = hash:/var/lib/mailman3/data/lists
//
// The record knows the original of each raft table. The steps are:
//
//  1. Find the replaced files that --watch specifies.
//  2. Write each original into the baseline in place of its raft table.
//  3. Mark the original as a watched file in the record, so that the plan treats the file as if it had never been replaced.

import (
	"maps"
	"slices"

	"postraft/dict"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/postfix/stamp"
)

// restoreWatchedOriginals takes the steps above, and lists the affected raft tables in Baseline.NewlyWatchedTables.
func (b *Baseline) restoreWatchedOriginals() {
	originals := b.watchedOriginals()
	b.NewlyWatchedTables = slices.Sorted(maps.Keys(originals))
	for _, raftTable := range b.NewlyWatchedTables {
		b.rename(b.renamesToOriginal(raftTable))
		b.recordWatchedOriginal(raftTable, originals[raftTable])
	}
}

// watchedOriginals maps each raft table to the type:path of its original, if Options.Watch specifies either of the two. An original on an SQL
// or LDAP server cannot be watched, and is omitted.
func (b *Baseline) watchedOriginals() map[string]string {
	originals := map[string]string{}
	for _, t := range b.Scan() {
		raftTable, original := b.FindRaftTableAndOriginal(t.Name.String())
		isRequested := slices.ContainsFunc(b.options.Watch, func(word string) bool {
			return word == raftTable || dict.TrimProxy(word) == original.String()
		})
		isFile := original.Map != "" && !load.IsServerTable(original)
		if isRequested && isFile {
			originals[raftTable] = original.String()
		}
	}
	return originals
}

// recordWatchedOriginal notes in the record that Postfix reads the original again, and no longer the raft table.
func (b *Baseline) recordWatchedOriginal(raftTable, original string) {
	b.Record.WatchedFiles[raftTable] = original

	// The agent's setting "alias" redirects the lookups in an original to its raft table, which a watched file must not have.
	delete(b.Record.Aliases, original)

	for _, replacement := range b.Record.ActiveReplacements() {
		if replacement.RaftTable == raftTable {
			b.Record.MarkUndone(replacement.Parameter, raftTable)
		}
	}
}

// renamesToOriginal returns the edits that restore the original of a raft table. They affect three kinds of tables:
//
//	raft:nets                                   the raft table is replaced by the original
//	cidr:/var/lib/postraft-mirrors/nets         its mirror, a local file with the same entries, is replaced too
//	hash:/var/lib/postraft-mirrors/nets.stamp   its reload stamp, an empty database that makes Postfix reread the mirror, is removed
func (b *Baseline) renamesToOriginal(raftTable string) Renames {
	edits := Renames{}
	mirror := b.RecordedMirror(raftTable)
	hasMirror := mirror != ""
	for _, parameter := range b.Settings.LookupParameters() {
		original := b.OriginalAsWritten(parameter.String(), raftTable)
		for _, word := range b.Settings.TableWords(parameter) { // Each word is the text of one table in the value.
			table := b.expandIfPossible(word.Text)
			isReloadStamp := hasMirror && stamp.IsFor(table, mirror)
			switch {
			case table == dict.RaftType+":"+raftTable:
				edits.Add(parameter, word, original)
			case hasMirror && table == mirror:
				edits.Add(parameter, word, original)
			case isReloadStamp:
				edits.RemoveReloadStamp(parameter, word)
			}
		}
	}
	return edits
}
