package dbsettings

// While a server refuses Postfix's login, the rows on it can change and no sync sees that, so postraft's copies must not answer. Postfix
// does not say why a lookup has failed. This file therefore reports which logins a server has refused to an agent. A login is the hosts,
// the account and the password.
//
// Only the login in Postfix's own file counts, such as /etc/postfix/alias.cf. The agent may have another account, or still use the previous
// password. It learns of a refusal in one of two ways:
//
//   - If the password was changed on the server first, the syncs with that login fail, on this node or on another.
//   - If it was changed in the file first, the Watcher notices that edit, tests it against the server, and the test fails.
//
// That test takes a few seconds, in which one message could lock the account. So a new password is reported as untested until then.
//
// The goroutine of Watcher.Run owns the edits and the results of their tests. After each check it publishes a map of the logins. The
// exported methods use that map, so any goroutine may call them.

import (
	"errors"
	"maps"
	"slices"
	"time"

	"postraft/dict"
	"postraft/dict/source"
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
	// Only a Source can parse a login. One of the kind "fallback:" accepts Postfix's file as it is, while the others need more settings.
	parser, err := source.Parse("fallback:" + table.String())
	if err != nil {
		return postfixLogin{}
	}
	parser.Text = string(fileText)
	return postfixLogin{id: parser.Login(), passwords: parser.Passwords()}
}

// A fileLogin is what the Watcher knows about the login in one of Postfix's files.
type fileLogin struct {
	original dict.Name // such as mysql:/etc/postfix/alias.cf
	modified time.Time // of the version that has this login
	login    postfixLogin

	testedPasswords []string // those of the last edit with an outcome, or nil if there was none yet
	refusedInTest   string   // equals login.id if the server has refused that login in a test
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
		file := fileLogin{original: duplicate.Original, testedPasswords: w.logins[table].testedPasswords}
		if latest := w.edits[duplicate.Path]; latest != nil {
			file.modified = latest.original.Modified
			file.login = latest.postfixLogin
			if latest.hasOutcome() {
				file.testedPasswords = file.login.passwords
			}
		}
		// If another host was unreachable, the login may work there, and the failure is an outage.
		if refused := w.refusals[file.login.id]; refused != nil && !errors.Is(refused.err, source.ErrUnreachable) {
			file.refusedInTest = file.login.id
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
		if file.login.id != "" {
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

// A refusalReport says that a server refuses a login to one agent.
type refusalReport struct {
	login string // see source.Source.Login
	node  string // the ID of the node whose syncs fail; empty for a test by this Watcher
}

// RefusedSince reports whether a server refuses the login in Postfix's file for a raft table to some agent, and when this agent has learned
// of that. If several agents are refused, the time is that of the latest report.
func (w *Watcher) RefusedSince(table string) (since time.Time, isRefused bool) {
	logins := w.currentLogins()
	file, isKnown := logins[table]
	if !isKnown {
		return time.Time{}, false
	}
	for _, report := range w.refusalReports(logins) {
		if report.login != file.login.id {
			continue
		}
		if learnedAt := w.learn(report); learnedAt.After(since) {
			since = learnedAt
		}
	}
	return since, !since.IsZero()
}

// refusalReports returns the present reports about the logins of some raft tables. A report may occur several times.
func (w *Watcher) refusalReports(logins map[string]fileLogin) []refusalReport {
	var reports []refusalReport
	for table, file := range logins {
		if file.login.id == file.refusedInTest {
			reports = append(reports, refusalReport{login: file.login.id})
		}
		for _, node := range w.config.RefusedNodes(table, file.login.id) {
			reports = append(reports, refusalReport{login: file.login.id, node: node})
		}
	}
	return reports
}

// learn returns when this agent has first seen a report, which may be now.
func (w *Watcher) learn(report refusalReport) time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	if _, isKnown := w.learnedAt[report]; !isKnown {
		w.learnedAt[report] = time.Now()
	}
	return w.learnedAt[report]
}

// trackRefusals learns the new reports. It forgets those that have been withdrawn, so that a later refusal of the same login is new again.
func (w *Watcher) trackRefusals() {
	reports := w.refusalReports(w.currentLogins())
	for _, report := range reports {
		w.learn(report)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.DeleteFunc(w.learnedAt, func(report refusalReport, _ time.Time) bool { return !slices.Contains(reports, report) })
}
