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
// The goroutine of Watcher.Run owns the edits and the results of their tests. After each check it publishes a map of the logins, which is
// never modified afterwards. The exported methods use that map, so any goroutine may call them.

import (
	"slices"

	"postraft/dict"
	"postraft/dict/source"
)

// A fileLogin describes the login in one of Postfix's files.
type fileLogin struct {
	login           string // see source.Source.Login
	isRefusedInTest bool   // the server has refused it in the test of an edit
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
	logins := map[string]fileLogin{}
	for table, from := range sources {
		if login := w.latestPostfixLogin(from); login != "" {
			logins[table] = fileLogin{login: login, isRefusedInTest: w.refusals[login] != nil}
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.logins = logins
}

// latestPostfixLogin returns the login in the file of Postfix from which a source is derived, or "" if none is known.
func (w *Watcher) latestPostfixLogin(from source.Source) string {
	// The edits of alias.cf are stored under the path of the agent's duplicate of it, such as alias.cf.postraft.
	duplicate, hasDuplicate := from.Duplicate()
	if !hasDuplicate {
		return ""
	}
	latest := w.edits[duplicate.Path]
	if latest == nil {
		return ""
	}
	return latest.postfixLogin
}

func (w *Watcher) publishedLogins() map[string]fileLogin {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.logins
}

// TablesWithSameLogin returns a raft table, and all others for which Postfix's files have the same login, sorted.
func (w *Watcher) TablesWithSameLogin(table string) []string {
	logins := w.publishedLogins()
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
	file, isKnown := w.publishedLogins()[table]
	if !isKnown {
		return false
	}
	if file.isRefusedInTest {
		return true
	}
	// The syncs may not have reached each table yet, so any with the same login is enough.
	return slices.ContainsFunc(w.TablesWithSameLogin(table), func(other string) bool {
		return w.config.HasRefused(other, file.login)
	})
}
