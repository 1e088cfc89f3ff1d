// Package originals tests what becomes of a table's original files, such as /etc/postfix/virtual and virtual.db, between a migration and its
// revert. People edit, rename and delete these files in any order, so the tests generate such histories instead of listing them.
//
// The package uses these terms:
//
//	text             the source file of a table
//	database         the file that postmap(1) or postalias(1) builds from the text
//	bare database    a database that had no text at the migration, as a hosting control panel writes it
//	old difference   what the text and the database disagreed on at the migration
//	merge            the agent or a run of "postraft adopt --apply" carries the edits of a file over to its raft table
//	history          the steps that one table goes through, such as "add a line, postmap, delete, adopt"
//
// histories_test.go generates the histories from the steps in steps_test.go, and rules_test.go judges them. The judges see only the files,
// the raft tables and the output of the commands, so TEST_BUILT_PROGRAMS can point them at any release.
package originals

import (
	"testing"

	"postraft/cmd/internal/kit"
)

func TestMain(m *testing.M) {
	kit.Main(m)
}
