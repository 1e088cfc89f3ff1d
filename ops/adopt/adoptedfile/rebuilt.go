package adoptedfile

// Plain Postfix ignores a dormant edit until postmap rebuilds the database from the text, and so does postraft. This file notices such a
// rebuild. A text that is only touched or copied does not count.

import (
	"context"

	"postraft/fsm/packed"
	"postraft/ops/api"
	"postraft/ops/host/fsutil"
	"postraft/proxy/postcmd"
)

// database returns the database of a text, in the form that ReadOriginal takes.
func (o Original) database() api.AdoptedFile {
	return api.AdoptedFile{Database: o.IndexedAs, NoUTF8: o.NoUTF8}
}

// hasPreviousEntries reports whether a file still has the previous entries.
//
// If the previous entries are unknown, only another size proves a change. To take an edit for a copy is the safe mistake, because that only
// delays the edit until the next postmap. The opposite mistake would delete the entries that only the database has.
func (o Original) hasPreviousEntries(text *packed.Table, current fsutil.Stat) bool {
	if o.TextDigest == "" {
		return o.IndexedAs != "" && current.Size == o.Size
	}
	return hasDigest(text, o.TextDigest)
}

// DatabaseEquals reports whether the database of a text can be read, and has the given entries.
func (o Original) DatabaseEquals(ctx context.Context, postfix postcmd.Postfix, entries *packed.Table) bool {
	if o.IndexedAs == "" {
		return false
	}
	inDatabase, err := ReadOriginal(ctx, postfix, o.database())
	return err == nil && inDatabase.Digest() == entries.Digest()
}

// detectRebuild decides file.WasRebuilt again whenever the database has changed. So copying the right database back ends the warning that a
// mistaken postmap has caused. The caller has checked that the text is unchanged. The first case that applies decides:
//
//	the text equals the base       no rebuild, because there is no difference
//	a file is unreadable           a rebuild if the text is newer than an earlier database
//	the database equals the text   a rebuild
//	otherwise                      no rebuild, as after "postmap -i"
func (t *Tracker) detectRebuild(file *TrackedFile) error {
	previousStat := file.DatabaseStat
	currentStat, exists := statOfDatabase(file.IndexedAs)
	if !exists || currentStat == previousStat {
		return nil
	}
	file.DatabaseStat = currentStat
	if file.TextDigest == file.Digest {
		return nil
	}
	file.cache = fileCache{}

	// If the agent may not read a file, this guess remains. "postraft adopt" runs as root, and compares the entries.
	if previousStat != (fsutil.Stat{}) {
		file.WasRebuilt = file.WasRebuilt || previousStat.Modified < file.Modified
	}

	textEntries, err := t.Read(file.AdoptedFile)
	if err != nil {
		return nil
	}
	if file.TextDigest == "" {
		file.TextDigest = textEntries.Digest().String()
	}
	if hasDigest(textEntries, file.Digest) {
		file.WasRebuilt = false
		return nil
	}
	databaseEntries, err := t.Read(file.database())
	if err != nil {
		return nil
	}
	file.WasRebuilt = databaseEntries.Digest() == textEntries.Digest()
	if hasDigest(databaseEntries, file.Digest) {
		// If another relay has filled the raft table, only the database may have the imported entries, and a rebuild would overwrite them.
		return t.store.SaveVersion(file.Table, databaseEntries.All())
	}
	return nil
}
