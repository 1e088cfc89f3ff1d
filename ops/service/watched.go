package service

// A table that is imported from a watched file belongs to that file. If "postraft put virtual jobs@example.com ann@example.com" succeeded,
// the next import of the file would delete the alias, and its mail would bounce. So every node refuses such a change, and names the file.
//
//	change                                   verdict
//	put, delete, undo, apply                 refused
//	import                                   refused, unless the file is missing or refused, or the table is missing
//	drop, rename                             refused, unless the file is missing or refused
//	restore                                  allowed, because it must work after a disaster
//	note                                     allowed, because an import of the file leaves it in place
//	temporary value, such as a forward       allowed for the same reason, unless the Postfix on some relay reads the file itself
//	temporary value in an access table       always allowed, because a ban is useful even if one relay lacks it
//
// A caller overrides these refusals with --force. postmap(1) does not write through the service, so package watchedfiles checks it.

import (
	"bytes"
	"fmt"
	"strings"

	"postraft/cluster"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/postfix/catalog"
	"postraft/ops/tables"
)

// guardFileOwnership refuses a change that the next import of a watched file would revert, or that a relay would ignore.
func guardFileOwnership(r *inspection) error {
	way := r.plan.Way()
	isRestore := way == fsm.WayRestore || way == fsm.WaySnapshot
	isWatcher := way == fsm.WayWatchFile && r.session.rights.IsJob() // "postraft table watch-file" uses this label too.
	if r.options.OverrideSource || isRestore || isWatcher {
		return nil
	}
	return r.eachTable(func(table *tables.TableChange) error {
		refusal := r.session.service.checkNotWatched(table.Name)
		if refusal == nil || r.standsInForFile(table) {
			return nil
		}
		if table.Structural && table.After() == nil {
			return api.Classify(refusal).AdviseUnchanged("stop watching the file first; if its host is down, repeat the command with --force")
		}
		// The verdict rests on the old values, so the commit must depend on them. A deletion that only ends a ban then passes too.
		table.Changes()
		if table.KeepsPermanentValues() {
			return r.session.service.checkTemporaryValues(table)
		}
		if r.plan.IsApply() {
			return api.Classify(refusal).Advise("change the watched file, and export the table into the directory again, with --notes")
		}
		return refusal
	})
}

// standsInForFile reports whether a change is an import into a table that its watched file cannot fill at present. With such an import, an
// operator confirms a refused file, or keeps mail flowing until a damaged one is repaired.
func (r *inspection) standsInForFile(table *tables.TableChange) bool {
	way := r.plan.Way()
	isImport := way == fsm.WayImport || way == fsm.WayMerge || way == fsm.WayWatchFile
	if !isImport || r.options.IsEdit || r.session.rights.IsJob() {
		return false
	}
	return table.Creates || r.session.service.config.IsFileMissingOrRefused(table.Name)
}

// wouldWatcherRevert reports whether a command drops or renames a table that its watched file would then create again.
func (s *Service) wouldWatcherRevert(command fsm.Body) bool {
	var table string
	switch command := command.(type) {
	case *fsm.Drop:
		table = command.Table
	case *fsm.Rename:
		table = command.Table
	default:
		return false
	}
	return s.watchedFilesOf(table) != "" && !s.config.IsFileMissingOrRefused(table)
}

// checkTemporaryValues returns an error if a change of a watched table writes a temporary value that some relay would ignore.
func (s *Service) checkTemporaryValues(table *tables.TableChange) error {
	file, isIgnored := s.fileWithoutTemporaryValues(table.Name)
	if !isIgnored {
		return nil
	}
	for change := range table.Changes() {
		if addsTemporaryValue(change) {
			cause := fmt.Sprintf("Postfix on %s reads the file %s instead of table %s", file.Node, file.Path, table.Name)
			return api.ReasonFileOwned.Errorf("%s, and would ignore a temporary entry", cause).
				About(api.Subject{Table: table.Name}).
				AdviseUnchanged("put the entry into that file, and remove it there when it ends; " +
					"or, to have it on the other relays only, repeat the command with --force")
		}
	}
	return nil
}

// fileWithoutTemporaryValues returns a watched file of a table that the Postfix on its host reads itself, other than as an access table.
func (s *Service) fileWithoutTemporaryValues(table string) (file cluster.WatchedFile, isFound bool) {
	for _, file := range s.config.WatchedFiles() {
		if file.Table != table {
			continue
		}
		uses := s.config.Relays.UsesOfFile(file.Node, file.Path)
		isAccessTable := catalog.HasRole(uses, catalog.Access) || catalog.HasRole(uses, catalog.Postscreen)
		if len(uses) > 0 && !isAccessTable {
			return file, true
		}
	}
	return cluster.WatchedFile{}, false
}

// addsTemporaryValue reports whether a change gives its key a new temporary value, or prolongs one. Ending one is always allowed.
func addsTemporaryValue(change fsm.Change) bool {
	before, after := change.OldItem(), change.NewItem()
	if !after.IsTemporary() {
		return false
	}
	return after.Expires.After(before.Expires) || !bytes.Equal(before.Temporary.Value, after.Temporary.Value)
}

// checkNotWatched returns an error if some node imports a table from a watched file.
func (s *Service) checkNotWatched(table string) error {
	files := s.watchedFilesOf(table)
	if files == "" {
		return nil
	}
	cause := fmt.Sprintf("table %s is imported from the file %s", table, files)
	refusal := api.ReasonFileOwned.Errorf("%s, whose next import would undo the change", cause).WithCause("%s", cause)
	return refusal.About(api.Subject{Table: table})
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
