// Package adopted keeps checking a relay after "postraft adopt" has migrated it.
//
// The migration edits files that other tools own. If a template restores the old main.cf, Postfix reads frozen files. If somebody
// edits such a file out of habit, Postfix no longer sees the edit. Either way valid mail is rejected, and nobody gets an error.
//
// So the Monitor compares each instance with its record (package migration), and each original file with its table (package
// adoptedfile). A host that was never migrated has neither, and is compared with the other relays (peers.go). The Monitor reports
// the differences to all nodes, and merges the edits of the original files (merge.go). Package adopt removes the other differences.
//
// Suppose that somebody edits /etc/postfix/virtual, and runs postmap:
//
//  1. The Monitor notices the new stamp of virtual.db (editqueue.go). Until step 4 has ended, the table is stale on this relay, and its
//     lookups wait for up to two seconds.
//  2. Package adoptedfile reads the new version, and package filemerge merges it in memory.
//  3. Either may hold the version, and so may the cluster (mergewrite.go). The status then says why (editfindings.go), and
//     "postraft merge" decides (mergerequest.go).
//  4. Otherwise the Monitor submits the result as one write, and the version becomes the base.
//
// Package adopt defines the terms, such as mirror, front end, record and fallback copy.
package adopted
