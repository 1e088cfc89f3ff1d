package dbsettings

// This file keeps track of the login in each original.
//
// The agent may use another login for the same table, because it has its own account, or has not accepted an edit yet. But only Postfix's
// login decides whether Postfix's lookups can work.
//
// The goroutine of Watcher.Run reads the files, and tests each edit on the server. After each check, it publishes a map with the login of
// each table. So does Watcher.Receive, when the front end passes on an edited file. The exported methods read only that map, so any goroutine
// may call them. They must be cheap, because each lookup calls them while its server is down.

import (
	"errors"
	"slices"
	"time"

	"postraft/dict"
	"postraft/ops/source"
)

// A postfixLogin is the login in one version of Postfix's file. The zero value means that it is not known.
type postfixLogin struct {
	id        string // see source.Source.Login
	passwords []string
}

// parsePostfixLogin returns the login of a table such as mysql:/etc/postfix/alias.cf, given the text of that file.
func parsePostfixLogin(table dict.Name, fileText []byte) postfixLogin {
	if len(fileText) == 0 {
		return postfixLogin{}
	}
	parser := source.AsFallback(table, fileText) // Only a Source can parse a login.
	return postfixLogin{id: parser.Login(), passwords: parser.Passwords()}
}

// A fileLogin is what the Watcher knows about the login in one of Postfix's files.
type fileLogin struct {
	original dict.Name // such as mysql:/etc/postfix/alias.cf
	modified time.Time // of the version that has this login
	login    postfixLogin

	testedPasswords []string  // those of the last edit with an outcome, or nil if there was none yet
	refusedInTest   time.Time // when the server last refused this login in the Watcher's test of an edit; zero if it has not
}

// publishLogins replaces the published map. sources has the source of each raft table. Only the goroutine of Run may call it.
func (w *Watcher) publishLogins(sources map[string]source.Source) {
	w.mu.Lock()
	defer w.mu.Unlock()
	logins := map[string]fileLogin{}
	for table, from := range sources {
		// The edits of alias.cf are stored under the path of the agent's duplicate of it, such as alias.cf.postraft.
		duplicate, hasDuplicate := from.Duplicate()
		if !hasDuplicate {
			continue
		}
		file := fileLogin{original: duplicate.Original, testedPasswords: w.checkedLogins[table].testedPasswords}
		if latest := w.edits[duplicate.Path]; latest != nil {
			file.modified = latest.original.Modified
			file.login = latest.postfixLogin
			if latest.hasOutcome() {
				file.testedPasswords = file.login.passwords
			}
		}
		// If another host was unreachable, the login may work there, and the failure is an outage.
		refused := w.refusals[file.login.id]
		if refused != nil && !errors.Is(refused.err, source.ErrUnreachable) {
			file.refusedInTest = refused.triedAt
		}
		logins[table] = file
	}
	w.checkedLogins = logins
	w.logins = w.withReceivedFilesLocked(logins)
}

// currentLogins returns the logins that are known, by raft table. The caller must not modify the map.
func (w *Watcher) currentLogins() map[string]fileLogin {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.logins
}

// withReceivedFilesLocked returns the logins of a check, updated from any newer files of the front end. It leaves out unknown logins.
func (w *Watcher) withReceivedFilesLocked(checked map[string]fileLogin) map[string]fileLogin {
	logins := map[string]fileLogin{}
	for table, file := range checked {
		// The front end passes an edited file on just before its first lookup, which does not wait for the next check.
		if fromFrontEnd := w.received[file.original.Map]; fromFrontEnd.Modified.After(file.modified) {
			edited := parsePostfixLogin(file.original, fromFrontEnd.Text)
			if edited.id != file.login.id {
				file.refusedInTest = time.Time{}
			}
			file.login = edited
		}
		if file.login.id != "" {
			logins[table] = file
		}
	}
	return logins
}

// PostfixLogin returns the login in Postfix's file for a raft table; see source.Source.Login.
func (w *Watcher) PostfixLogin(table string) (login string, isKnown bool) {
	file, isKnown := w.currentLogins()[table]
	return file.login.id, isKnown
}

// TablesWithSameLogin returns a raft table, and all others for which Postfix's files have the same login, sorted.
func (w *Watcher) TablesWithSameLogin(table string) []string {
	logins := w.currentLogins()
	tables := []string{table}
	for other, file := range logins {
		if other != table && file.login.id == logins[table].login.id {
			tables = append(tables, other)
		}
	}
	slices.Sort(tables)
	return tables
}

// IsPasswordUntested reports whether Postfix's file for a raft table has got a new password, whose first test has not ended.
func (w *Watcher) IsPasswordUntested(table string) bool {
	file := w.currentLogins()[table]
	if file.testedPasswords == nil {
		return false // The agent has just started, and knows of no earlier password.
	}
	isNew := func(password string) bool { return !slices.Contains(file.testedPasswords, password) }
	return slices.ContainsFunc(file.login.passwords, isNew)
}
