// Package originals tests what becomes of a table's original files, such as /etc/postfix/virtual and virtual.db, between a migration and its
// revert. It runs real agents and Postfix's own commands, and sees only the files, the raft tables and what the commands report.
//
// The package uses these terms:
//
//	text       the source file of a table
//	database   the indexed file that postmap(1) or postalias(1) builds from the text
//	version    the entries that plain Postfix would obey: those of the database, or of the text for a type such as cidr
//	held       a version of which the agent has merged nothing, and for which "postraft merge" gives a reason
//	history    the steps that one table goes through, such as "edit on n1, put, restore a backup on n2"
//
// edits_test.go and holds_test.go have one case for each habit and each accident. histories_test.go combines them at random.
// wayback_test.go lets Postfix read the files again.
package originals

import (
	"testing"

	"postraft/cmd/internal/kit"
)

func TestMain(m *testing.M) {
	kit.Main(m)
}
