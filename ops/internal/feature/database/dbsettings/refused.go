package dbsettings

// The proxymap server pauses Postfix's lookups while their password is wrong, so that they do not lock the account. This file tells it which
// logins a server is known to refuse. A login is the hosts, the account and the password.
//
// Only the login in Postfix's own file counts, such as /etc/postfix/alias.cf. The agent may have another account, or still use the previous
// password. It learns of a refusal in one of two ways:
//
//   - If the password was changed on the server first, the syncs with that login fail.
//   - If it was changed in the file first, the Watcher notices that edit, tests it against the server, and the test fails.
//
// That test takes a few seconds, in which one message could lock the account. So a new login is reported as untested until then.
//
// The goroutine of Watcher.Run owns the edits and the results of their tests. After each check it publishes a map of the logins. The
// exported methods use that map, so any goroutine may call them.

import (
	"slices"
	"time"

	"postraft/dict"
	"postraft/dict/source"
)

// A fileLogin describes the login in one of Postfix's files.
type fileLogin struct {
	original dict.Name // such as mysql:/etc/postfix/alias.cf
	modified time.Time // of the version that has this login
	login    string    // see source.Source.Login; empty if it is not known

	testedLogin  string // that of the last edit with an outcome, or empty if there was none yet
	refusedLogin string // equals login if the server has refused that in a test
}

// parsePostfixLogin returns the login of a table such as mysql:/etc/postfix/alias.cf, given the text of that file, or "" if it is unknown.
func parsePostfixLogin(table dict.Name, fileText []byte) string {
	if len(fileText) == 0 {
		return ""
	}
	// Only a Source can parse a login. One of the kind "fallback:" accepts Postfix's file as it is, while the others need more settings.
	parser, err := source.Parse("fallback:" + table.String())
	if err != nil {
		return ""
	}
	parser.Text = string(fileText)
	return parser.Login()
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
		file := fileLogin{original: duplicate.Original, testedLogin: w.logins[table].testedLogin}
		if latest := w.edits[duplicate.Path]; latest != nil {
			file.modified = latest.original.Modified
			file.login = latest.postfixLogin
			if latest.hasOutcome() {
				file.testedLogin = file.login
			}
		}
		if w.refusals[file.login] != nil {
			file.refusedLogin = file.login
		}
		logins[table] = file
	}
	w.logins = logins
}

// currentLogins returns the logins that are known, by raft table.
func (w *Watcher) currentLogins() map[string]fileLogin {
	w.mu.Lock()
	defer w.mu.Unlock()
	logins := map[string]fileLogin{}
	for table, file := range w.logins {
		// The front end passes an edited file on just before its first lookup, which does not wait for the next check.
		if received := w.received[file.original.Map]; received.Modified.After(file.modified) {
			file.login = parsePostfixLogin(file.original, received.Text)
		}
		if file.login != "" {
			logins[table] = file
		}
	}
	return logins
}

// TablesWithSameLogin returns a raft table, and all others for which Postfix's files have the same login, sorted.
func (w *Watcher) TablesWithSameLogin(table string) []string {
	logins := w.currentLogins()
	tables := []string{table}
	for other, file := range logins {
		if other != table && file.login == logins[table].login {
			tables = append(tables, other)
		}
	}
	slices.Sort(tables)
	return tables
}

// IsLoginRefused reports whether the server is known to refuse the login in Postfix's file for a raft table.
func (w *Watcher) IsLoginRefused(table string) bool {
	file, isKnown := w.currentLogins()[table]
	if !isKnown {
		return false
	}
	if file.login == file.refusedLogin {
		return true
	}
	// The syncs may not have reached each table yet, so any with the same login is enough.
	return slices.ContainsFunc(w.TablesWithSameLogin(table), func(other string) bool {
		return w.config.HasRefused(other, file.login)
	})
}

// IsLoginUntested reports whether Postfix's file for a raft table has got a new login, whose first test has not ended.
func (w *Watcher) IsLoginUntested(table string) bool {
	file := w.currentLogins()[table]
	return file.testedLogin != "" && file.login != file.testedLogin
}
