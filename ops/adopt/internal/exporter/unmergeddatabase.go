package exporter

// A revert builds virtual.db again, from the entries of the raft table. The present database may have entries that are neither in the raft
// table nor in the text. There are two causes, and this file tells them apart:
//
//   - Somebody has added the entry with "postmap -i". Plain Postfix would obey it, so the revert keeps it.
//   - The entry is outdated. "postraft adopt" merges a text without running postmap(1), so the database can stem from an earlier text.
//
// In these examples, the database has "info@ bob":
//
//	database at the last merge   raft table   the entry
//	-                            -            is kept, because it is new
//	ann                          ann          is kept, because it has replaced the present value
//	bob                          eve          is outdated, because it was there before
//	ann                          eve          counts as outdated, because eve may be newer

// entriesOnlyInDatabase returns the unmerged entries that have no line in the text: the values of those to keep, and the keys of the others.
func entriesOnlyInDatabase(versions fileVersions) (kept map[string][]byte, outdatedKeys []string) {
	if !versions.database.isSeparateFromText {
		return nil, nil
	}
	kept = map[string][]byte{}
	for _, key := range versions.unmergedKeys(versions.database.entries) {
		values := versions.valuesOf(key)
		switch {
		case values.text.matches(values.database):
			// The text has the entry too, so classifyLines decides about it.
		case mayHaveInsertions(versions) && isNewestInDatabase(values):
			kept[key] = []byte(values.database.text)
		default:
			outdatedKeys = append(outdatedKeys, key)
		}
	}
	return kept, outdatedKeys
}

// mayHaveInsertions reports whether "postmap -i" can have written the database last. Without a merge base, the age of an entry is unknown.
func mayHaveInsertions(versions fileVersions) bool {
	return versions.database.isNewerThanText && versions.base != nil
}

// isNewestInDatabase reports whether the database has got its value for a key later than the raft table, as in the first two examples.
func isNewestInDatabase(values keyValues) bool {
	wasThereBefore := values.previousDatabase.matches(values.database)
	if wasThereBefore || values.hasTableChanged() {
		return false
	}
	return !values.table.exists || values.previousDatabase.matches(values.table)
}
