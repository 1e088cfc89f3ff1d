package filewatch

// No event says that a script has finished writing a text file. Even a rename does not: "sed -i /ann/d FILE" renames a new file into
// place, and the script's next command may append ann's new line. An entry that is added too early does no harm, but one that is deleted
// too early makes the other relays reject mail. So the more a version of the file deletes, the longer it must stay unchanged:
//
//	it was renamed into place, and only adds keys   no wait
//	it is within the table's removal limit          five seconds
//	it exceeds the default removal limit            one minute if the file is published; otherwise it is refused
//
// The removal limit is the share of a table that one import may delete: half, unless the operator has set max-removal. Watcher.pollStable
// counts the waits, and Watcher.importIfChanged applies the limit.
//
// A file is published if "postraft adopt --watch" has set it up: Postfix on this host reads the file, and the table is its copy for the
// other relays. A database needs none of these waits, because Postfix itself uses it as soon as postmap(1) has built it.
//
// No wait helps if the writer has failed. On a full disk, for example, postmap(1) leaves a valid database with a part of the entries. So a
// published list of recipients or domains that loses most entries stays refused until an operator imports it with --force.

import (
	"context"
	"slices"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/ops/api"
	"postraft/ops/postfix/catalog"
)

// pollsUntilTrusted is how long a text must stay unchanged before it may exceed the default removal limit.
const pollsUntilTrusted = 60

// minConfirmedLoss is the number of lost recipients or domains from which a published file needs a confirmation. A smaller table often loses
// most entries on purpose, as when a list host deletes one of its two lists.
const minConfirmedLoss = 100

// errHeld is the result of an import that has to wait for pollsUntilTrusted. It makes the table stale, but causes no warning.
var errHeld = api.Errorf(api.Retry, "it lacks most entries of the table, and may be only partly written")

// importAdditions imports a text file if it only adds keys to an existing table, and reports whether it did. It returns no error, because the
// file is read again once it is stable, and any failure is reported then.
func (w *Watcher) importAdditions(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, importTimeout)
	defer cancel()

	// A new rule in a pattern table can hide the later rules, so it is never a mere addition.
	table, exists, err := w.findTable(ctx)
	if err != nil || !exists || dict.IsPattern(table.Type) {
		return false
	}
	v, err := w.readVersion(ctx, changingFile)
	if err != nil {
		return false
	}
	trial, err := w.dryRun(ctx, v)
	if err != nil || trial.Removed > 0 || trial.Changed > 0 {
		return false
	}
	return w.importVersion(ctx, v) == nil
}

// mayExceedRemovalLimit reports whether a version may exceed the removal limit once it is complete, subject to needsConfirmation. The other
// relays must follow a published file, with two exceptions: the operator has set a limit, or a large table of recipients or domains has lost
// all its entries, which is hardly ever intended.
func (w *Watcher) mayExceedRemovalLimit(v *version) bool {
	hasOwnLimit := v.table.Settings.MaxRemoval != 0
	if !w.current.IsPublished || hasOwnLimit {
		return false
	}
	if v.digest == w.ImportedDigest {
		return true // The file has lost nothing. Somebody else has added to the table.
	}
	return !(w.current.ListsRecipients && emptiesLargeTable(v))
}

// needsConfirmation reports whether a version that deletes more than half of its table must wait for an operator. removed is the number of
// those entries, or 0 if it is unknown.
func (w *Watcher) needsConfirmation(v *version, removed int) bool {
	isSmallLoss := removed > 0 && removed < minConfirmedLoss
	if !w.current.ListsRecipients || isSmallLoss || v.digest == w.ImportedDigest {
		return false
	}
	if w.importedKeys == nil || w.current.SharedTable != nil {
		return true // The entries may all have come from a file.
	}
	// An import or a restore may have added the entries that are now deleted, so only what the file itself has lost counts.
	lost := countLostKeys(w.importedKeys, v)
	return lost >= minConfirmedLoss && 2*lost > len(w.importedKeys)
}

func countLostKeys(previous keyHashes, v *version) int {
	current := hashKeys(v)
	slices.Sort(current)
	lost := 0
	for _, hash := range previous {
		_, isPresent := slices.BinarySearch(current, hash)
		if !isPresent {
			lost++
		}
	}
	return lost
}

// emptiesLargeTable reports whether a version has no entries, while its table has many.
func emptiesLargeTable(v *version) bool {
	if pattern.Count(v.file.All()) > 0 {
		return false
	}
	permanentEntries := v.table.Entries - v.table.Temporary
	remainingComments := v.file.Len() // A pattern table stores its comments as entries.
	return permanentEntries-remainingComments >= catalog.MinEmptiedEntries
}
