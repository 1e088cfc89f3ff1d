// Package filemerge computes what the edit of a migrated file, such as /etc/postfix/virtual, does to the raft table that has replaced it.
// It has no side effects. The agent, a repair and a revert of the migration all call Merge.
//
// The rule is that the later edit wins: whatever postmap(1) changes in a relay's file is changed in the table, whoever has changed it before.
// The package uses these terms:
//
//	version   the entries that plain Postfix would obey: those of virtual.db, or of the text for a type such as cidr
//	base      the version that was merged last, and at first that of the migration
//	edit      a key in which a new version differs from the base
//	left out  an edit that is not written, because it would probably undo newer work; the operator is told
//	held      a version of which nothing is merged yet, such as the default file of a package
//
// For example:
//
//	key      base   version   table   merged table
//	info@    ann    ann       bob     bob            the file has no edit, so a put stays
//	press@   -      eve       -       eve
//	sales@   ann    eve       bob     eve            the edit is later than the put
//
// merge.go has the steps. lists.go merges an alias by member, and rules.go a pattern table by rule. leftout.go recognizes the edits
// that are left out, and hold.go a version that must be held.
package filemerge
