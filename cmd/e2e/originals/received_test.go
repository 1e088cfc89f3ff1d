package originals

// A revert keeps the entries of the files that the raft table has never received. It must not mistake an old entry for one of those, because
// that would undo a newer change. This file has the part of the model that tells them apart, for rule 3 in rules_test.go.

import "maps"

// oldEntries are the entries of one relay's files that must have no effect after a revert, unless the raft table has them too. An entry
// stops being old when it leaves its file, because putting it back is an edit.
type oldEntries struct {
	received   entries // the source has these, and the migration or a run of adopt has given them to the raft table
	migrated   entries // the database has had these since the migration
	superseded entries // the database had these when a run of adopt gave the raft table a value from the text
}

func newOldEntries(atMigration entries) oldEntries {
	old := oldEntries{received: entries{}, migrated: entries{}, superseded: entries{}}
	maps.Copy(old.received, atMigration)
	maps.Copy(old.migrated, atMigration)
	return old
}

// markReceived records the entries that a run of adopt has carried over. before is the raft table before that run.
func (rt *relayTable) markReceived(before entries) {
	for _, key := range differingKeys(before, rt.inRaft) {
		rt.old.received[key] = rt.inRaft[key]
		rt.old.superseded[key] = rt.database[key]
	}
}

// forgetRemovedEntries drops the old entries that have left their files. A file that is missing may return, and a line that the raft table
// still has stays received.
func (rt *relayTable) forgetRemovedEntries() {
	maps.DeleteFunc(rt.old.received, func(key, value string) bool {
		return rt.source() != nil && rt.source()[key] != value && rt.inRaft[key] != value
	})
	hasLeftDatabase := func(key, value string) bool { return rt.database != nil && rt.database[key] != value }
	maps.DeleteFunc(rt.old.migrated, hasLeftDatabase)
	maps.DeleteFunc(rt.old.superseded, hasLeftDatabase)
}

// isUnmergedEdit reports whether a revert may give a key this value instead of that of the raft table. "" stands for a missing key.
func (rt *relayTable) isUnmergedEdit(key, value string) bool {
	switch {
	case value == "":
		// The rules of a pattern table are merged as one text, so its deletions count too.
		return rt.hasRules && rt.text != nil && rt.text[key] == ""
	case value == rt.source()[key]:
		return value != rt.old.received[key]
	case value == rt.database[key]:
		replacesNewerValue := rt.inRaft[key] != "" && value == rt.old.superseded[key]
		return value != rt.old.migrated[key] && !replacesNewerValue
	default:
		return false
	}
}
