package originals

// These cases of TestScripts are the ways in which people edit a table. Each must reach the raft table, whoever has changed the key before.

import (
	"os"
	"path/filepath"
	"strings"
	"time"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/ops/api"
)

func editScripts() []script {
	return []script{
		{name: "a key that others have changed", run: editChangedKeys},
		{name: "an edit that another relay has taken back", run: repeatRevertedEdit},
		{name: "a list", run: editList},
		{name: "a temporary entry", run: editBesideTemporaryEntry},
		{name: "the only entry", kind: "transport", prepare: keepOneEntry, run: removeOnlyEntry},
		{name: "postmap -i -r and -d", kind: "lmdb", run: editDatabase},
		{name: "two mv commands", run: swapText},
		{name: "equal size and time", run: replaceWithSameStat},
		{name: "from hash to lmdb", run: changeType},
		{name: "a group with only root", run: editGroupWritableFile},
		{name: "a line from before the migration", prepare: forgetPostmap, run: runForgottenPostmap},
		{name: "an outdated text", prepare: insertEntry, run: buildOutdatedText},
		{name: "a database from another text", prepare: keepOnlyComments, run: deleteInOtherText},
		{name: "a late deployment", run: deployLate},
		{name: "a typo", run: mistypeAddress},
		{name: "a rule that is moved back", kind: "cidr", run: moveRulesBack},
		{name: "all patterns", kind: "pcre", run: replaceAllPatterns},
		{name: "a second adopt", run: repeatAdopt, needsRelays: true},
		{name: "a restored snapshot", run: restoreSnapshot, needsRelays: true},
	}
}

// editChangedKeys edits a file that lacks the edits of the other relay, and a put.
func editChangedKeys(first, second *files) {
	first.wantEditMerged(first.text.with(first.key(1), first.value(11)).with(first.key(2), first.value(12)))
	first.put(first.key(3), first.value(13))
	first.put(first.key(4), first.value(14))

	second.edit(second.text.with(second.key(1), second.value(21)).without(second.key(2)).with(second.key(3), second.value(23)))
	want := second.text.with(first.key(4), first.value(14))
	second.wantMerged(want)
	first.wantMerged(want)
}

func repeatRevertedEdit(first, second *files) {
	original := first.text
	edited := original.without(first.key(1)).with(first.key(2), first.value(12)).with(first.key(5), first.value(5))
	first.wantEditMerged(edited)
	first.wantEditMerged(original)
	second.wantEditMerged(edited)
}

func editList(f, _ *files) {
	const board = "board@alias.test"
	f.wantEditMerged(f.text.with(board, "ann@away.test, contractor@away.test"))
	f.postraft("put", f.table, board, "--member", "carol@away.test")
	f.edit(f.text.with(board, "ann@away.test, bob@away.test"))
	f.wantMerged(f.text.with(board, "ann@away.test, carol@away.test, bob@away.test"))
}

func editBesideTemporaryEntry(f, _ *files) {
	const holiday = "beach@away.test"
	f.postraft("put", f.table, f.key(1), holiday, "--expires", "14d")
	f.edit(f.text.with(f.key(1), f.value(11)))
	f.wantMerged(f.text.with(f.key(1), holiday))
	f.postraft("delete", f.table, f.key(1), "--temporary")
	f.wantTable(f.text)
}

func keepOneEntry(f *files) {
	f.edit(f.numbered(1))
}

func removeOnlyEntry(f, _ *files) {
	f.wantEditMerged(entries{})
}

func editDatabase(f, _ *files) {
	f.insert(f.key(5), f.value(5))
	f.wantMerged(f.database)
	f.overwrite(f.key(1), f.value(11))
	f.wantMerged(f.database)
	f.remove(f.key(2))
	f.wantMerged(f.database)

	// The text has none of these edits, so postmap reverts them.
	f.build()
	f.wantMerged(f.numbered(4))
}

func swapText(f, _ *files) {
	f.removeText()
	if report := f.merge(); !report.IsMissing {
		f.t.Errorf("the report on a missing text is %+v", report)
	}
	f.wantEditMerged(f.numbered(5))
	f.wantEditMerged(f.numbered(6))
}

