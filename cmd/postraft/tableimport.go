package main

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/spf13/cobra"

	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/tables"
)

func (a *app) importCmd() *cobra.Command {
	var opts dict.SourceOptions
	var imp tables.ImportOptions
	var maxChange float64
	var cmd *cobra.Command
	cmd = &cobra.Command{
		Use:   "import NAME FILE|-",
		Short: "Make a table equal to postmap source text, or to rules",
		Long: `Makes the table equal to the postmap source text in FILE, in one step for every reader on every node, and creates
it if need be. Keys are folded to lower case as postmap(1) does. A bad line, or a key that comes twice with
different values, refuses the whole import. A table of type cidr, regexp or pcre takes its rules as they stand;
a rule that Postfix would skip or warn about refuses them all.

An import that would remove more than half of a table of 20 entries or more, or all of any table, is refused unless it is
forced. "postraft table set NAME --max-removal" sets another share than half. So is a text of which most lines look like
rules, into a table of fixed keys: give them their --type.

A text without an entry and without a comment makes no new table, as the command that wrote it may have failed. A text of
comments makes an empty one, as "postraft table create" does.

The import goes on when the leader or this host's agent is restarted. After --timeout it exits 75: the table is the old
one or the new one, and a second import finishes it.`,
		Example:           "  postraft table import virtual_alias /etc/postfix/virtual",
		Args:              argCount(2, 2),
		ValidArgsFunction: a.completeTable,
		RunE: action(func(ctx context.Context, args []string) error {
			if err := dict.CheckTableName(args[0]); err != nil {
				return err
			}
			var now fsm.TableInfo
			if !dict.IsPattern(imp.Type) {
				var err error
				if now, err = a.existingTable(ctx, args[0]); err != nil {
					return err
				}
			}
			if !cmd.Flags().Changed("type") {
				imp.Type = now.Type
			}
			imp.Type, opts = opts.ForType(imp.Type)
			imp.NoUTF8 = opts.NoUTF8
			opts.NoUTF8 = imp.TakesBytes(now.Settings.Settings)
			source, err := a.loadTable(args[1], imp.Type, opts)
			if err != nil {
				return err
			}
			imp.MayBeEmpty = !source.IsBlank()
			// The agent skips an import if the table has this digest already. The digest takes time, so leave it out if the
			// sizes differ.
			if dict.IsPattern(imp.Type) || now.Entries == source.Len() && now.Bytes == source.Bytes() {
				imp.Digest = packed.DigestOf(source.All()).String()
			}
			result, err := a.importSource(ctx, args[0], source, imp, maxChange)
			if err != nil {
				return err
			}
			if err := a.printImport(result); err != nil {
				return err
			}
			return a.waitAllIfAsked(ctx, result.Index)
		}),
	}
	sourceFlags(cmd, &opts)
	maxChangeFlag(cmd, &maxChange)
	a.waitAllFlag(cmd)
	cmd.Flags().BoolVar(&imp.Merge, "merge", false, "add and replace entries only, remove none")
	cmd.Flags().BoolVar(&imp.DryRun, "dry-run", false, "count what would change and change nothing")
	cmd.Flags().BoolVar(&imp.Force, "force", false,
		"import even if that removes more entries than --max-removal allows, values are empty, keys look like rules, or a source "+
			"will undo it")
	cmd.Flags().StringVar(&imp.Type, "type", dict.TypeHash, "`kind` of a table that is not there yet: "+tableTypes+orAliases)
	cmd.Flags().BoolVar(&imp.UTF8, "utf8", false, "take back an earlier --no-utf8")
	cmd.MarkFlagsMutuallyExclusive("utf8", "no-utf8")
	return cmd
}

// maxChangeFlag adds the hidden flag --max-change of the versions before 1.0.
func maxChangeFlag(cmd *cobra.Command, percent *float64) {
	cmd.Flags().Func("max-change", "", func(text string) (err error) {
		*percent, err = client.ParsePercent(text)
		return err
	})
	cmd.Flags().MarkHidden("max-change")
}

// importSource imports a table. If the agent or the leader fails meanwhile, it tries again until the timeout ends. This
// is safe, because a second import of the same source changes nothing.
func (a *app) importSource(ctx context.Context, name string, source dict.Content,
	opts tables.ImportOptions, maxChange float64) (tables.ImportResult, error) {
	client, end := a.client(), time.Now().Add(a.bulkTimeout(source.Bytes()))
	var firstErr *api.Error // of the first attempt that may be repeated
	for {
		bar := a.progress("sending", int64(source.Len()), false)
		to := client.ChangeLimit{Importer: client.WithTimeout(max(time.Until(end), time.Second)), Percent: maxChange}
		result, err := to.Import(ctx, name, opts, withProgress(source.All(), bar))
		bar.done()
		var e *api.Error
		switch {
		case err == nil || ctx.Err() != nil || !errors.As(err, &e):
			return result, err
		case e.Kind == api.UnknownOutcome && firstErr == nil:
			firstErr = e.Advise("import it again: a second time finishes it, or finds that nothing is left to do")
		case e.Kind != api.UnknownOutcome && e.Kind != api.Retry && (e.Kind != api.NoAgent || firstErr == nil):
			return result, err
		case firstErr == nil:
			firstErr = e
		}
		if time.Until(end) <= 0 {
			return result, firstErr
		}
		select {
		case <-time.After(importRetry):
		case <-ctx.Done():
			return result, firstErr
		}
	}
}

// importRetry is the pause between two attempts of an import.
const importRetry = 250 * time.Millisecond

// withProgress returns the same entries and moves the bar while they are read.
func withProgress(entries iter.Seq2[[]byte, []byte], bar *progress) iter.Seq2[[]byte, []byte] {
	return func(yield func(k, v []byte) bool) {
		n := 0
		for k, v := range entries {
			if !yield(k, v) {
				return
			}
			if n++; n%1024 == 0 {
				bar.add(1024)
			}
		}
		bar.setText("committing")
	}
}

func (a *app) exportCmd() *cobra.Command {
	return a.withLocal(&cobra.Command{
		Use:   "export NAME",
		Short: "Print a table as postmap source text",
		Long: `Prints the table as postmap source text that imports to the same table. Entries that such text cannot carry, such
as keys with capital letters, are comments for postmap(1) and entries for "postraft table import". Of a table of
rules it prints the text that was imported.`,
		Args:              argCount(1, 1),
		ValidArgsFunction: a.completeTable,
		RunE: action(func(ctx context.Context, args []string) error {
			return a.client().Export(ctx, args[0], a.out)
		}),
	})
}

// printImport prints the result of an import.
func (a *app) printImport(r tables.ImportResult) error {
	if r.Refused != "" {
		fmt.Fprintln(a.err, oneLine("postraft: warning: without --dry-run this would be refused: %s", r.Refused))
	}
	if a.json {
		return printJSON(a.out, r)
	}
	note := ""
	if r.DryRun {
		note = " (dry run: nothing was changed)"
	}
	return a.say("%s: %d added, %d changed, %d removed, %d unchanged%s", r.Table, r.Added, r.Changed, r.Removed, r.Unchanged, note)
}
