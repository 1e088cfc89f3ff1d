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
//
// The same applies where Postfix gets the raft table under another name: from a mirror, which is a local file that the agent keeps equal
// to it, or through an alias, by which the agent answers lookups in proxy:hash:/etc/postfix/lists from the raft table "lists".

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
		b.recordPutBack(raftTable, originals[raftTable]) // This comes last, because the renames are derived from the record.
	}
}

// watchedOriginals returns the type:path of each replaced file that Wishes.Watch names, by the raft table that has replaced it.
func (b *Baseline) watchedOriginals() map[string]string {
	originals := map[string]string{}
	for _, t := range b.Scan() {
		raftTable, original := b.ReplacedOriginal(t.Name.String())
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
	delete(b.Record.Aliases, original)
	for _, replacement := range b.Record.ActiveReplacements() {
		if replacement.RaftTable == raftTable {
			b.Record.MarkUndone(replacement.Parameter, raftTable)
		}
	}
}

// renamesToOriginal returns the edits that replace a raft table and its mirror by their original, and remove the mirror's stamp,
// which is the empty database that makes Postfix notice changes of the mirror.
func (b *Baseline) renamesToOriginal(raftTable string) Renames {
	edits := Renames{}
	mirror := b.RecordedMirror(raftTable)
	for _, parameter := range b.Settings.Parameters {
		if observe.OnlyListsTables(parameter.Name) || b.Settings.NameParts[parameter.Name] {
			continue
		}
		for _, word := range b.Settings.TableWords(parameter) {
			table, _ := b.Settings.Expand(word.Text)
			if table == dict.RaftType+":"+raftTable || table == mirror {
				edits.Add(parameter, word, b.OriginalFor(parameter.String(), raftTable))
			} else if mirror != "" && stamp.IsFor(table, mirror) {
				edits.RemoveStamp(parameter, word)
			}
		}
	}
	return edits
}
