package exporter

// People rename, delete and overwrite the files of a table after its migration: the text, such as /etc/postfix/virtual, and its database,
// virtual.db. Each test here migrates a table, disturbs its files, and exports the table, as "adopt --leave" does.
//
// The export must leave a text from which postmap builds the table, and must not let more users read the entries than before.

import (
	"io/fs"
	"os"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/api"
	"postraft/ops/client"
)

// A migratedTable is a hash table with the entry "ann 1", which the raft table "t" has replaced in one parameter.
type migratedTable struct {
	t         *testing.T
	postfix   *adopttest.Postfix
	parameter string
	text      string // the path of the text
	database  string // the path of the database
	original  adoptedfile.Original
}

// newMigratedTable creates the files of a table with a mode, and notes them as the agent does.
func newMigratedTable(t *testing.T, parameter string, mode fs.FileMode) *migratedTable {
	m := &migratedTable{t: t, postfix: adopttest.NewPostfix(t), parameter: parameter}
	m.original.Type = dict.TypeHash
	builder := "postmap"
	line := "ann 1\n"
	if parameter == "alias_maps" {
		m.original.Type = dict.TypeAliases
		builder = "postalias"
		line = "ann: 1\n"
	}
	m.text = m.postfix.Write("table", line)
	m.database = m.text + ".db"
	_, _, err := m.postfix.Run(t.Context(), builder, nil, "hash:"+m.text)
	adopttest.Must(t, err)
	m.chmod(mode, m.text, m.database)

	m.original.Table = "t"
	m.original.Path = m.text
	m.original.IndexedAs = "hash:" + m.text
	m.original.Permissions = m.original.CurrentPermissions()
	return m
}

func (m *migratedTable) chmod(mode fs.FileMode, paths ...string) {
	for _, path := range paths {
		adopttest.Must(m.t, os.Chmod(path, mode))
	}
}

func (m *migratedTable) remove(paths ...string) {
	for _, path := range paths {
		adopttest.Must(m.t, os.Remove(path))
	}
}

// replaceTextByStub puts a comment that all users can read in place of the text.
func (m *migratedTable) replaceTextByStub() {
	m.postfix.Write("table", "# This table is in postraft.\n")
	m.chmod(0o644, m.text)
}

// export reverts the migration, and returns the plan. names is plan.Options.Names.
func (m *migratedTable) export(agent *client.Client, names map[string]string) *plan.Revert {
	m.t.Helper()
	host := adopttest.Host(m.t, m.parameter+" hash:"+m.text+"=t\nmigrated\n",
		m.parameter+" = proxy:raft:t", "mail_owner = postfix", "alias_database = "+m.aliasDatabase())
	adopttest.AddAgent(m.t, host)
	adopttest.TrackOriginals(m.t, host, m.original)
	revert, err := plan.ForRevert(host, plan.Options{Apply: true, Names: names})
	adopttest.Must(m.t, err)
	export, err := Prepare(m.t.Context(), revert, m.postfix.Run, agent)
	adopttest.Must(m.t, err)
	adopttest.Must(m.t, export.Write(m.t.Context(), m.postfix.Dir))
	return revert
}

func (m *migratedTable) aliasDatabase() string {
	if m.parameter == "alias_maps" {
		return "hash:" + m.text
	}
	return ""
}

// agentWithAnn returns an agent whose raft table has the entry of a migratedTable.
func agentWithAnn(t *testing.T) *client.Client {
	agent := adopttest.Agent(t)
	importTable(t, agent, map[string]string{"ann": "1"})
	return agent
}

// TestExport_RestoresText ensures that a table gets its text back even if its database has all entries.
func TestExport_RestoresText(t *testing.T) {
	t.Parallel()
	agent := agentWithAnn(t)
	for name, disturb := range map[string]func(*migratedTable){
		"text deleted":       func(m *migratedTable) { m.remove(m.text) },
		"both files deleted": func(m *migratedTable) { m.remove(m.text, m.database) },
		"stub":               (*migratedTable).replaceTextByStub,
	} {
		for parameter, want := range map[string]string{"virtual_alias_maps": "ann 1", "alias_maps": "ann: 1"} {
			table := newMigratedTable(t, parameter, 0o644)
			disturb(table)

			table.export(agent, nil)

			text, err := os.ReadFile(table.text)
			adopttest.Must(t, err)
			adopttest.WantEqual(t, name+" in "+parameter, wordsOfEntries(string(text)), want)
		}
	}
}

