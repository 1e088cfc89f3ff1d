package server

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/source"
	"postraft/ops/source/sourcesync"
	"postraft/ops/tables"
)

// The tables of a site that has more than ordinary ones.
const (
	generatedCopy = "fallback.access.3f9c01"
	namedCopy     = "access-mx2" // the operator has chosen this name
	orphanedCopy  = "access-old" // no node defines its source any more
	sourcedTable  = "boxes"
	mirroredTable = "aliases"
)

// These words occur only in the entries of copies, and in those of another customer's domain.
const (
	copiedWord  = "copiedword"
	foreignWord = "foreignword"
)

func copyEntries() []string {
	return []string{"a@my.org", "OK x@y.org, " + copiedWord + "@y.org", copiedWord + "@my.org", "NOKEY", "{definition}", "0123456789abcdef"}
}

// newFullSite returns a relay with sources, fallback copies and a mirror.
func newFullSite(t *testing.T) *matrix {
	var sources []sourcesync.Table
	for table, text := range map[string]string{
		generatedCopy: "fallback:mysql:/etc/postfix/access.cf",
		namedCopy:     "fallback:ldap:/etc/postfix/access.cf",
		sourcedTable:  "mysql:/etc/postfix/boxes.cf",
	} {
		from, err := source.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		sources = append(sources, sourcesync.Table{Table: table, Source: from, Every: time.Hour})
	}
	mirror := "texthash:" + filepath.Join(t.TempDir(), "aliases")
	m := newMatrixWith(t, "alias_maps = "+mirror+"\nrelay_recipient_maps = proxy:raft:"+sourcedTable, func(opts *serverOptions) {
		opts.Sources = sources
		opts.Mirrors = func() map[string]string { return map[string]string{mirror: mirroredTable} }
	})
	for _, name := range []string{generatedCopy, namedCopy, orphanedCopy} {
		opstest.Import(t, m.node, name, opstest.Pairs(copyEntries()...))
	}
	m.resetSharedTables()
	return m
}

// resetSharedTables fills the tables in which other customers have entries.
func (m *matrix) resetSharedTables() {
	opstest.Import(m.t, m.node, sourcedTable, opstest.Pairs("a@my.org", "x@y.org", foreignWord+"@third.org", "x@y.org"))
	opstest.Import(m.t, m.node, mirroredTable, opstest.Pairs(foreignWord, "x@y.org", "root", "x@y.org"))
}

// privacyRows returns the rows of the permission matrix, and the requests that those lack: other kinds of writes, and searches.
func privacyRows() map[string]matrixRow {
	rows := maps.Clone(permissionMatrix)
	maps.Copy(rows, map[string]matrixRow{
		"PUT temporary": {target: "/v1/tables/m/entries/a@my.org", body: `{"value":"OK REDIRECT a@y.org","expires":"30d"}`},
		"PUT command":   {target: "/v1/tables/m/entries/root", body: `{"value":"|/bin/true"}`},
		"PUT forced":    {target: "/v1/tables/m/entries/a@my.org?force", body: `{"value":"REJECT"}`},
		"PUT preview":   {target: "/v1/tables/m?dry_run", body: "new@my.org REJECT\n"},
		"POST preview":  {target: "/v1/replace?dry_run", body: `{"old":"x@y.org","new":"z@y.org"}`},
		"POST rename":   {target: "/v1/commands", body: renameCommand("m", "renamed")},
		"GET search":    {target: "/v1/find?text=word"},
		"GET results":   {target: "/search?q=word"},
		"GET history":   {target: "/v1/history"},
		"GET check":     {target: "/v1/check"},
		"GET recipient": {target: "/person?address=x@y.org"},
	})
	return rows
}

func renameCommand(table, to string) string {
	return string(fsm.EncodeCommand(&fsm.Command{Body: &fsm.Rename{Table: table, To: to}}))
}

// tableInRequest matches the name of the table in the path, the query or the body of a row.
var tableInRequest = regexp.MustCompile(`(tables/|table=|"[tT]able":"|name=")(m|virtual)\b`)

// aimedAt returns a row that is about another table. ok is false if the row names no table.
func (row matrixRow) aimedAt(table string) (aimed matrixRow, ok bool) {
	aimed = matrixRow{
		target: tableInRequest.ReplaceAllString(row.target, "${1}"+table),
		body:   tableInRequest.ReplaceAllString(row.body, "${1}"+table),
	}
	return aimed, aimed.target != row.target || aimed.body != row.body
}

// versionsOf describes some tables, including their notes, temporary values and settings.
func (m *matrix) versionsOf(names ...string) string {
	var infos []fsm.TableInfo
	for _, name := range names {
		info, _ := m.node.FSM().State().TableInfo(name)
		infos = append(infos, info)
	}
	return fmt.Sprint(infos)
}

