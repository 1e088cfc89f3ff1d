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

	isPossible func(*original) bool
	take       func(*original)
}

func steps() []step {
	return []step{
		{name: "add a line", weight: 4, isPossible: always, take: addLine},
		{name: "change a line", weight: 3, isPossible: hasLines, take: changeLine},
		{name: "remove a line", weight: 2, isPossible: hasLines, take: removeLine},
		{name: "remove all lines", weight: 1, isPossible: hasLines, take: removeAllLines},
		{name: "replace the text with a comment", weight: 1, isPossible: isMigrated, take: replaceWithComment},
		{name: "touch", weight: 1, isPossible: hasText, take: touch},
		{name: "chmod", weight: 1, isPossible: hasAllFiles, take: chmod},
		{name: "postmap", weight: 6, isPossible: canBuild, take: (*original).build},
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
	}
}

func always(*original) bool {
	return true
}

func isMigrated(o *original) bool {
	return o.isMigrated
}

func hasText(o *original) bool {
	return o.text != nil
}

func hasLines(o *original) bool {
	return len(o.text) > 0
}

func hasDatabase(o *original) bool {
	return o.database != nil
}

func hasAllFiles(o *original) bool {
	return hasText(o) && (hasDatabase(o) || o.builder == "")
}

func canBuild(o *original) bool {
	return hasText(o) && o.builder != ""
}

func hasOtherDatabase(o *original) bool {
	return o.isMigrated && hasDatabase(o) && len(differingKeys(o.database, o.imported)) > 0
}

// canLoseText is false for a text that Postfix still reads.
func canLoseText(o *original) bool {
	return hasText(o) && (o.isMigrated || hasDatabase(o))
}

func canLoseDatabase(o *original) bool {
	return o.isMigrated && hasDatabase(o)
}

func canLoseBothFiles(o *original) bool {
	return canLoseText(o) && canLoseDatabase(o)
}

func hasRenamedText(o *original) bool {
	return o.renamed != nil
}

func hasLostAllLines(o *original) bool {
	return o.isMigrated && !o.isBare && !hasLines(o) && len(o.merged) > 0
}

// canDelete spares the last entry of a raft table, whose deletion would need --force.
func canDelete(o *original) bool {
	return o.isMigrated && len(o.inRaft) > 1
}

// addLine also creates a missing text, as "echo >>FILE" does.
func addLine(o *original) {
	o.writeText(o.text.with(o.newKey(), o.newValue()))
}

func changeLine(o *original) {
	o.writeText(o.text.with(o.pickKey(o.text), o.newValue()))
}

func removeLine(o *original) {
	o.writeText(o.text.without(o.pickKey(o.text)))
}

func removeAllLines(o *original) {
	o.replaceText("")
	o.text = entries{}
}

func replaceWithComment(o *original) {
	o.writeText(entries{})
}

func touch(o *original) {
	o.touch(o.path)
}

// chmod makes public files private, and private files public, unless they have passwords.
func chmod(o *original) {
	var mode fs.FileMode = privateMode
	if o.mode == privateMode && o.kind.name != "passwords" {
		mode = publicMode
	}
	for _, path := range o.paths() {
		kit.Must(o.t, os.Chmod(path, mode))
	}
	o.mode = mode
}

func insertIntoDatabase(o *original) {
	o.insert(o.newKey(), o.newValue())
}

// copyNewerDatabase installs a database with one more entry and one changed value.
func copyNewerDatabase(o *original) {
	newer := o.database.with(o.newKey(), o.newValue())
	o.copyDatabase(newer.with(o.pickKey(newer), o.newValue()))
}

func restoreDatabase(o *original) {
	o.copyDatabase(o.imported)
}

func renameText(o *original) {
	kit.Must(o.t, os.Rename(o.path, o.path+".old"))
	o.renamed = o.text
	o.text = nil
}

func renameTextBack(o *original) {
	kit.Must(o.t, os.Rename(o.path+".old", o.path))
	o.text = o.renamed
	o.renamed = nil
}

func deleteText(o *original) {
	kit.Must(o.t, os.Remove(o.path))
	o.text = nil
}

func deleteDatabase(o *original) {
	kit.Must(o.t, os.Remove(o.databasePath()))
	o.database = nil
}

func deleteBothFiles(o *original) {
	deleteText(o)
	deleteDatabase(o)
}

// restoreText writes the text as it was at its last merge, as a deployment or a restore from a backup does.
func restoreText(o *original) {
	o.writeText(o.merged)
}

// put adds an entry to the raft table, or changes one.
func put(o *original) {
	key := o.pickKey(o.inRaft.with(o.newKey(), ""))
	kit.Must(o.t, o.relay.admin.Put(o.t.Context(), o.table, []byte(key), []byte(o.newValue()), false))
	o.observeRaftTable(o.relay)
}

func deleteEntry(o *original) {
	_, err := o.relay.admin.Delete(o.t.Context(), o.table, []byte(o.pickKey(o.inRaft)), false)
	kit.Must(o.t, err)
	o.observeRaftTable(o.relay)
}
