package tables

// This file decides which tables the undo of a snapshot restore leaves out.
//
// An undo is refused if one of its entries was modified again. But a restore covers all tables, and programs rewrite some of those within
// seconds. For example, verify(8) stores an address again that the restore has removed from its cache. That must not keep the operator from
// getting the aliases back, so the undo skips:
//
//   - the caches of Postfix;
//   - the entries of a table that its source or watched file has imported again, because those are newer than what the undo would write;
//   - the tokens, because an undo of other tables must not change who has access.

import (
	"cmp"
	"slices"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/tables/changeset"
)

// automaticImports are the ways in which a table's source, such as an SQL server, and its watched file change it.
var automaticImports = []fsm.Way{fsm.WayServer, fsm.WayWatchFile}

// selectRestoredParts returns those parts of a restore that its undo reverts, and the names of the tables whose entries it skips.
func (p *Plan) selectRestoredParts(parts []tablePart, renamed []KeptTable) (reverted []tablePart, skipped []string) {
	changesOtherTables := slices.ContainsFunc(parts, func(part tablePart) bool { return !p.holdsTokensOrCache(part) })
	if !changesOtherTables && len(renamed) == 0 {
		// The restore has changed only tokens or caches, so the operator must mean those. Skipping them would leave nothing to undo.
		return parts, nil
	}

	for _, part := range parts {
		switch {
		case p.holdsTokensOrCache(part):
			skipped = append(skipped, part.name)
		case part.isDropReverted():
			// The table needs no undo.
		case p.wasImportedSince(part):
			skipped = append(skipped, part.name)
			if annotations, ok := part.onlyAnnotations(); ok {
				reverted = append(reverted, annotations)
			}
		default:
			reverted = append(reverted, part)
		}
	}
	return reverted, skipped
}

func (p *Plan) holdsTokensOrCache(part tablePart) bool {
	return dict.IsReserved(part.name) || p.restoresPostfixCache(part.name, part.before, part.current)
}

// restoresPostfixCache reports whether a table of a restore is a cache of Postfix. A restore may change the settings that decide this, yet
// its report and its undo must agree. So both judge by the version before the restore, and by any later one only if there was none.
func (p *Plan) restoresPostfixCache(name string, before, later *fsm.Table) bool {
	return p.isPostfixCache(name, cmp.Or(before, later))
}

// isDropReverted reports whether a table that the restore has dropped exists again with its previous content. That happens if the operator
// has already brought it back with "postraft table restore".
func (part tablePart) isDropReverted() bool {
	return part.kind == droppedTable && hasSameContent(part.before, part.current)
}

// hasSameContent reports whether two versions of a table both exist, and have the same type and the same items.
func hasSameContent(a, b *fsm.Table) bool {
	return a != nil && b != nil && a.Type == b.Type && !changeset.HasAny(fsm.DiffItems(a, b))
}

// wasImportedSince reports whether a source or a watched file has changed a table since the restore.
func (p *Plan) wasImportedSince(part tablePart) bool {
	// An import that is missing from the history only means that the table is not skipped.
	return slices.ContainsFunc(p.changesSince(part), func(record fsm.Record) bool { return slices.Contains(automaticImports, record.Way) })
}

// changesSince returns the records of a table after the restore, oldest first. If the history has a gap, they start after that gap.
func (p *Plan) changesSince(part tablePart) []fsm.Record {
	records, _ := p.node.FSM().History().Since(p.state, part.name, part.index())
	return records
}

// onlyAnnotations reduces a part to its notes and temporary values. Those are the operator's, so an import does not bring them back. ok is
// false if none of them has changed, if the history lacks the result of the restore, or if the table now has another kind of keys.
func (part tablePart) onlyAnnotations() (reduced tablePart, ok bool) {
	if part.kind == evictedResult || !hasSameKindOfKeys(part.before, part.current) {
		return tablePart{}, false
	}
	if !hasSameKindOfKeys(part.after, part.current) {
		// The restore has dropped or converted the table, so it has left none of the annotations.
		part.after = emptyLike(part.current)
	}

	// An undo writes the difference between after and before. Both get the values of the latest import, so that only their notes and
	// temporary values still differ.
	part.kind = replacedEntries
	part.before = withImportOf(part.before, part.current)
	part.after = withImportOf(part.after, part.current)
	part.isReimported = true
	return part, !part.isEmpty()
}

// hasSameKindOfKeys reports whether two versions of a table both exist, have the same type, and fold their keys alike.
func hasSameKindOfKeys(a, b *fsm.Table) bool {
	return a != nil && b != nil && kindOfReplacement(a, b) != convertedTable
}

// withImportOf returns what the latest import into current would have made of an earlier version of that table.
func withImportOf(earlier, current *fsm.Table) *fsm.Table {
	if current.Type != dict.TypeCIDR {
		return earlier.Reimported(current.Permanent())
	}
	return withRuleNotes(earlier.Reimported(current.Table), earlier)
}

// unrevertedSettings returns the tables whose settings after the undo will still differ from those before the restore. The plan must
// be complete.
func (p *Plan) unrevertedSettings(parts []tablePart) []SettingsDifference {
	replaced := map[string]*fsm.Table{}
	for _, table := range p.Tables {
		if table.payload.Action == fsm.ActionRestore {
			replaced[table.Name] = table.After()
		}
	}
	var differences []SettingsDifference
	for _, part := range parts {
		result, isReplaced := replaced[part.name]
		if !isReplaced {
			result = part.current
		}
		if part.before != nil && result != nil && result.Settings != part.before.Settings {
			difference := SettingsDifference{Table: part.name}
			difference.Present.Settings = result.Settings
			difference.Previous.Settings = part.before.Settings
			differences = append(differences, difference)
		}
	}
	return differences
}
