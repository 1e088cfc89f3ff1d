package originals

// This file has the steps of a history that concern a single table. The runs of "postraft adopt" concern all tables of a relay, and are in
// histories_test.go.

import (
	"io/fs"
	"os"

	"postraft/cmd/internal/kit"
)

// A step is something that an operator or a program does to a table.
type step struct {
	name   string
	weight int // how often it is chosen, relative to the others

	isPossible func(*relayTable) bool
	take       func(*relayTable)
}

func steps() []step {
	return []step{
		{name: "add a line", weight: 4, isPossible: always, take: addLine},
		{name: "change a line", weight: 3, isPossible: hasLines, take: changeLine},
		{name: "remove a line", weight: 2, isPossible: hasLines, take: removeLine},
		{name: "remove all lines", weight: 1, isPossible: hasLines, take: removeAllLines},
		{name: "replace the text with a comment", weight: 1, isPossible: isMigrated, take: replaceWithComment},
		{name: "touch", weight: 1, isPossible: hasText, take: touch},
		{name: "chmod", weight: 1, isPossible: canChangeMode, take: chmod},
		{name: "postmap", weight: 6, isPossible: canBuild, take: (*relayTable).build},
		{name: "postmap -i", weight: 2, isPossible: hasDatabase, take: insertIntoDatabase},
		{name: "copy only the database", weight: 1, isPossible: hasDatabase, take: copyNewerDatabase},
		{name: "copy the migrated database back", weight: 3, isPossible: hasOtherDatabase, take: restoreDatabase},
		{name: "rename the text", weight: 1, isPossible: canLoseText, take: renameText},
		{name: "rename the text back", weight: 4, isPossible: hasRenamedText, take: renameTextBack},
		{name: "delete the text", weight: 1, isPossible: canLoseText, take: deleteText},
		{name: "delete the database", weight: 1, isPossible: canLoseDatabase, take: deleteDatabase},
		{name: "delete both files", weight: 1, isPossible: canLoseBothFiles, take: deleteBothFiles},
		{name: "restore the text", weight: 6, isPossible: hasLostAllLines, take: restoreText},
		{name: "put", weight: 2, isPossible: isMigrated, take: put},
		{name: "delete", weight: 2, isPossible: canDelete, take: deleteEntry},
		{name: "put the last line", weight: 3, isPossible: isMigratedWithLines, take: putLastLine},
		{name: "put another value for the last line", weight: 1, isPossible: isMigratedWithLines, take: putOtherValue},
		{name: "delete the last line's entry", weight: 2, isPossible: canDeleteLastLine, take: deleteLastLinesEntry},
		{name: "remove the last line", weight: 1, isPossible: hasLines, take: removeLastLine},
		{name: "deploy", weight: 8, isPossible: canDeploy, take: deploy},
		{name: "deploy the last line", weight: 3, isPossible: canDeployLastLine, take: deployLastLine},
	}
}

func always(*relayTable) bool {
	return true
}

func isMigrated(rt *relayTable) bool {
	return rt.isMigrated
}

func hasText(rt *relayTable) bool {
	return rt.text != nil
}

func hasLines(rt *relayTable) bool {
	return len(rt.text) > 0
}

func hasDatabase(rt *relayTable) bool {
	return rt.database != nil
}

// canChangeMode is false for hidden files, whose mode the agent cannot note.
func canChangeMode(rt *relayTable) bool {
	return !rt.isHidden && hasText(rt) && (hasDatabase(rt) || rt.builder == "")
}

func canBuild(rt *relayTable) bool {
	return hasText(rt) && rt.builder != ""
}

func hasOtherDatabase(rt *relayTable) bool {
	return rt.isMigrated && hasDatabase(rt) && len(differingKeys(rt.database, rt.atMigration)) > 0
}

// canLoseText is false for a text that Postfix still reads.
func canLoseText(rt *relayTable) bool {
	return hasText(rt) && (rt.isMigrated || hasDatabase(rt))
}

func canLoseDatabase(rt *relayTable) bool {
	return rt.isMigrated && hasDatabase(rt)
}

func canLoseBothFiles(rt *relayTable) bool {
	return canLoseText(rt) && canLoseDatabase(rt)
}

func hasRenamedText(rt *relayTable) bool {
	return rt.renamed != nil
}

func hasLostAllLines(rt *relayTable) bool {
	return rt.isMigrated && !rt.isDatabaseOnly && !hasLines(rt) && len(rt.lastMerged) > 0
}

// canDelete spares the last entry of a raft table, whose deletion would need --force.
func canDelete(rt *relayTable) bool {
	return rt.isMigrated && len(rt.inRaft) > 1
}

