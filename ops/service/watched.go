package service

// A table that is imported from a watched file belongs to that file. If "postraft put virtual jobs@example.com ann@example.com" succeeded,
// the next import of the file would delete the alias, and its mail would bounce. So every node refuses such a change, and names the file.
//
// Two kinds of change stay allowed:
//
//   - Notes and temporary values, such as bans and holiday forwards, because an import leaves them in place.
//   - Imports and restores, with which an operator confirms a refused file, or bridges the time until a damaged one is repaired.

import (
	"fmt"
	"strings"

	"postraft/ops/api"
	"postraft/ops/tables"
)

// guardFileOwnership refuses a change of entries that the next import of a watched file would overwrite.
func guardFileOwnership(r *inspection) error {
	if r.options.OverrideSource {
		return nil
	}
	if r.plan.IsImportOrRestore() && !r.options.IsEdit {
		return nil
	}
	return r.eachTable(func(table *tables.TableChange) error {
		refusal := r.session.service.checkNotWatched(table.Name)
		if refusal == nil {
			return nil
		}
		// The verdict rests on the old values, so the commit must depend on them. A deletion that only ends a ban then passes too.
		table.Changes()
		if table.KeepsPermanentValues() {
			return nil
		}
		if r.plan.IsApply() {
			return api.Classify(refusal).Advise("change the watched file, and export the table into the directory again, with --notes")
		}
		return refusal
	})
}

// checkNotWatched returns an error if some node imports a table from a watched file.
func (s *Service) checkNotWatched(table string) error {
	files := s.watchedFilesOf(table)
	if files == "" {
		return nil
	}
	cause := fmt.Sprintf("table %s is imported from the file %s", table, files)
	refusal := api.Errorf(api.Refused, "%s, whose next import would undo the change", cause).WithCause("%s", cause)
	return refusal.Because(api.ReasonFileOwned).About(api.Subject{Table: table})
}

// watchedFileWarning returns the warning for an allowed change of a table that some node imports from a watched file. ok is false if no
// node does.
func (s *Service) watchedFileWarning(table string) (warning api.Warning, ok bool) {
	files := s.watchedFilesOf(table)
	if files == "" {
		return api.Warning{}, false
	}
	return api.Warning{
		Kind:  api.WarnWatchedFile,
		Table: table,
		Text:  fmt.Sprintf("table %s is imported from the file %s, so the next import will undo this change", table, files),
	}, true
}

// watchedFilesOf names the files from which nodes import a table, as in "/etc/postfix/virtual on mx1". It returns "" if there are none.
func (s *Service) watchedFilesOf(table string) string {
	var files []string
	for _, file := range s.config.WatchedFiles() {
		if file.Table == table {
			files = append(files, file.Path+" on "+file.Node)
		}
	}
	return strings.Join(files, " and ")
}
