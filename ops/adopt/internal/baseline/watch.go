package baseline

// With "postraft adopt --watch", Postfix reads a file itself, and the agent imports each change of that file into a raft table for the other
// relays. But an earlier run may have replaced the file by the raft table in main.cf: either it had no --watch, or it was of version 1.6.
//
// This file reverses that replacement in the baseline, which is the copy of main.cf and master.cf from which a plan starts:
//
//	main.cf    transport_maps = proxy:raft:lists
//	record     the raft table "lists" has replaced hash:/var/lib/mailman3/data/lists, which is called its original
//	baseline   transport_maps = hash:/var/lib/mailman3/data/lists
//
// The record is the list of all changes of earlier runs. It then has the original among its watched files, so the plan treats the original
// like a file that was never replaced.

import (
	"maps"
	"slices"

	"postraft/dict"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/internal/postfix/stamp"
)

// restoreWatchedOriginals restores the originals that Options.Watch names, and lists their raft tables in Baseline.RestoredForWatch.
func (b *Baseline) restoreWatchedOriginals() {
	originals := b.watchedOriginals()
	b.RestoredForWatch = slices.Sorted(maps.Keys(originals))
	for _, raftTable := range b.RestoredForWatch {
		b.rename(b.renamesToOriginal(raftTable))
		b.recordWatchedOriginal(raftTable, originals[raftTable])
	}
}

// watchedOriginals returns the type:path of each replaced file that Options.Watch names, by the raft table that has replaced it.
func (b *Baseline) watchedOriginals() map[string]string {
	originals := map[string]string{}
	for _, t := range b.Scan() {
		raftTable, original := b.FindRaftTableAndOriginal(t.Name.String())
		isNamed := slices.ContainsFunc(b.options.Watch, func(word string) bool {
			return word == raftTable || dict.TrimProxy(word) == original.String()
		})
		isFile := original.Map != "" && !load.IsServerTable(original)
		if isNamed && isFile {
			originals[raftTable] = original.String()
		}
	}
	return originals
}

// recordWatchedOriginal notes in the record that Postfix reads the original again, and no longer the raft table.
func (b *Baseline) recordWatchedOriginal(raftTable, original string) {
	b.Record.WatchedFiles[raftTable] = original
	delete(b.Record.Aliases, original) // With an alias, the agent would still answer for the original from the raft table.
	for _, replacement := range b.Record.ActiveReplacements() {
		if replacement.RaftTable == raftTable {
			b.Record.MarkUndone(replacement.Parameter, raftTable)
		}
	}
}

// renamesToOriginal returns the edits that replace a raft table by its original.
//
// Postfix may also read the raft table from a mirror, which is a local file that the agent keeps equal to the raft table. The original
// replaces the mirror too. The mirror may have a reload stamp, which is an empty database whose only purpose is to make Postfix read the
// mirror again after a change. That stamp is removed.
func (b *Baseline) renamesToOriginal(raftTable string) Renames {
	edits := Renames{}
	mirror := b.RecordedMirror(raftTable)
	hasMirror := mirror != ""
	for _, parameter := range lookupParameters(b.Settings) {
		original := b.OriginalAsWritten(parameter.String(), raftTable)
		for _, word := range b.Settings.TableWords(parameter) {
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

// lookupParameters returns the parameters that can name a table in which Postfix looks up keys.
func lookupParameters(settings *observe.Settings) []*observe.Parameter {
	var parameters []*observe.Parameter
	for _, parameter := range settings.Parameters {
		isOnlyList := observe.OnlyListsTables(parameter.Name) // as proxy_read_maps is
		isPartOfName := settings.NameParts[parameter.Name]    // as "indexed" is in ${indexed}transport
		if !isOnlyList && !isPartOfName {
			parameters = append(parameters, parameter)
		}
	}
	return parameters
}
