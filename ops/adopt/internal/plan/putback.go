package plan

// Postfix keeps reading a file that --watch names. But an earlier run may have replaced that file, because it had no such option, or because
// version 1.6 also replaced the files that it watched. This file puts the original back into the baseline, which is the copy of main.cf
// and master.cf from which the plan starts:
//
//	observed   transport_maps = proxy:raft:lists
//	record     the raft table "lists" has replaced hash:/var/lib/mailman3/data/lists
//	baseline   transport_maps = hash:/var/lib/mailman3/data/lists
//
// The plan's record then lists the file as published, so the remaining steps treat it like one that was never replaced.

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
	for name := range p.scanTables(p.Baseline) {
		raftTable, original := p.replacedOriginal(name)
		isNamed := slices.ContainsFunc(p.Options.Watch, func(word string) bool {
			return word == raftTable || dict.TrimProxy(word) == original.String()
		})
		isFile := original.Map != "" && !load.IsServerTable(original)
		if isNamed && isFile && !slices.Contains(p.PutBack, raftTable) {
			p.PutBack = append(p.PutBack, raftTable)
			p.Record.Published[raftTable] = original.String()
		}
	}
	for _, raftTable := range p.PutBack {
		for parameter, value := range p.renamesToOriginal(raftTable).editedValues() {
			p.Baseline.Set(parameter, value)
		}
		for _, replacement := range p.Record.ActiveReplacements() {
			if replacement.RaftTable == raftTable {
				p.Record.MarkUndone(replacement.Parameter, raftTable)
			}
		}
		delete(p.Record.Aliases, p.Record.Published[raftTable])
	}
}

// replacedOriginal takes the type:name of a raft table, of its mirror, or of a table with an alias in the agent. It returns that raft table,
// and the table that it has replaced. The latter is zero if it is not known, or for any other kind of table.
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

// renamesToOriginal returns the edits that replace a raft table and its mirror by their original, and remove the stamp of that mirror.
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

// addPutBack removes the mirrors and aliases through which Postfix has used the raft tables of the published files.
func (b *builder) addPutBack() {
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
