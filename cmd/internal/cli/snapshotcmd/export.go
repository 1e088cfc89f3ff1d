package snapshotcmd

// This file implements "postraft snapshot export", which gets tables out of a backup when there is no cluster to restore it to.
// The whole file is verified before anything is written, so a damaged backup never yields a partial table.

import (
	"context"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/cmderr"
	"postraft/cmd/internal/cli/tableexport"
	"postraft/dict"
	"postraft/dict/base/safefile"
	"postraft/dict/csvtable"
	"postraft/dict/fallback"
	"postraft/dict/tablefile"
	"postraft/fsm"
	"postraft/fsm/export"
	"postraft/ops/api"
	"postraft/ops/route/conf"
)

type exportCommand struct {
	*app.App
	tableexport.Flags
}

func newExportCommand(a *app.App) *cobra.Command {
	c := &exportCommand{App: a}
	cmd := &cobra.Command{
		Use:   "export FILE|- TABLE | FILE|- --all DIR",
		Short: "Print a table from a snapshot file, without an agent",
		Long: `Prints a table from a snapshot file, as "postraft table export" would have printed it when the file was saved. The command
needs no agent, and reads the files of all earlier versions. If the file is damaged or does not contain the table, it prints
only an error, and exits with 65.

With --all, it writes a file for each table into DIR, and replaces files of the same names. Only their owner can read them.
Caches, tables that were synchronized from a source, and tables of passwords are left out, but you can export them by name.
If the file does not say what Postfix used a table for, only a name with "passw" or "sasl" identifies a table of passwords.

Tokens and the fallback copies of SQL and LDAP tables are never exported.`,
		Example: `  postraft snapshot export /var/backups/postraft.snap virtual_alias | grep alice
  postraft snapshot export /var/backups/postraft.snap --all tables`,
		Args: app.ExactArgs(2),
		RunE: a.RunE(c.run),
	}
	c.Flags.AddTo(cmd)
	return cmd
}

func (c *exportCommand) run(_ context.Context, args []string) error {
	snapshot, err := readSnapshotFile(c.App, args[0])
	if err != nil {
		return err
	}
	write := func(out io.Writer, table string, format tablefile.Options) error {
		return writeSnapshotTable(out, snapshot, table, format)
	}
	if c.All {
		return c.exportAll(snapshot, args[1], write)
	}
	return tableexport.WriteTable(c.App, c.Out, args[1], c.Format, write)
}

// exportAll writes the tables into a directory. The files are as private as a backup, because a table of passwords may go unrecognized.
func (c *exportCommand) exportAll(snapshot *fsm.Snapshot, dir string, write tableexport.TableWriter) error {
	excluded := tableexport.Exclusions{Sources: snapshot.Sources, Passwords: passwordTables(snapshot)}
	selection, err := tableexport.Select(exportableTables(snapshot), excluded)
	if err != nil {
		return cmderr.AsMissingTable(err)
	}
	// Overwrite keeps a new file from inheriting the permissions of the one that it replaces.
	options := safefile.Options{IfExists: safefile.Overwrite, Mode: 0o600}
	return tableexport.WriteDir(c.App, dir, selection, options, write)
}

// passwordTables returns the tables that are known to hold passwords, or whose names suggest it.
func passwordTables(snapshot *fsm.Snapshot) []string {
	var names []string
	for name := range snapshot.State.Each() {
		if conf.HoldsPasswords(name, snapshot.UsedBy[name]) {
			names = append(names, name)
		}
	}
	return names
}

// writeSnapshotTable writes one table of a snapshot as postmap source text or as CSV.
func writeSnapshotTable(out io.Writer, snapshot *fsm.Snapshot, name string, format tablefile.Options) error {
	table, exists := snapshot.State.Table(name)
	if !exists {
		return notInSnapshotError(snapshot, name)
	}
	if err := checkExportable(name, table); err != nil {
		return err
	}

	if !format.IsCSV("") {
		text := export.Text{Table: table, Notes: format.Notes}
		return text.Write(out)
	}
	if err := tableexport.CheckFitsCSV(name, table.Type); err != nil {
		return err
	}
	// After(nil) yields all entries and, unlike All, does not allocate each key.
	items := table.WithItems(table.After(nil))
	return csvtable.Write(out, csvtable.ItemRows(items), format.CSV.Separator)
}

// checkExportable refuses the tables that postraft keeps for itself: the API tokens, and the fallback copies, which store the
// answers of an SQL or LDAP server for an outage. Both hold private data in a form that Postfix cannot use.
func checkExportable(name string, table *fsm.Table) error {
	if dict.IsReserved(name) {
		return api.Errorf(api.BadData, "table %s contains the API tokens, which are never exported", name)
	}
	if fallback.IsCopy(name, table.Item) {
		return api.Errorf(api.BadData, "table %s is the fallback copy of an SQL or LDAP table, which is never exported", name).
			Advise("use a backup of that database")
	}
	return nil
}

// exportableTables describes the tables that checkExportable accepts, sorted by name.
func exportableTables(snapshot *fsm.Snapshot) []fsm.TableInfo {
	var exportable []fsm.TableInfo
	for _, info := range snapshot.State.Tables() {
		table, _ := snapshot.State.Table(info.Name)
		if checkExportable(info.Name, table) == nil {
			exportable = append(exportable, info)
		}
	}
	return exportable
}

func notInSnapshotError(snapshot *fsm.Snapshot, name string) error {
	var names []string
	for _, info := range exportableTables(snapshot) {
		names = append(names, info.Name)
	}
	if len(names) == 0 {
		return api.Errorf(api.BadData, "the snapshot contains no table %s, nor any other table to export", name)
	}
	return api.Errorf(api.BadData, "the snapshot contains no table %s", name).Advise("choose one of: %s", strings.Join(names, ", "))
}
