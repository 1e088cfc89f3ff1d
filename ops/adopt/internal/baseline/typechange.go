package baseline

// A site that gives up Berkeley DB replaces hash: with lmdb: throughout main.cf and master.cf. That also renames its mirrors:
//
//	the record of the migration   hash:/var/lib/postraft-mirrors/aliases
//	master.cf                     lmdb:/var/lib/postraft-mirrors/aliases
//
// This file updates the baseline and the record for each mirror that has a new type:
//
//  1. In the baseline, the uses of the mirror that the operator has overlooked get the new type.
//  2. In the record, the mirror and the values that the migration has assigned get the new type.
//  3. In the record, the original table gets the new type. The original is the table that the migration has replaced, and a revert restores.
//
// Step 3 must follow step 1, because it checks whether the baseline still uses the old type. A repair then makes the agent write the new type.

import (
	"maps"
	"regexp"
	"slices"

	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/usage"
	"postraft/ops/api"
	"postraft/ops/postfix/dbfile"
)

// A typeChange is the replacement of one type of database by another.
type typeChange struct {
	from string
	to   string
}

// apply replaces the type in all tables of a text.
func (c typeChange) apply(text string) string {
	return regexp.MustCompile(`\b`+c.from+`:`).ReplaceAllString(text, c.to+":")
}

// followTypeChanges updates the baseline and the record for each recorded mirror whose type the operator has changed.
func (b *Baseline) followTypeChanges() {
	for _, oldName := range slices.Sorted(maps.Keys(b.Record.Mirrors)) {
		tables := b.Scan() // The previous iteration may have edited the baseline.
		if change, hasNewType := findTypeChange(oldName, tables); hasNewType {
			b.changeTypeOfMirror(oldName, change, tables)
		}
	}
}

// changeTypeOfMirror takes the three steps for one mirror, and lists the mirror in Baseline.MirrorsOfOldType. tables is the result of Scan.
func (b *Baseline) changeTypeOfMirror(oldName string, change typeChange, tables usage.Tables) {
	newName := change.apply(oldName)
	raftTable := b.Record.Mirrors[oldName]
	b.MirrorsOfOldType = append(b.MirrorsOfOldType, api.MirrorState{Table: raftTable, Target: oldName})

	// 1. The overlooked uses must change too, because the agent writes only one type for a path.
	if overlooked := tables.Named(oldName); overlooked != nil {
		b.renameUses(overlooked.Uses, newName)
	}

	// 2. Record the new name of the mirror.
	delete(b.Record.Mirrors, oldName)
	b.Record.Mirrors[newName] = raftTable
	b.changeTypeInAssignments(change)

	// 3. Let a revert restore the new type.
	b.changeTypeOfOriginals(change, raftTable)
}

// findTypeChange looks for a database among tables that has the path of a mirror, but another type.
func findTypeChange(mirrorName string, tables usage.Tables) (change typeChange, hasNewType bool) {
	mirror, isDatabase := dbfile.ParseName(mirrorName)
	if !isDatabase {
		return typeChange{}, false
	}
	for _, table := range tables.SortedNames() {
		name, isDatabase := dbfile.ParseName(table)
		if isDatabase && name.Map == mirror.Map && name.Type != mirror.Type {
			return typeChange{from: mirror.Type, to: name.Type}, true
		}
	}
	return typeChange{}, false
}

// renameUses writes another table name into the baseline at each of the given places.
func (b *Baseline) renameUses(uses []*usage.Use, name string) {
	renames := Renames{}
	for _, u := range uses {
		if !u.IsInExpression() {
			renames.Add(u.Parameter, u.Word, name)
		}
	}
	b.rename(renames)
}

// changeTypeInAssignments updates the values that the migration has assigned, such as "-o alias_maps=hash:PATH" in master.cf. The value from
// before the migration, which a revert restores, gets the new type too. If the operator has changed more than the type, the parameter now
// belongs to the operator, and its entry in the record stays as it is.
func (b *Baseline) changeTypeInAssignments(change typeChange) {
	for i, assigned := range b.Record.Assignments {
		parameter := b.Settings.ByName[assigned.Parameter]
		if parameter == nil {
			continue
		}
		// A list may be separated by commas or by spaces, so both values are normalized.
		present := observe.WithCommas(parameter.Raw)
		recorded := observe.WithCommas(assigned.Value)
		differsOnlyInType := present != recorded && change.apply(present) == change.apply(recorded)
		if differsOnlyInType {
			b.Record.Assignments[i].Value = parameter.Raw
			b.Record.Assignments[i].Before = change.apply(assigned.Before)
		}
	}
}

// changeTypeOfOriginals changes the type of the tables that a raft table has replaced, and that a revert would restore. If the site no longer
// uses the previous type at all, Postfix may be unable to read it, so the originals of all other raft tables change too.
func (b *Baseline) changeTypeOfOriginals(change typeChange, raftTable string) {
	isTypeGivenUp := !usesType(b.Scan(), change.from)
	for i, replacement := range b.Record.Replacements {
		if replacement.RaftTable == raftTable || isTypeGivenUp {
			b.Record.Replacements[i].Original = change.apply(replacement.Original)
		}
	}
}

// usesType reports whether the site has chosen a type for one of the tables. Postfix's own defaults, such as hash:/etc/aliases in
// alias_database, do not count.
func usesType(tables usage.Tables, tableType string) bool {
	isChosenBySite := func(u *usage.Use) bool { return u.Parameter.Raw != u.Parameter.Default }
	return slices.ContainsFunc(tables, func(t *usage.Found) bool {
		return t.Name.Type == tableType && slices.ContainsFunc(t.Uses, isChosenBySite)
	})
}

// MirrorFilesOfOldType returns the files that a change of type leaves unused, such as aliases.db after a change from hash to lmdb. A change
// from hash to btree leaves none, because both types use aliases.db.
func (b *Baseline) MirrorFilesOfOldType() []string {
	var paths []string
	for _, m := range b.MirrorsOfOldType {
		path := dbfile.FileOf(m.Target)
		isStillUsed := func(target string) bool { return dbfile.FileOf(target) == path }
		if !slices.ContainsFunc(slices.Collect(maps.Keys(b.Record.Mirrors)), isStillUsed) {
			paths = append(paths, path)
		}
	}
	return paths
}
