package dbsettings

// The proxymap server pauses Postfix's lookups while their password is wrong, so that they do not lock the account. This file tells it which
// logins a server is known to refuse. A login is the hosts, the account and the password.
//
// Only the login in Postfix's own file counts, such as /etc/postfix/alias.cf. The agent may have another account, or still use the previous
// password. It learns of a refusal in one of two ways:
//
//   - If the password was changed on the server first, the syncs with that login fail.
//   - If it was changed in the file first, the test of that edit fails.

import (
	"slices"

	"postraft/dict/source"
)

// A fileLogin describes the login in one of Postfix's files.
type fileLogin struct {
	login           string // see source.Source.Login
	isRefusedInTest bool
}

// parsePostfixLogin returns the login in an edit of Postfix's file, or "" if that is not known.
func parsePostfixLogin(e *edit) string {
	// The file is parsed as that of a fallback copy, because other sources need settings that Postfix's file lacks.
	asCopy, err := source.Parse("fallback:" + e.duplicate.Original.String())
	if err != nil || len(e.original.Text) == 0 {
		return ""
	}
	asCopy.Text = string(e.original.Text)
	return asCopy.Login()
}

// publishLogins makes the logins of some sources, which are given by raft table, available to other goroutines.
func (w *Watcher) publishLogins(sources map[string]source.Source) {
	logins := map[string]fileLogin{}
	for table, from := range sources {
		duplicate, _ := from.Duplicate() // A source without such a file has no edit either.
		latest := w.edits[duplicate.Path]
		if latest == nil || latest.postfixLogin == "" {
			continue
		}
		logins[table] = fileLogin{
			login:           latest.postfixLogin,
			isRefusedInTest: w.refusals[latest.postfixLogin] != nil,
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.logins = logins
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