func isMigratedWithLines(rt *relayTable) bool {
	return rt.isMigrated && hasLines(rt)
}

func canDeleteLastLine(rt *relayTable) bool {
	return canDelete(rt) && hasLines(rt) && rt.inRaft[rt.lastKey()] != ""
}

// addLine also creates a missing text, as "echo >>FILE" does.
func addLine(rt *relayTable) {
	rt.writeText(rt.text.with(rt.newKey(), rt.newValue()))
}

func changeLine(rt *relayTable) {
	rt.writeText(rt.text.with(rt.pickKey(rt.text), rt.newValue()))
}

func removeLine(rt *relayTable) {
	rt.writeText(rt.text.without(rt.pickKey(rt.text)))
}

func removeLastLine(rt *relayTable) {
	rt.writeText(rt.text.without(rt.lastKey()))
}

func removeAllLines(rt *relayTable) {
	rt.replaceText("")
	rt.text = entries{}
}

func replaceWithComment(rt *relayTable) {
	rt.writeText(entries{})
}

func touch(rt *relayTable) {
	rt.touch(rt.path)
}

// chmod makes public files private, and private files public, unless they have passwords.
func chmod(rt *relayTable) {
	var mode fs.FileMode = privateMode
	if rt.mode == privateMode && rt.kind.name != "passwords" {
		mode = publicMode
	}
	for _, path := range rt.paths() {
		kit.Must(rt.t, os.Chmod(path, mode))
	}
	rt.mode = mode
}

func insertIntoDatabase(rt *relayTable) {
	rt.insert(rt.newKey(), rt.newValue())
}

// copyNewerDatabase installs a database with one more entry and one changed value.
func copyNewerDatabase(rt *relayTable) {
	newer := rt.database.with(rt.newKey(), rt.newValue())
	rt.copyDatabase(newer.with(rt.pickKey(newer), rt.newValue()))
}

// restoreDatabase brings an old database back. That can confirm a deletion that is waiting in the text, which the agent may then set aside
// as outdated. adopt must name such a key, as it does after a repeated put.
func restoreDatabase(rt *relayTable) {
	rt.copyDatabase(rt.atMigration)
	for key := range rt.lastMerged {
		if rt.source()[key] == "" && rt.atMigration[key] == "" {
			rt.repeatedEdits[entry{key: key}] = byCommand
		}
	}
}

func renameText(rt *relayTable) {
	kit.Must(rt.t, os.Rename(rt.path, rt.path+".old"))
	rt.renamed = rt.text
	rt.text = nil
}

func renameTextBack(rt *relayTable) {
	kit.Must(rt.t, os.Rename(rt.path+".old", rt.path))
	rt.text = rt.renamed
	rt.renamed = nil
	rt.markOutdatedEdits()
}

func deleteText(rt *relayTable) {
	kit.Must(rt.t, os.Remove(rt.path))
	rt.text = nil
}

func deleteDatabase(rt *relayTable) {
	kit.Must(rt.t, os.Remove(rt.databasePath()))
	rt.database = nil
}

func deleteBothFiles(rt *relayTable) {
	deleteText(rt)
	deleteDatabase(rt)
}

// restoreText writes the text as it was at its last merge, as a deployment or a restore from a backup does.
func restoreText(rt *relayTable) {
	rt.writeText(rt.lastMerged)
}

// put adds an entry to the raft table, or changes one.
func put(rt *relayTable) {
	rt.putEntry(rt.pickKey(rt.inRaft.with(rt.newKey(), "")), rt.newValue())
}

// putLastLine is what somebody does who has edited the text, and sees no effect.
func putLastLine(rt *relayTable) {
	rt.putEntry(rt.lastKey(), rt.text[rt.lastKey()])
}

func putOtherValue(rt *relayTable) {
	rt.putEntry(rt.lastKey(), rt.newValue())
}

func (rt *relayTable) putEntry(key, value string) {
	kit.Must(rt.t, rt.relay.admin.Put(rt.t.Context(), rt.table, []byte(key), []byte(value), false))
	rt.recordWrites(byCommand)
}

func deleteEntry(rt *relayTable) {
	rt.deleteKey(rt.pickKey(rt.inRaft))
}

func deleteLastLinesEntry(rt *relayTable) {
	rt.deleteKey(rt.lastKey())
}

func (rt *relayTable) deleteKey(key string) {
	_, err := rt.relay.admin.Delete(rt.t.Context(), rt.table, []byte(key), false)
	kit.Must(rt.t, err)
	rt.recordWrites(byCommand)
}
