package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"postraft/ops/api"
	"postraft/ops/sourcesync"
	"postraft/dict/source"
	"postraft/ops/adopt"
	"postraft/ops/tables"
	"postraft/proxy"
)

func (a *app) sourceCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "source",
		Short: "Show and read the servers and commands that tables follow",
		Long: `Shows and reads the SQL and LDAP servers, other clusters and commands that tables follow, as "source" in postraft.cf
says. The leader reads them by itself.`,
		Args: argCount(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(a.sourceListCmd(), a.sourceSyncCmd(), a.sourceCheckCmd())
	return cmd
}

func (a *app) sourceListCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List the tables that follow a source, and how the leader fares with it",
		Args:  argCount(0, 0),
		RunE: action(func(ctx context.Context, _ []string) error {
			list, err := a.client().SourceStates(ctx)
			if err != nil {
				return err
			}
			if a.json {
				return printJSON(a.out, list)
			}
			rows := [][]any{{"TABLE", "SOURCE", "EVERY", "READ", "ENTRIES", "STATE"}}
			for _, s := range list {
				read, state := "-", "follows"
				if !s.Read.IsZero() {
					read = time.Since(s.Read).Round(time.Second).String() + " ago"
				}
				if s.Error != "" {
					state = s.Error
				} else if s.Read.IsZero() {
					state = "being read"
				}
				rows = append(rows, []any{s.Table, s.Source, s.Every, read, s.Entries, oneLine("%s", state)})
			}
			return columns(a.out, rows)
		}),
	}
}

func (a *app) sourceSyncCmd() *cobra.Command {
	var opts tables.ImportOptions
	cmd := &cobra.Command{
		Use:   "sync TABLE",
		Short: "Make a table equal to its source now",
		Long: `Reads the source of the table on this host, and makes the table equal to it as "table import" does. The source must be in
this host's postraft.cf.`,
		Args:              argCount(1, 1),
		ValidArgsFunction: a.completeTable,
		RunE: action(func(ctx context.Context, args []string) error {
			bar := a.progress("reading", -1, false)
			seen := int64(0)
			r, err := a.client().SyncSource(ctx, args[0], opts, func(rows int64) {
				bar.add(int(rows - seen))
				seen = rows
			})
			bar.done()
			if err != nil {
				return err
			}
			return a.printImport(r)
		}),
	}
	cmd.Flags().BoolVar(&opts.DryRun, "dry-run", false, "count what would change and change nothing")
	cmd.Flags().BoolVar(&opts.Force, "force", false,
		"even if that removes more entries than the table's --max-removal allows, or all of them")
	return cmd
}

func (a *app) sourceCheckCmd() *cobra.Command {
	var configDir string
	cmd := &cobra.Command{
		Use:   "check KIND:FILE [KEY...]",
		Short: "Compare what a source reads with what Postfix finds by the same file",
		Long: `Reads all entries from the SQL or LDAP server of the file, as a source does. Then postmap asks the server for up to 5000
of these keys, for similar keys, and for each KEY. Exit 1 if an answer differs. It needs no agent and changes nothing.

A key that the query for all entries misses is only noticed if you name it.

With postraft:FILE it reads the table from each relay of the other cluster, and takes no KEY. Exit 1 if a relay fails.`,
		Example: "  postraft source check mysql:/etc/postraft/virtual.cf info@example.com",
		Args:    argCount(1, 10000),
		RunE: action(func(ctx context.Context, args []string) error {
			if strings.HasPrefix(args[0], "postraft:") {
				return a.checkRemote(ctx, args)
			}
			r, err := adopt.CheckSource(ctx, proxy.Commands(configDir), args[0], args[1:])
			if err != nil {
				return err
			}
			if a.json {
				err = printJSON(a.out, r)
			} else {
				_, err = fmt.Fprintf(a.out, "%s: %d entries\n", r.Source, r.Entries)
				for _, text := range r.Notices {
					fmt.Fprintln(a.out, oneLine("notice: %s", text))
				}
				a.printCheck("the source", "Postfix", r.Check, r.Differ)
			}
			if err == nil && !r.Equal() {
				err = errQuiet
			}
			return err
		}),
	}
	cmd.Flags().StringVar(&configDir, "config-dir", "",
		"configuration `directory` of the Postfix instance, instead of postconf's own")
	return cmd
}

// checkRemote is "source check" for a table of another cluster.
func (a *app) checkRemote(ctx context.Context, args []string) error {
	from, err := source.Parse(args[0])
	if err != nil || len(args) > 1 {
		return api.Errorf(api.Usage, "want postraft:FILE with an absolute path, and no KEY")
	}
	list, err := sourcesync.CheckRemote(ctx, from)
	if err != nil {
		return err
	}
	rows := [][]any{{"RELAY", "TABLE", "TYPE", "ENTRIES", "STATE"}}
	for _, c := range list {
		rows = append(rows, []any{c.URL, oneLine("%s", cmp.Or(c.Table, "-")), oneLine("%s", cmp.Or(c.Type, "-")), c.Entries,
			oneLine("%s", cmp.Or(c.Error, "ok"))})
		if c.Error != "" {
			err = errQuiet
		}
	}
	if a.json {
		return cmp.Or(printJSON(a.out, list), err)
	}
	return cmp.Or(columns(a.out, rows), err)
}
