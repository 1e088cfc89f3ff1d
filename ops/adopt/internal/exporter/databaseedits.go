package exporter

// Postfix reads the database virtual.db, and not the text from which postmap(1) builds it. This file finds the edits of a database, by
// comparing it with the merge base, which has the entries that the raft table has received so far.
//
// A database can differ from the merge base for two reasons. Somebody has edited it, and it is newer. Or "postraft adopt" has merged the
// text without running postmap, and the database is older.

import (
	"postraft/fsm"
	"postraft/fsm/packed"
)

// withDatabaseEdits returns a copy of the merge base that has the edits of the database.
func withDatabaseEdits(base *packed.Table, versions fileVersions) *packed.Table {
	if versions.database.hasUnmergedKeys && versions.database.isNewerThanText {
		// The database was last written by "postmap -d". The agent's previous version already lacks the key, and would hide the deletion.
		return versions.database.entries
	}
	editor := base.Edit()
	for difference := range fsm.Diff(base, versions.database.entries) {
		values := versions.valuesOf(string(difference.Key))
		if !isDatabaseEdit(values) {
			continue
		}
		if values.database.exists {
			editor.Put(difference.Key, difference.New)
		} else {
			editor.Delete(difference.Key)
		}
	}
	return editor.Table()
}

// isDatabaseEdit reports whether the database has a newer value for a key than the merge base. For example:
//
//	base   text   database   previousDatabase   result
//	ann    bob    bob        ann                true: somebody has edited the text, and has run postmap
//	ann    ann    bob        ann                true: somebody has run "postmap -i"
//	bob    bob    ann        ann                false: adopt has merged the text, and the database is older
func isDatabaseEdit(values keyValues) bool {
	if values.base.agreesWith(values.database) {
		return false // The two only spell an alias differently, as in "a,b" and "a, b".
	}
	isAlsoInText := values.text.agreesWith(values.database)
	onceHadBaseValue := values.base.agreesWith(values.previousDatabase)
	return isAlsoInText || onceHadBaseValue
}
