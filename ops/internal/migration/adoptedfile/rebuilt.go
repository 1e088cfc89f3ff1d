package adoptedfile

// This file decides when the agent reports an old difference, which is what the text of a table and its database disagreed on at the
// migration (see olddifference.go).
//
// Plain Postfix ignores that difference until postmap rebuilds the database from the text. So the agent reports it only while the database
// equals the text, or once the entries of the text have changed. A new stamp alone, as after "touch", changes nothing. A stamp is the size
// and the modification time of a file, which reveal a change without reading the file.

import (
	"context"

	"postraft/dict"
	"postraft/fsm/packed"
	"postraft/ops/api"
	"postraft/ops/internal/postfix/dbfile"
	"postraft/proxy/postcmd"
)

// SetDatabase tells the tracker which Postfix table, such as hash:/etc/postfix/virtual, a raft table has replaced. The tracker needs the type
// to find the database. A type without a database, such as cidr, is ignored.
func (t *Tracker) SetDatabase(raftTable string, original dict.Name) {
	file := t.Files[raftTable]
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
func (o Original) isSameText(entries *packed.Table, current Stamp) bool {
	if o.TextDigest == "" {
		return o.IndexedAs != "" && current.Size == o.Size
	}
	return entries.Digest().String() == o.TextDigest
}

// DatabaseEquals reports whether the database of a text can be read, and has the given entries.
func (o Original) DatabaseEquals(ctx context.Context, postfix postcmd.Postfix, entries *packed.Table) bool {
	if o.IndexedAs == "" {
		return false
	}
	inDatabase, err := ReadOriginal(ctx, postfix, o.database())
	return err == nil && inDatabase.Digest() == entries.Digest()
}

// reportsOldDifference reports whether a file counts as edited although its text is unchanged.
func (o Original) reportsOldDifference() bool {
	return o.WasRebuilt || o.IsPartlyMerged
}

// detectRebuild decides file.WasRebuilt again whenever the database has changed. So copying the right database back ends the warning that a
// mistaken postmap has caused. The caller has checked that the text is unchanged. The first case that applies decides:
//
//	the text equals the base       no rebuild, because there is no difference
//	a file is unreadable           a rebuild if the text is newer than an earlier database
//	the database equals the text   a rebuild
//	otherwise                      no rebuild, as after "postmap -i"
func (t *Tracker) detectRebuild(file *TrackedFile) error {
	previousStamp := file.DatabaseStamp
	currentStamp, exists := stampOfDatabase(file.IndexedAs)
	if !exists || currentStamp == previousStamp {
		return nil
	}
	file.DatabaseStamp = currentStamp
	if file.TextDigest == file.Digest {
		return nil
	}

	// If the agent may not read a file, this guess remains. "postraft adopt" runs as root, and compares the entries.
	if previousStamp != (Stamp{}) {
		file.WasRebuilt = file.reportsOldDifference() || previousStamp.Modified < file.Modified
		file.IsPartlyMerged = false
	}

	textEntries, err := t.Read(file.AdoptedFile)
	if err != nil {
		return nil
	}
	if file.TextDigest == "" {
		file.TextDigest = textEntries.Digest().String()
	}
	if file.matchesBase(textEntries) {
		file.WasRebuilt = false
		return nil
	}
	databaseEntries, err := t.Read(file.database())
	if err != nil {
		return nil
	}
	file.WasRebuilt = databaseEntries.Digest() == textEntries.Digest()
	if file.matchesBase(databaseEntries) {
		// If another relay has filled the raft table, only the database may contain the base. Save it before a rebuild overwrites it.
		return t.store.saveBase(file.Table, databaseEntries)
	}
	return nil
}

// stampOfDatabase returns the stamp of a database. Postfix 3.11 can redirect the types hash and btree to lmdb or cdb, so the newest of the
// possible files counts.
func stampOfDatabase(name string) (newest Stamp, exists bool) {
	database, isDatabase := dbfile.ParseName(name)
	if !isDatabase {
		return Stamp{}, false
	}
	for _, databaseType := range []string{database.Type, "lmdb", "cdb"} {
		candidate, err := StampOf(database.Map + dict.DatabaseSuffix(databaseType))
		if err == nil && candidate.Modified >= newest.Modified {
			newest = candidate
			exists = true
		}
	}
	return newest, exists
}
