package mirror

import (
	"fmt"
	"strings"

	"postraft/ops/api"
	"postraft/ops/host/task"
)

// maxLMDBKey is the length of the longest key in an lmdb table. LMDB allows 511 bytes, and Postfix appends a null byte. At a longer
// key, postmap(1) gives up on the whole table.
const maxLMDBKey = 510

// omissions counts the entries of a table that its mirror lacks. One entry must not keep all others from being updated.
type omissions struct {
	unreadable int // postmap's syntax cannot express them
	tooLong    int // the database cannot store their keys
}

// canStore reports whether a type of database can store a key.
func canStore(databaseType string, key []byte) bool {
	return databaseType != "lmdb" || len(key) <= maxLMDBKey
}

// err describes the omissions without naming a key. It returns nil if there are none.
func (o omissions) err() error {
	var causes []string
	if o.tooLong > 0 {
		causes = append(causes, fmt.Sprintf("keys longer than the %d bytes that lmdb can store: %d", maxLMDBKey, o.tooLong))
	}
	if o.unreadable > 0 {
		causes = append(causes, fmt.Sprintf("entries that postmap(1) cannot read: %d", o.unreadable))
	}
	if len(causes) == 0 {
		return nil
	}
	return api.Errorf(api.BadData, "%s", strings.Join(causes, "; ")).Advise("all other entries are mirrored; correct or delete these")
}

// reportOmissions sets or clears the warning about the entries that the last write has skipped.
func (m *Mirror) reportOmissions(omitted omissions) {
	warnings := m.Warnings
	if warnings == nil {
		warnings = &task.Warnings{Logger: m.Logger}
	}
	effect := fmt.Sprintf("mirror %s skips some entries of table %s", m.Target, m.Table)
	warnings.Report(task.Failure{Effect: effect}, omitted.err())
}