// TestExport_AliasesIndexedByPostmap ensures that an alias file keeps its format after somebody has run the wrong command on it.
func TestExport_AliasesIndexedByPostmap(t *testing.T) {
	t.Parallel()
	table := newMigratedTable(t, "alias_maps", 0o644)
	table.postfix.Postmap("hash:" + table.text)

	p := table.export(agentWithAnn(t), nil)

	wantAdvice(t, p, "")
	text, err := os.ReadFile(table.text)
	adopttest.Must(t, err)
	adopttest.WantEqual(t, "the text", string(text), "ann: 1\n")
	value, _, err := table.postfix.Run.Lookup(t.Context(), "hash:"+table.text, "ann")
	adopttest.Must(t, err)
	adopttest.WantEqual(t, "the value", value, "1")
}

// TestExport_DeletedBareDatabase ensures that a table which had no text at its migration gets none, even if its database is gone too.
func TestExport_DeletedBareDatabase(t *testing.T) {
	t.Parallel()
	table := newMigratedTable(t, "virtual_alias_maps", 0o600)
	table.remove(table.text)
	table.original = adoptedfile.Original{AdoptedFile: api.AdoptedFile{Table: "t", Path: table.database, Database: "hash:" + table.text}}
	table.original.Permissions = table.original.CurrentPermissions()
	table.remove(table.database)

	table.export(agentWithAnn(t), nil)

	adopttest.WantEqual(t, "the text", adoptedfile.PermissionsOf(table.text), adoptedfile.Permissions{})
	adopttest.WantEqual(t, "the mode of the database", adoptedfile.PermissionsOf(table.database).Mode, 0o600)
}

// TestExport_StubForBareDatabase ensures that the entries of a private database stay private if a public text has taken its place.
func TestExport_StubForBareDatabase(t *testing.T) {
	t.Parallel()
	table := newMigratedTable(t, "virtual_alias_maps", 0o600)
	table.original = adoptedfile.Original{AdoptedFile: api.AdoptedFile{Table: "t", Path: table.database, Database: "hash:" + table.text}}
	table.original.Permissions = table.original.CurrentPermissions()
	table.remove(table.database)
	table.replaceTextByStub()

	table.export(agentWithAnn(t), nil)

	adopttest.WantEqual(t, "the mode of the text", adoptedfile.PermissionsOf(table.text).Mode, 0o600)
	adopttest.WantEqual(t, "the mode of the database", adoptedfile.PermissionsOf(table.database).Mode, 0o600)
}

