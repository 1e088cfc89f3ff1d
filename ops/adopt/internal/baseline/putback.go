package baseline

// "postraft adopt --watch" publishes a file: Postfix keeps reading it, and the agent imports its changes into a raft table. But an earlier
// run may have replaced that file by the raft table, because it had no such option, or because version 1.6 replaced watched files too.
// This file puts the replaced table, called the original, back into the baseline, which is the copy of main.cf and master.cf from which
// the plan starts:
//
//	observed   transport_maps = proxy:raft:lists
//	record     the raft table "lists" has replaced hash:/var/lib/mailman3/data/lists
//	baseline   transport_maps = hash:/var/lib/mailman3/data/lists
//
// The record then lists the file as published, so the remaining steps treat it like one that was never replaced.

import (
	"maps"
	"slices"

	"postraft/dict"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/internal/postfix/stamp"
)

// putBackWatched puts back the originals that Wishes.Watch names, and lists their raft tables in Baseline.PutBack.
func (b *Baseline) putBackWatched() {
	originals := b.watchedOriginals()
	b.PutBack = slices.Sorted(maps.Keys(originals))
	for _, raftTable := range b.PutBack {
		b.rename(b.renamesToOriginal(raftTable))
		b.recordPutBack(raftTable, originals[raftTable])
	}
}

// watchedOriginals returns the type:path of each replaced file that Wishes.Watch names, by the raft table that has replaced it.
func (b *Baseline) watchedOriginals() map[string]string {
	originals := map[string]string{}
	for _, t := range b.Scan() {
		raftTable, original := b.ResolveServedName(t.Name.String())
		isNamed := slices.ContainsFunc(b.wishes.Watch, func(word string) bool {
			return word == raftTable || dict.TrimProxy(word) == original.String()
		})
		isFile := original.Map != "" && !load.IsServerTable(original)
		if isNamed && isFile {
			originals[raftTable] = original.String()
		}
	}
	return originals
}

// recordPutBack notes in the record that Postfix reads the original again, and no longer the raft table.
func (b *Baseline) recordPutBack(raftTable, original string) {
	b.Record.Published[raftTable] = original
	delete(b.Record.Aliases, original) // With an alias, the agent would still answer for the original from the raft table.
	for _, replacement := range b.Record.ActiveReplacements() {
		if replacement.RaftTable == raftTable {
			b.Record.MarkUndone(replacement.Parameter, raftTable)
		}
	}
}

// renamesToOriginal returns the edits that replace a raft table by its original.
//
// Postfix may also read the raft table from a mirror, which is a local file that the agent keeps equal to it. That is replaced too. Its
// stamp, an empty database that only makes Postfix notice changes of the mirror, is removed.
func (b *Baseline) renamesToOriginal(raftTable string) Renames {
	edits := Renames{}
	mirror := b.RecordedMirror(raftTable)
	hasMirror := mirror != ""
	for _, parameter := range lookupParameters(b.Settings) {
		original := b.OriginalSpelling(parameter.String(), raftTable)
		for _, word := range b.Settings.TableWords(parameter) {
			table := b.expandIfPossible(word.Text)
			switch {
			case table == dict.RaftType+":"+raftTable:
				edits.Add(parameter, word, original)
			case hasMirror && table == mirror:
				edits.Add(parameter, word, original)
			case hasMirror && stamp.IsFor(table, mirror):
				edits.RemoveStamp(parameter, word)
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
