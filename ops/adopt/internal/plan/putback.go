package plan

// "postraft adopt --watch" publishes a file: Postfix keeps reading it, and the agent imports its changes into a raft table. But an earlier
// run may have replaced that file by the raft table, because it had no such option, or because version 1.6 replaced watched files too.
// This file puts the replaced table, called the original, back into the baseline, which is the copy of main.cf and master.cf from which
// the plan starts:
//
//	observed   transport_maps = proxy:raft:lists
//	record     the raft table "lists" has replaced hash:/var/lib/mailman3/data/lists
//	baseline   transport_maps = hash:/var/lib/mailman3/data/lists
//
// The plan's record then lists the file as published, so the remaining steps treat it like one that was never replaced.
//
// The same applies where Postfix gets the raft table under another name: from a mirror, which is a local file that the agent keeps equal
// to it, or through an alias, by which the agent answers lookups in proxy:hash:/etc/postfix/lists from the raft table "lists".

import (
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/api"
	"postraft/ops/internal/postfix/stamp"
)

// putBackWatched puts back the originals that Options.Watch names, and lists their raft tables in Plan.PutBack.
func (p *Plan) putBackWatched() {
	originals := p.watchedOriginals()
	p.PutBack = slices.Sorted(maps.Keys(originals))
	for _, raftTable := range p.PutBack {
		for parameter, value := range p.renamesToOriginal(raftTable).editedValues() {
			p.Baseline.Set(parameter, value)
		}
		p.recordPutBack(raftTable, originals[raftTable]) // This comes last, because the renames are derived from the record.
	}
}

// watchedOriginals returns the type:path of each replaced file that Options.Watch names, by the raft table that has replaced it.
func (p *Plan) watchedOriginals() map[string]string {
	originals := map[string]string{}
	for _, t := range p.Scan() {
		raftTable, original := p.replacedOriginal(t.Name.String())
		isNamed := slices.ContainsFunc(p.Options.Watch, func(word string) bool {
			return word == raftTable || dict.TrimProxy(word) == original.String()
		})
		isFile := original.Map != "" && !load.IsServerTable(original)
		if isNamed && isFile {
			originals[raftTable] = original.String()
		}
	}
	return originals
}

// recordPutBack notes in the plan's record that Postfix reads the original again, and no longer the raft table.
func (p *Plan) recordPutBack(raftTable, original string) {
	p.Record.Published[raftTable] = original
	delete(p.Record.Aliases, original)
	for _, replacement := range p.Record.ActiveReplacements() {
		if replacement.RaftTable == raftTable {
			p.Record.MarkUndone(replacement.Parameter, raftTable)
		}
	}
}

// replacedOriginal takes a type:name under which Postfix gets a raft table: its own, that of its mirror, or an alias. It returns that raft
// table and its original. The original is zero if it is not known, or if the name stands for no raft table.
func (p *Plan) replacedOriginal(table string) (raftTable string, original dict.Name) {
	if aliased := p.Record.Aliases[table]; aliased != "" {
		original, _ = dict.ParseName(table)
		return aliased, original
	}
	raftTable, isRaft := strings.CutPrefix(table, dict.RaftType+":")
	if !isRaft {
		raftTable = p.Record.Mirrors[table]
	}
	const anyParameter = ""
	expanded, _ := p.Baseline.Expand(p.originalFor(anyParameter, raftTable))
	original, err := dict.ParseName(dict.TrimProxy(expanded))
	if err != nil {
		return raftTable, dict.Name{}
	}
	return raftTable, original
}

// renamesToOriginal returns the edits that replace a raft table and its mirror by their original, and remove the mirror's stamp,
// which is the empty database that makes Postfix notice changes of the mirror.
func (p *Plan) renamesToOriginal(raftTable string) renames {
	edits := renames{}
	mirror := p.recordedMirror(raftTable)
	for _, parameter := range p.Baseline.Parameters {
		if observe.OnlyListsTables(parameter.Name) || p.Baseline.NameParts[parameter.Name] {
			continue
		}
		for _, word := range p.Baseline.TableWords(parameter) {
			table, _ := p.Baseline.Expand(word.Text)
			if table == dict.RaftType+":"+raftTable || table == mirror {
				edits.add(parameter, word, p.originalFor(parameter.String(), raftTable))
			} else if mirror != "" && stamp.IsFor(table, mirror) {
				edits.removeStamp(parameter, word)
			}
		}
	}
	return edits
}

// mirrorsOfPublished returns the recorded mirrors that nothing reads any more, because their originals were put back.
func (p *Plan) mirrorsOfPublished() []api.MirrorState {
	var mirrors []api.MirrorState
	for _, target := range slices.Sorted(maps.Keys(p.Record.Mirrors)) {
		raftTable := p.Record.Mirrors[target]
		isInUse := slices.ContainsFunc(p.Tables, func(t *Table) bool { return t.MigratedTo == raftTable })
		if p.Record.Published[raftTable] != "" && !isInUse {
			mirrors = append(mirrors, api.MirrorState{Table: raftTable, Target: target})
		}
	}
	return mirrors
}

// retirePutBackSettings marks the agent's settings for mirrors and aliases as obsolete where Postfix reads the original again.
func (b *builder) retirePutBackSettings() {
	for _, m := range b.plan.mirrorsOfPublished() {
		b.wanted.ObsoleteSettings = append(b.wanted.ObsoleteSettings, mirrorSpellings(m.Table, m.Target)...)
	}
	for _, raftTable := range b.plan.PutBack {
		name := b.plan.Record.Published[raftTable]
		if b.plan.Observed.Record.Aliases[name] == raftTable {
			b.wanted.ObsoleteSettings = append(b.wanted.ObsoleteSettings, AliasSetting(api.Alias{Name: name, Table: raftTable}))
		}
	}
}
