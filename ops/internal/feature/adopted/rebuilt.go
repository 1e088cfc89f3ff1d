package adopted

// A migration imports the database of a table, such as virtual.db, because that is what Postfix reads. The source text, /etc/postfix/virtual,
// may have other entries at that time:
//
//	somebody has added an alias to the text, and forgotten postmap      the text is newer
//	a program has added an alias with "postmap -i"                      the text is older, and must not delete that alias
//
// So the difference is not an edit. It becomes one when somebody rebuilds the database from the text, because plain Postfix would then start
// to use the text. This file notices that. The base of a text is the set of entries that the raft table has got from it; see tracker.go.

import (
	"postraft/dict"
	"postraft/ops/api"
)

// setDatabase tells the tracker which Postfix table a raft table has replaced. Only the record of a migration has its type.
func (t *tracker) setDatabase(raftTable string, original dict.Name) {
	f := t.files[raftTable]
	if f != nil && f.Path == original.Map && dict.DatabaseSuffix(original.Type) != "" {
		f.database = original
	}
}

// checkDatabase sets WasRebuilt of an unchanged text that differs from its base, if the database now has the entries of that text. It reads
// the files only after a change of the database.
func (t *tracker) checkDatabase(f *trackedFile) error {
	previous := f.DatabaseStamp
	current, exists := stampOfDatabase(f.database)
	if !exists || current == previous {
		return nil
	}
	f.DatabaseStamp = current

	// If the agent may not read the files, only their times show that postmap was overdue. Root can then compare the entries.
	wasOverdue := previous != stamp{} && previous.Modified < f.Modified
	inText, err := t.read(f.AdoptedFile)
	if err != nil {
		f.WasRebuilt = wasOverdue
		return nil
	}
	if f.isBase(inText) {
		return nil
	}
	inDatabase, err := t.read(api.AdoptedFile{Database: f.database.String(), NoUTF8: f.NoUTF8})
	if err != nil {
		f.WasRebuilt = wasOverdue
		return nil
	}
	if f.isBase(inDatabase) {
		// If the raft table came from another relay, only the database has the base. A rebuild would destroy it.
		return t.store.saveBase(f.Table, inDatabase)
	}
	f.WasRebuilt = inDatabase.Digest() == inText.Digest()
	return nil
}

// stampOfDatabase returns the version of a database. Postfix 3.11 can redirect the types hash and btree to lmdb or cdb, so the newest of the
// possible files counts.
func stampOfDatabase(database dict.Name) (newest stamp, exists bool) {
	if database.Map == "" {
		return stamp{}, false
	}
	for _, databaseType := range []string{database.Type, "lmdb", "cdb"} {
		version, err := stampOf(database.Map + dict.DatabaseSuffix(databaseType))
		if err == nil && version.Modified >= newest.Modified {
			newest = version
			exists = true
		}
	}
	return newest, exists
}
