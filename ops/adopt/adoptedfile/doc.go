// Package adoptedfile follows the original files of migrated tables, such as /etc/postfix/virtual. Postfix no longer reads them, but
// people keep editing them. The agent merges such an edit into the raft table, and reports what it cannot merge (Tracker). "postraft adopt"
// merges the rest. Both call Decide.
//
// The package uses these terms:
//
//	file, text          the file that people edit, such as /etc/postfix/virtual
//	database            the file that postmap(1) builds from the text, such as virtual.db; without a text, it takes the place of one
//	effective entries   those that plain Postfix would find: the entries of the database, or of the text for a type such as cidr
//	table               the raft table that has replaced both files
//	merge base          the entries that the table has got from this relay; at the migration, the effective ones
//	previous version    the entries that the text had at the migration, or at its last merge
//	dormant edit        a line of the previous version that has never reached the table, for example because postmap was forgotten
//	repair              a merge with "postraft adopt --repair", whose plan an operator reviews
//	stat                the size and the modification time of a file, which reveal a change without reading the file
//
// # Where to read
//
//	decide.go     chooses the merge: keys.go for fixed keys, rules.go for patterns, with the safeguard of replaced.go
//	nextstate.go  what is remembered for the next merge, which versions.go stores
//	edit.go       the part of an edit that the agent merges by itself, with the help of the table's history (edithistory.go)
//	merge.go      plans that merge, between mergeread.go and mergesave.go
//	mergeable.go  the files that the agent leaves alone; scope.go, writers.go and ownwrite.go have its other safeguards
//	tracker.go    the files of a host; for each, observe.go gathers facts, filestate.go names its state, and record.go saves the result
//	report.go     the warning about a file
package adoptedfile
