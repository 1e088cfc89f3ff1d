// Package adoptedfile follows the original files of migrated tables, such as /etc/postfix/virtual. Postfix no longer reads them, but
// people keep editing them. This package reads each new version, stores the base, and says whether the version is to be written or held.
// Package filemerge computes the merge and defines those terms, and package adopted writes it to the cluster.
//
// The text is the file that people edit. The indexed file is the one that postmap(1) builds from it, such as virtual.db. A table of a type
// such as cidr has only a text, and one that a program fills may have only an indexed file.
//
// # Where to read
//
//	tracker.go      the list of files on this host; original.go has what is stored about each
//	locate.go       finds the file that has the present version, which read.go and readindexed.go read
//	examine.go      the steps from a new version to a merge that can be written; hold.go has the reasons against that
//	write.go        stores the new base, so that a crash at any point loses no edit; versions.go has its files
//	report.go       what the merges have to tell the operator
//	unbuilt.go      notices a forgotten postmap
//	oldformat.go    finds a base for a file that was stored without one
//	ownwrite.go     recognizes a version that "postraft adopt" has written
//	writers.go      says whether only root can write a file
package adoptedfile
