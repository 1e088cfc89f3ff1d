// Package filestate names the states of a watched file. Package filewatch determines them, and package sourcesync tells the other nodes.
package filestate

import (
	"slices"
	"strings"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
)

// A State says whether a table has the entries of its file. Nodes exchange these values, so they must not change.
type State string

// The states of a watched file.
const (
	Unread   State = "unread"   // the watcher has just started
	Imported State = "imported" // the last version that was read has been imported
	Delayed  State = "delayed"  // by something that usually passes, such as an election or a writer that has the file open
	Missing  State = "missing"  // the file cannot be found
	Outdated State = "outdated" // this node has never imported the file, and the table may have newer entries
	Failed   State = "failed"   // the file is unreadable or invalid, or its import was refused
)

// After returns the state after an import that has ended with err.
func After(err error) State {
	switch {
	case err == nil:
		return Imported
	case api.HasKind(err, api.Changed):
		return Outdated
	case api.HasKind(err, api.Retry), api.HasKind(err, api.UnknownOutcome):
		return Delayed
	default:
		return Failed
	}
}

// A Poll says what has happened in the cluster before one check of a file.
type Poll struct {
	Index       uint64 // the raft index that the node has applied
	WasRestored bool   // a snapshot has replaced the table since the previous poll

	// IsPublished is true if Postfix on this host reads the file itself, and the table only serves the other relays.
	IsPublished bool

	// NameInMainCF is the type:path under which Postfix reads a published file. Its type may have changed since the watch was set up.
	NameInMainCF dict.Name

	// OwnedVersion is the version of the table if the file is published and no other node watches one for it, and otherwise 0. The file
	// then owns the table: the changes of others are undone, because this host would never see them. Two owners would undo each other's.
	OwnedVersion uint64

	// SharedTable is the table if another node watches a file for it too, and otherwise nil.
	SharedTable *fsm.Table

	// ListsRecipients is true if a published table lists recipients or domains, and not, for example, blocked senders.
	ListsRecipients bool
}

// A Report is the outcome of a Poll.
type Report struct {
	State State

	// ReadAt is the Index of the latest poll that has found in the file what the table has received from it. It does not advance while
	// an edit waits for its import.
	ReadAt uint64

	// IsHeld is true if the State is Delayed on purpose, because the file lacks most entries and a script may still be writing it.
	IsHeld bool

	// IsPublished repeats that field of the Poll.
	IsPublished bool

	// DiffersSince is when the file began to differ from Poll.SharedTable. It is zero if the two are equal, or if there is no such table.
	DiffersSince time.Time
}

// PublishCommand returns the command with which a reset, replaced or restored host publishes the files of some tables again.
func PublishCommand(tables ...string) string {
	return "postraft adopt --apply --keep --watch " + strings.Join(tables, " --watch ")
}

// TablesWithFiles returns the sorted names of those tables whose source is a watched file. sources has the source of each table.
func TablesWithFiles(sources map[string]string) []string {
	var tables []string
	for table, source := range sources {
		if strings.HasPrefix(source, api.WatchedFilePrefix) {
			tables = append(tables, table)
		}
	}
	slices.Sort(tables)
	return tables
}
