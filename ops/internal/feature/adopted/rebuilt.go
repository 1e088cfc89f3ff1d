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
// Plain Postfix ignores the difference until postmap rebuilds the database from the text. So the difference becomes an edit only with such a
// rebuild, or with a change of the entries in the text. A new stamp alone, as after "touch", changes nothing. The tracker, in tracker.go,
// reports the edit to the operator.

import (
	"context"

	"postraft/dict"
	"postraft/fsm/packed"
	"postraft/ops/api"
	"postraft/ops/internal/postfix/dbfile"
	"postraft/proxy/postcmd"
)

// setDatabase tells the tracker which Postfix table, such as hash:/etc/postfix/virtual, a raft table has replaced. The tracker needs the type
// to find the database. A type without a database, such as cidr, is ignored.
func (t *tracker) setDatabase(raftTable string, original dict.Name) {
	file := t.files[raftTable]
	hasDatabase := dict.DatabaseSuffix(original.Type) != ""
	if file != nil && file.Path == original.Map && hasDatabase {
		file.IndexedAs = original.String()
	}
}

// database returns the database of a text, in the form that ReadOriginal takes.
func (o Original) database() api.AdoptedFile {
	return api.AdoptedFile{Database: o.IndexedAs, NoUTF8: o.NoUTF8}
}

// isSameText reports whether a text, which now has the given entries and stamp, is unchanged since its base was made.
//
// If the earlier entries are unknown, only another size proves a change. To take an edit for a copy is the safe mistake, because that only
// delays the edit until the next postmap. The opposite mistake would delete the entries that only the database has.
func (o Original) isSameText(entries *packed.Table, current stamp) bool {
	if o.TextDigest == "" {
		return o.IndexedAs != "" && current.Size == o.Size
	}
	return entries.Digest().String() == o.TextDigest
}

// AwaitsPostmap reports whether a text with the given entries differs from its base, although the difference is not an edit yet. The agent
// reports every new stamp of a file that it may not read, so "postraft adopt" applies the rule of this file again as root.
func (o Original) AwaitsPostmap(ctx context.Context, postfix postcmd.Postfix, textEntries *packed.Table) bool {
	current, err := stampOf(o.Path)
	if err != nil || o.IndexedAs == "" || o.matchesBase(textEntries) || !o.isSameText(textEntries, current) {
		return false
	}
	databaseEntries, err := ReadOriginal(ctx, postfix, o.database())
	return err != nil || databaseEntries.Digest() != textEntries.Digest()
}

// detectRebuild sets file.WasRebuilt if postmap has turned an old difference into an edit. The caller has checked that the text is
// unchanged, so detectRebuild also records its digest. The first case that applies decides:
//
//	the database is missing or unchanged   no rebuild; neither file is read
//	the text equals the base               no rebuild, because there is no difference
//	a file is unreadable                   a rebuild if the text is newer than the previous database
//	the database equals the base           no rebuild
//	the database equals the text           a rebuild
//	the database equals neither            no rebuild, as after "postmap -i"
func (t *tracker) detectRebuild(file *trackedFile) error {
	previousStamp := file.DatabaseStamp
	currentStamp, exists := stampOfDatabase(file.IndexedAs)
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
	file.TextDigest = textEntries.Digest().String()
	if file.matchesBase(textEntries) {
		return nil
	}
	databaseEntries, err := t.read(file.database())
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
func stampOfDatabase(name string) (newest stamp, exists bool) {
	database, isDatabase := dbfile.ParseName(name)
	if !isDatabase {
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