// TestExport_Modes ensures that both files end with the right mode, whichever of them has survived.
func TestExport_Modes(t *testing.T) {
	t.Parallel()
	const aliases, passwords = "virtual_alias_maps", "smtp_sasl_password_maps"
	secretMode := secretPermissions("postfix").Mode
	deleteBoth := func(m *migratedTable) { m.remove(m.text, m.database) }
	withoutNotes := func(disturb func(*migratedTable)) func(*migratedTable) {
		return func(m *migratedTable) {
			m.original.Permissions = adoptedfile.TablePermissions{}
			disturb(m)
		}
	}
	agent := agentWithAnn(t)
	for name, test := range map[string]struct {
		parameter string
		mode      fs.FileMode // at the migration
		disturb   func(*migratedTable)
		want      fs.FileMode
	}{
		"both deleted":             {parameter: aliases, mode: 0o640, disturb: deleteBoth, want: 0o640},
		"both deleted, not noted":  {parameter: aliases, mode: 0o640, disturb: withoutNotes(deleteBoth), want: 0o644},
		"passwords":                {parameter: passwords, mode: 0o600, disturb: deleteBoth, want: 0o600},
		"passwords, not noted":     {parameter: passwords, mode: 0o600, disturb: withoutNotes(deleteBoth), want: secretMode},
		"public passwords deleted": {parameter: passwords, mode: 0o644, disturb: deleteBoth, want: secretMode},
		"public passwords kept":    {parameter: passwords, mode: 0o644, disturb: func(m *migratedTable) { m.remove(m.text) }, want: 0o644},
		"stub":                     {parameter: aliases, mode: 0o600, disturb: (*migratedTable).replaceTextByStub, want: 0o600},
		"stub, not noted":          {parameter: aliases, mode: 0o600, disturb: withoutNotes((*migratedTable).replaceTextByStub), want: 0o600},
		"stub without a database": {parameter: aliases, mode: 0o600, want: 0o600, disturb: func(m *migratedTable) {
			m.remove(m.database)
			m.replaceTextByStub()
		}},
		"text deleted, database restricted": {parameter: aliases, mode: 0o644, want: 0o600, disturb: func(m *migratedTable) {
			m.remove(m.text)
			m.chmod(0o600, m.database)
		}},
		"database deleted, text restricted": {parameter: aliases, mode: 0o644, want: 0o600, disturb: func(m *migratedTable) {
			m.remove(m.database)
			m.chmod(0o600, m.text)
		}},
	} {
		table := newMigratedTable(t, test.parameter, test.mode)
		test.disturb(table)

		table.export(agent, nil)

		adopttest.WantEqual(t, name+": the text", adoptedfile.PermissionsOf(table.text).Mode, test.want)
		adopttest.WantEqual(t, name+": the database", adoptedfile.PermissionsOf(table.database).Mode, test.want)
	}
}

// TestExport_Owner ensures that a recreated file gets its owner back. local(8) runs the commands of an alias file as that user.
func TestExport_Owner(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("only root can give a file away")
	}
	table := newMigratedTable(t, "alias_maps", 0o640)
	adopttest.Must(t, os.Chown(table.text, 1, 2))
	adopttest.Must(t, os.Chown(table.database, 3, 4))
	table.original.Permissions = table.original.CurrentPermissions()
	table.remove(table.text, table.database)

	table.export(agentWithAnn(t), nil)

	adopttest.WantEqual(t, "the text", adoptedfile.PermissionsOf(table.text), adoptedfile.Permissions{Mode: 0o640, UID: 1, GID: 2})
	adopttest.WantEqual(t, "the database", adoptedfile.PermissionsOf(table.database), adoptedfile.Permissions{Mode: 0o640, UID: 3, GID: 4})
}

// TestExport_PrivateTableToNewPath ensures that a private table stays private if the operator exports it elsewhere with --name.
func TestExport_PrivateTableToNewPath(t *testing.T) {
	t.Parallel()
	table := newMigratedTable(t, "virtual_alias_maps", 0o600)
	newPath := strings.TrimSuffix(table.text, "table") + "new"

	table.export(agentWithAnn(t), map[string]string{"hash:" + newPath: "t"})

	for _, path := range []string{newPath, newPath + ".db"} {
		adopttest.WantEqual(t, path, adoptedfile.PermissionsOf(path), secretPermissions("postfix"))
	}
}

// TestExport_PublicCopyOfDatabase ensures that a private table does not stay readable through a database that was copied into place.
func TestExport_PublicCopyOfDatabase(t *testing.T) {
	t.Parallel()
	table := newMigratedTable(t, "virtual_alias_maps", 0o600)
	table.remove(table.text, table.database)
	table.postfix.Write("table", "other 1\n")
	table.postfix.Postmap("hash:" + table.text)
	table.chmod(0o644, table.text, table.database)

	table.export(agentWithAnn(t), nil)

	adopttest.WantEqual(t, "the mode of the text", adoptedfile.PermissionsOf(table.text).Mode, 0o600)
	adopttest.WantEqual(t, "the mode of the database", adoptedfile.PermissionsOf(table.database).Mode, 0o600)
}
