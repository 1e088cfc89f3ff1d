package adopted

// A migration keeps two files beside main.cf: its record, and the table of package lagfilter. Configuration management that purges
// the directory deletes them, often in the same run that restores the old main.cf.

import (
	"path/filepath"
	"slices"
	"strings"

	"postraft/ops/adopt/migration"
	"postraft/ops/api"
	"postraft/ops/host/fsutil"
	"postraft/ops/postfix/lagfilter"
)

// hasLostRecord reports whether a directory that had a record still has an instance of Postfix, but no record.
func hasLostRecord(dir string) bool {
	return fsutil.IsMissing(filepath.Join(dir, migration.RecordFile)) && !fsutil.IsMissing(filepath.Join(dir, "main.cf"))
}

// compareOwnFiles returns a difference if a migrated instance lacks one of the two files.
func compareOwnFiles(in instance) []migration.Difference {
	needsFilter := slices.ContainsFunc(in.record.Assignments, func(a migration.Assignment) bool {
		return strings.Contains(in.live.Value(a.Parameter), lagfilter.FileName)
	})
	switch {
	case hasLostRecord(in.dir):
		return []migration.Difference{{Text: migration.RecordFile + " was deleted, so Postfix may be reading outdated files"}}
	case needsFilter && fsutil.IsMissing(filepath.Join(in.dir, lagfilter.FileName)):
		text := lagfilter.FileName + " was deleted, so mail for a new recipient bounces while its mirror lags"
		return []migration.Difference{{Text: text, Impact: api.ImpactRejected}}
	default:
		return nil
	}
}