// replaceWithSameStat deploys from a store whose files all have the same time.
func replaceWithSameStat(f, _ *files) {
	info, err := os.Stat(f.databasePath())
	kit.Must(f.t, err)
	f.writeText(f.text.with(f.key(1), f.value(9)))
	f.copyDatabase(f.text, info.ModTime())
	f.wantMerged(f.text)
}

// changeType leaves the previous database in place, as postmap does.
func changeType(f, _ *files) {
	f.tableType = "lmdb"
	f.wantEditMerged(f.numbered(5))
	f.wantEditMerged(f.text.with(f.key(1), f.value(11)))
}

func editGroupWritableFile(f, _ *files) {
	f.chmod(0o664)
	f.wantEditMerged(f.numbered(5))
}

func forgetPostmap(f *files) {
	f.writeText(f.numbered(5))
}

func runForgottenPostmap(f, _ *files) {
	f.wantMerged(f.numbered(4))
	f.build()
	f.wantMerged(f.numbered(5))
}

func insertEntry(f *files) {
	f.insert(f.key(5), f.value(5))
}

// buildOutdatedText adds a line to a text that has never had one of the entries.
func buildOutdatedText(f, _ *files) {
	f.edit(f.text.with(f.key(6), f.value(6)))
	f.wantLeftOut(f.key(5), api.LeftOutOldText, "delete")
	f.wantTable(f.numbered(6))
}

func keepOnlyComments(f *files) {
	f.writeText(entries{})
}

// deleteInOtherText cannot be told from buildOutdatedText, so the operator must be told of the deletion.
func deleteInOtherText(f, _ *files) {
	f.copyDatabase(f.numbered(3), time.Now())
	f.wantLeftOut(f.key(4), api.LeftOutOldText, "delete")
}

// deployLate lets the second relay have an edit of its own before the deployment reaches it.
func deployLate(first, second *files) {
	first.wantEditMerged(first.numbered(5))
	first.delete(first.key(5))
	second.wantEditMerged(second.text.with(second.key(1), second.value(11)))
	want := second.text

	second.edit(second.text.with(second.key(5), second.value(5)))
	second.wantLeftOut(second.key(5), api.LeftOutLate, "put")
	second.wantTable(want)
}

// mistypeAddress ends the warning once by a correction, and once by reading it.
func mistypeAddress(f, _ *files) {
	const payroll = "payroll@alias.test"
	f.edit(f.text.with(payroll, "frnak@alias.test"))
	f.awaitWarning("bounce", "frnak@alias.test")
	f.edit(f.text.with(payroll, "frank@away.test"))
	f.awaitNoWarning()

	f.edit(f.text.with(payroll, "farnk@alias.test"))
	f.awaitWarning("bounce", "farnk@alias.test")
	clitest.Has(f.t, f.postraft("merge", f.path), "farnk@alias.test")
	f.awaitNoWarning()
}

// moveRulesBack restores a copy, which has an earlier time than the bad version.
func moveRulesBack(f, _ *files) {
	f.wantEditMerged(f.numbered(5))
	f.restoreBackup(f.numbered(4))
	f.wantMerged(f.numbered(4))
}

func replaceAllPatterns(f, _ *files) {
	tighter := entries{}
	for pattern, result := range f.text {
		tighter[strings.Replace(pattern, "host", "badhost", 1)] = result
	}
	f.wantEditMerged(tighter)
}

// repeatAdopt has a half-finished edit, on which nobody has run postmap.
func repeatAdopt(f, _ *files) {
	f.writeText(f.numbered(3))
	for _, flags := range [][]string{{"--only", f.table}, {"--repair"}} {
		output := f.postraft(append(f.relay.ApplyArgs(flags...), "--yes", "--json")...)
		clitest.Has(f.t, output, `"changed": false`)
		f.wantTable(f.numbered(4))
	}
	f.awaitWarning("postmap")
}

// restoreSnapshot takes back an edit that the file still has, so that no deployment would repeat it.
func restoreSnapshot(f, _ *files) {
	snapshot := filepath.Join(f.t.TempDir(), "yesterday")
	f.postraft("snapshot", "save", snapshot)
	f.wantEditMerged(f.numbered(5))

	output := f.postraft("snapshot", "restore", snapshot, "--table", f.table, "--yes")
	clitest.Has(f.t, output, f.path, "postraft table import")
	f.wantMerged(f.numbered(4))
}
