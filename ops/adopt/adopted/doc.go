// Package adopted keeps checking a relay after "postraft adopt" has migrated it.
//
// The migration edits files that other tools own. If a template restores the old main.cf, Postfix reads frozen files. If somebody
// edits such a file out of habit, Postfix no longer sees the edit. Either way valid mail is rejected, and nobody gets an error.
//
// So the Monitor compares each instance with its record (package migration), and each original file with its table (package
// adoptedfile). A host that was never migrated has neither, and is compared with the other relays (peers.go). The Monitor reports
// the differences to all nodes, and merges the edits of the original files (merge.go). Package adopt removes the other differences.
//
// Package adopt defines the terms, such as mirror, front end, record and fallback copy.
package adopted
