package adopted

// This file detects that somebody has run postmap on a table whose files already disagreed at its migration. It uses these terms:
//
//	text       the source file of a table, such as /etc/postfix/virtual
//	database   the file that postmap builds from the text, and that Postfix read before the migration, such as virtual.db
//	base       the last version of the entries that counts as imported into the raft table; an edit is a change since the base
//	stamp      the size and modification time of a file, which reveal a change without reading the file
//
// A migration imports the database, so the first base equals the database. The text may already differ from both:
//
//   - somebody has added an alias to the text, and forgotten postmap; or
//   - a program has added an alias to the database with "postmap -i", and the text must not delete that alias.
//
// Plain Postfix ignores the difference until postmap rebuilds the database from the text. So only a rebuild turns the difference into an
// edit. The tracker, in tracker.go, then reports the edit to the operator.

import (
	"postraft/dict"
	"postraft/ops/api"
)

// setDatabase tells the tracker which Postfix table, such as hash:/etc/postfix/virtual, a raft table has replaced. The tracker needs the type
// to find the database. A type without a database, such as cidr, is ignored.
func (t *tracker) setDatabase(raftTable string, original dict.Name) {
	file := t.files[raftTable]
	hasDatabase := dict.DatabaseSuffix(original.Type) != ""
	if file != nil && file.Path == original.Map && hasDatabase {
		file.database = original
	}
}

// detectRebuild sets file.WasRebuilt if postmap has turned an old difference into an edit. The caller has checked that the text is
// unchanged. The first case that applies decides:
//
//	the database is missing or unchanged   no rebuild; neither file is read
//	the text equals the base               no rebuild, because there is no difference
//	a file is unreadable                   a rebuild if the text is newer than the previous database
//	the database equals the base           no rebuild
//	the database equals the text           a rebuild
//	the database equals neither            no rebuild, as after "postmap -i"
func (t *tracker) detectRebuild(file *trackedFile) error {
	previousStamp := file.DatabaseStamp
	currentStamp, exists := stampOfDatabase(file.database)
	if !exists || currentStamp == previousStamp {
		return nil
	}
	file.DatabaseStamp = currentStamp

	// If the agent may not read a file, it can only guess from the modification times. "postraft adopt" runs as root, and compares the entries.
	hasPreviousStamp := previousStamp != stamp{}
	textWasNewer := hasPreviousStamp && previousStamp.Modified < file.Modified

	textEntries, err := t.read(file.AdoptedFile)
	if err != nil {
		file.WasRebuilt = textWasNewer
		return nil
	}
	if file.matchesBase(textEntries) {
		return nil
	}
	databaseEntries, err := t.read(api.AdoptedFile{Database: file.database.String(), NoUTF8: file.NoUTF8})
	if err != nil {
		file.WasRebuilt = textWasNewer
		return nil
	}
	if file.matchesBase(databaseEntries) {
		// If another relay has filled the raft table, only the database contains the base. Save the base before a rebuild overwrites it.
		return t.store.saveBase(file.Table, databaseEntries)
	}
	file.WasRebuilt = databaseEntries.Digest() == textEntries.Digest()
	return nil
}

// stampOfDatabase returns the stamp of a database. Postfix 3.11 can redirect the types hash and btree to lmdb or cdb, so the newest of the
// possible files counts.
func stampOfDatabase(database dict.Name) (newest stamp, exists bool) {
	if database.Map == "" {
		return stamp{}, false
	}
	for _, databaseType := range []string{database.Type, "lmdb", "cdb"} {
		candidate, err := stampOf(database.Map + dict.DatabaseSuffix(databaseType))
		if err == nil && candidate.Modified >= newest.Modified {
			newest = candidate
			exists = true
		}
	}
	return newest, exists
}