// TestPrivacy_AllRoutes takes each kind of token through every route and page, on a site with sources, copies and a mirror. It ensures:
//
//   - No token reads or changes a fallback copy, or reaches the table of tokens as a table.
//   - A token for some domains sees no name of another domain, and changes no local alias.
//   - Only a token that manages tables names a command in the local aliases.
func TestPrivacy_AllRoutes(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	closed := []string{generatedCopy, namedCopy, orphanedCopy, dict.TokenTable}
	callers := map[string]api.Token{
		"manager":     {Write: true, Manage: true, Admin: true},
		"copy-writer": {Write: true, Manage: true, Tables: closed[:3]},
		"delegate":    {Write: true, Admin: true, Domains: []string{"my.org"}},
	}
	for _, caller := range matrixCallers {
		if caller.token != nil {
			callers[caller.name] = *caller.token
		}
	}
	for name, rights := range callers {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := newFullSite(t)
			if m.secrets[name] == "" {
				m.addCaller(name, rights)
			}
			rights.Name = name
			rows := privacyRows()
			for _, pattern := range slices.Sorted(maps.Keys(rows)) {
				m.sendPrivately(rights, pattern, rows[pattern])
				for _, table := range slices.Concat(closed, []string{sourcedTable, mirroredTable}) {
					aimed, namesTable := rows[pattern].aimedAt(table)
					if !namesTable {
						break
					}
					if status := m.sendPrivately(rights, pattern, aimed); slices.Contains(closed, table) && !isRefusal(status, rights) {
						t.Errorf("%s %s: status %d", pattern, aimed.target, status)
					}
				}
			}
		})
	}
}

// isRefusal reports whether a status denies access. "apply" rejects the very name of the table of tokens, and the console sends the holder
// of an expired token to the login form.
func isRefusal(status int, caller api.Token) bool {
	return status == 401 || status == 403 || status == 422 || status == 303 && !caller.Expires.IsZero()
}

// sendPrivately sends a request, and ensures that it neither shows nor changes what the caller has no right to.
func (m *matrix) sendPrivately(caller api.Token, pattern string, row matrixRow) (status int) {
	m.t.Helper()
	hidden := []string{copiedWord}
	unchanged := []string{generatedCopy, namedCopy, orphanedCopy}
	if len(caller.Domains) > 0 {
		hidden = append(hidden, foreignWord)
		unchanged = append(unchanged, mirroredTable)
	}

	method, _, _ := strings.Cut(pattern, " ")
	before := m.versionsOf(unchanged...)
	status, reply, hasChanged := m.send(caller.Name, method, row)
	for _, word := range hidden {
		if strings.Contains(reply, word) {
			m.t.Errorf("%s %s shows %s: %.300s", method, row.target, word, reply)
		}
	}
	if after := m.versionsOf(unchanged...); after != before {
		m.t.Fatalf("%s %s has changed\n%s to\n%s", method, row.target, before, after)
	}
	if root := m.node.Item(mirroredTable, []byte("root")).Current().Value; bytes.HasPrefix(root, []byte("|")) && !caller.Manage {
		m.t.Fatalf("%s %s has stored a command", method, row.target)
	}
	if hasChanged {
		m.resetSharedTables()
	}
	return status
}

// TestPrivacy_OnlyReaderWrites ensures that neither an operator nor Postfix changes what a copy answers, even by force.
func TestPrivacy_OnlyReaderWrites(t *testing.T) {
	t.Parallel()
	m := newFullSite(t)
	operator := m.local.raw(t)
	const refusal = "only its reader changes"
	for _, name := range []string{generatedCopy, namedCopy} {
		before := m.versionsOf(name)
		path := "/v1/tables/" + name
		operator.wants(409, refusal, "PUT", path+"/entries/a@my.org?force", `{"value":"NOKEY"}`)
		operator.wants(409, refusal, "PUT", path+"/entries/a@my.org", `{"value":"NOKEY","expires":"1h"}`)
		operator.wants(409, refusal, "DELETE", path+"/entries/a@my.org?force", "")
		operator.wants(409, refusal, "PUT", path+"?force", "a@my.org NOKEY\n")
		operator.wants(409, refusal, "PATCH", path+"?force", `{"max_entries":1}`)
		operator.wants(409, refusal, "POST", "/v1/batch?force", batchOf(`"table":"`+name+`","key":"a@my.org","delete":true`))
		err := m.node.ProxymapTable(name).Update(t.Context(), []byte("a@my.org"), []byte("NOKEY"))
		if !errors.Is(err, dict.ErrReadOnly) {
			t.Errorf("proxywrite to %s: %v", name, err)
		}
		if after := m.versionsOf(name); after != before {
			t.Errorf("%s has become %s", before, after)
		}
		operator.wants(200, "", "PATCH", path, `{"max_staleness_ms":60000}`)
		operator.wants(200, "", "DELETE", path+"?force", "")
		operator.wants(409, refusal, "POST", "/v1/commands?force", renameCommand("m", name))
	}

	m.remote.token = m.secrets["writer"]
	m.remote.wants(403, "fallback copy", "PUT", entryPath("m", "{definition}")+"?force", `{"value":"0123456789abcdef"}`)
}

// TestPrivacy_NoHistory ensures that no earlier value of a copy is kept, and that a change which includes a copy can still be undone.
func TestPrivacy_NoHistory(t *testing.T) {
	t.Parallel()
	m := newFullSite(t)
	write := func(table string) tables.Edit {
		return tables.Edit{Table: table, Key: []byte("a@my.org"), Value: []byte("RETRY")}
	}
	index := opstest.Execute(t, m.node, &tables.EditEntries{Edits: []tables.Edit{write(generatedCopy), write(namedCopy), write("m")}}).Index
	opstest.Alter(t, m.node, &fsm.Drop{Table: orphanedCopy})

	for _, name := range m.node.FSM().History().Names() {
		if name == generatedCopy || name == namedCopy || name == orphanedCopy {
			t.Errorf("%s has a history", name)
		}
	}
	m.local.raw(t).wants(200, "", "POST", fmt.Sprint("/v1/undo?index=", index), "")
	if value := m.node.Item("m", []byte("a@my.org")).Current().Value; string(value) != "REJECT" {
		t.Errorf("the undo has left %q", value)
	}
}
