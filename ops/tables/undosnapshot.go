package tables

// This file decides which tables the undo of a snapshot restore leaves out.
//
// An undo is refused if one of its entries was modified again. But a restore covers all tables, and programs rewrite some of those within
// seconds. For example, verify(8) stores an address again that the restore has removed from its cache. That must not keep the operator from
// getting the aliases back, so the undo skips:
//
//   - the caches of Postfix;
//   - the entries of a table that its source or watched file has imported again, because those are newer than what the undo would write;
//   - the tokens, which no undo may change in passing.
//
// A "part" is what the restore has done to one table.

import (
	"slices"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/tables/internal/changeset"
)

// selectRestoredParts returns those parts of a restore that its undo reverts, and the names of the tables whose entries it skips.
func (p *Plan) selectRestoredParts(parts []tablePart) (reverted []tablePart, skipped []string) {
	changesOtherTables := slices.ContainsFunc(parts, func(part tablePart) bool { return !p.holdsTokensOrCache(part) })
	if !changesOtherTables {
		// The caller can only mean these tables, so the usual rules of an undo decide.
		return parts, nil
	}

	for _, part := range parts {
		switch {
		case p.holdsTokensOrCache(part):
			skipped = append(skipped, part.name)
		case part.isDropReverted():
			// The table needs no undo.
		case p.isReimported(part):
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

// restoresPostfixCache reports whether a table of a restore is a cache of Postfix. The version before the restore decides that, unless it
// is nil. So the report of the restore and its undo agree, even if the restore has changed the settings.
func (p *Plan) restoresPostfixCache(name string, before, after *fsm.Table) bool {
	if before != nil {
		return p.isPostfixCache(name, before)
	}
	return p.isPostfixCache(name, after)
}

// isDropReverted reports whether a dropped table exists again with its previous content. The restore prints a command for that too.
func (part tablePart) isDropReverted() bool {
	if part.kind != droppedTable || part.current == nil || part.current.Type != part.before.Type {
		return false
	}
	return !changeset.HasAny(fsm.DiffItems(part.before, part.current))
}

// isReimported reports whether a source or a watched file has changed a table since the restore.
func (p *Plan) isReimported(part tablePart) bool {
	later, _ := p.node.FSM().History().Since(p.state, part.name, part.records[0].Index)
	return slices.ContainsFunc(later, func(record fsm.Record) bool {
		return record.Way == fsm.WayServer || record.Way == fsm.WayWatchFile
	})
}

// onlyAnnotations reduces the part of a hash table to its notes and temporary values. Those are the operator's, so an import does not bring
// them back. ok is false if none of them has changed, or for another kind of table.
func (part tablePart) onlyAnnotations() (reduced tablePart, ok bool) {
	if part.kind != replacedEntries || part.current == nil || part.current.Type != dict.TypeHash {
		return tablePart{}, false
	}
	// With the same permanent values, the two versions differ only in their annotations.
	imported := part.current.Permanent()
	part.before = part.before.Reimported(imported)
	part.after = part.after.Reimported(imported)
	part.yieldsToLaterChanges = true
	return part, !part.isEmpty()
}

// tablesWithOtherSettings returns the tables to which the finished plan of an undo does not give the settings from before the restore.
func (p *Plan) tablesWithOtherSettings(parts []tablePart) []string {
	replaced := map[string]*fsm.Table{}
	for _, table := range p.Tables {
		if table.payload.Action == fsm.ActionRestore {
			replaced[table.Name] = table.After()
		}
	}
	var names []string
	for _, part := range parts {
		result, isReplaced := replaced[part.name]
		if !isReplaced {
			result = part.current
		}
		if part.before != nil && result != nil && result.Settings != part.before.Settings {
			names = append(names, part.name)
		}
	}
	return names
}
