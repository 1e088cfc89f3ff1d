package baseline

// A site that gives up Berkeley DB replaces hash: with lmdb: throughout main.cf and master.cf. That also renames its mirrors, which are the
// local files that the agent keeps equal to raft tables:
//
//	the record of the migration   hash:/var/lib/postraft-mirrors/aliases
//	master.cf                     lmdb:/var/lib/postraft-mirrors/aliases
//
// This file brings two things in line with such an edit: the record, which says what earlier runs have changed, and the
// baseline, which is the copy of main.cf and master.cf from which the plan starts. A repair then has the agent write the new type, and a
// revert restores the original tables with it.

import (
	"maps"
	"regexp"
	"slices"

	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/usage"
	"postraft/ops/api"
	"postraft/ops/internal/postfix/dbfile"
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

// followTypeChanges finds the recorded mirrors that the baseline names with another type, and lists them in Baseline.MirrorsOfOldType. For
// each, it first completes the operator's edit in the baseline, and then updates the record to match that baseline.
func (b *Baseline) followTypeChanges() {
	for _, oldName := range slices.Sorted(maps.Keys(b.Record.Mirrors)) {
		tables := b.Scan() // An edit of the baseline outdates the previous scan.
		change, hasNewType := findTypeChange(oldName, tables)
		if !hasNewType {
			continue
		}
		newName := change.apply(oldName)
		raftTable := b.Record.Mirrors[oldName]
		b.MirrorsOfOldType = append(b.MirrorsOfOldType, api.MirrorState{Table: raftTable, Target: oldName})

		// The operator may have overlooked some uses of the mirror. They must follow, because the agent writes only one type for a path.
		if overlooked := tables.Named(oldName); overlooked != nil {
			b.renameInBaseline(overlooked, newName)
		}

		delete(b.Record.Mirrors, oldName)
		b.Record.Mirrors[newName] = raftTable
		b.changeTypeInAssignments(change)
		b.changeTypeOfOriginals(change, raftTable)
	}
}

// findTypeChange looks for a database among tables that has the path of a mirror, but another type.
func findTypeChange(target string, tables usage.Tables) (change typeChange, hasNewType bool) {
	mirror, isDatabase := dbfile.ParseName(target)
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

// renameInBaseline gives all uses of a table another name.
func (b *Baseline) renameInBaseline(t *usage.Found, name string) {
	renames := Renames{}
	for _, u := range t.Uses {
		if !u.IsInExpression() {
			renames.Add(u.Parameter, u.Word, name)
		}
	}
	b.rename(renames)
}

// changeTypeInAssignments updates the recorded values that differ from the present ones only by a change of type. Any other difference
// means that the operator has taken the parameter over.
func (b *Baseline) changeTypeInAssignments(change typeChange) {
	for i, assigned := range b.Record.Assignments {
		parameter := b.Settings.ByName[assigned.Parameter]
		if parameter == nil {
			continue
		}
		present := observe.WithCommas(parameter.Raw)
		recorded := observe.WithCommas(assigned.Value)
		if present != recorded && change.apply(present) == change.apply(recorded) {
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
	for _, t := range tables {
		if t.Name.Type == tableType && slices.ContainsFunc(t.Uses, isChosenBySite) {
			return true
		}
	}
	return false
}

// SupersededDatabases returns the files of the MirrorsOfOldType that their new types do not use.
func (b *Baseline) SupersededDatabases() []string {
	var paths []string
	for _, m := range b.MirrorsOfOldType {
		path := dbfile.FileOf(m.Target)
		isStillUsed := func(target string) bool { return dbfile.FileOf(target) == path } // Both hash and btree use NAME.db.
		if !slices.ContainsFunc(slices.Collect(maps.Keys(b.Record.Mirrors)), isStillUsed) {
			paths = append(paths, path)
		}
	}
	return paths
}
