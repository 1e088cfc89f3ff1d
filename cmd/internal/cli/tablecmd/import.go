package tablecmd

import (
	"context"
	"fmt"
	"iter"
	"time"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/screen"
	"postraft/dict"
	"postraft/dict/tablefile"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/tables"
)

// progressStep is the number of entries between two updates of the progress bar.
const progressStep = 1024

type importCommand struct {
	*app.App
	textOptions dict.SourceOptions
	format      tablefile.Options
	options     tables.ImportOptions
	maxChange   float64
}

func newImportCommand(a *app.App) *cobra.Command {
	c := &importCommand{App: a}
	cmd := &cobra.Command{
		Use:   "import NAME FILE|-",
		Short: "Replace the content of a table from a file",
		Long: `Atomically replaces the content of a table with the postmap source text in FILE, and creates the table if necessary.
Keys are folded to lower case, as by postmap(1). The whole import is refused if a line is invalid, or if a key appears twice
with different values. A cidr, regexp or pcre table stores its rules as written, and the import is refused if Postfix would
skip or warn about any of them.

A file named *.csv or *.tsv is read as CSV, as is any file with --format csv or another CSV flag. Its columns are key and
value, unless the header or --columns says otherwise. The command reports which columns it has used. For a cidr table,
--value gives the result for a list of bare networks.

An import changes permanent values. Temporary entries stay in place, and the keys that remain keep their notes. The CSV columns
note and expires set notes and add temporary entries. With --notes, the comment directly above an entry of source text
becomes its note.

If the import deletes or reverts what others have changed since the last one, it lists those entries. On a terminal, it asks
first, unless it has --force.

Without --force, an import is refused if it would:

  - delete all entries, or more than the table's --max-removal (by default
    half) from a table of at least 20;
  - add entries with an empty key or value;
  - fill a hash table with lines that look like rules (use --type for those);
  - create a table from a text with neither entries nor comments;
  - break mail, if the table has --on-problem refuse;
  - change a table that is synchronized from a source, whose next sync
    reverts the import;
  - change a table that has a watched file, unless that file is missing or
    refused.

The import is retried if the leader or this host's agent restarts. After --timeout it exits 75. The table then has either its
old or its new content, and it is safe to import again.`,
		Example: `  postraft table import virtual_alias /etc/postfix/virtual
  postraft table import relay_recipients mailboxes.csv --columns PrimarySmtpAddress+EmailAddresses
  postraft table import virtual_alias groups.csv --columns Group,Member --duplicates join
  postraft table import blocked networks.txt --type cidr --value REJECT`,
		Args:              app.ExactArgs(2),
		ValidArgsFunction: a.CompleteTable,
		RunE:              a.RunE(c.run),
	}
	a.AddWaitAllFlag(cmd)
	addTextFlags(cmd, &c.textOptions)
	addFormatFlags(cmd, &c.format)
	app.AddDryRunFlag(cmd, &c.options.DryRun)
	addMaxChangeFlag(cmd, &c.maxChange)
	flags := cmd.Flags()
	flags.StringVar(&c.options.Type, "type", dict.TypeHash, "`type` of the table, if it is new: "+tableTypesHelp+aliasesTypeHelp)
	flags.BoolVar(&c.options.Merge, "merge", false, "add and replace entries, but delete none")
	flags.BoolVar(&c.options.UTF8, "utf8", false, "revert an earlier --no-utf8")
	flags.BoolVar(&c.options.Force, "force", false, "import without a question, and despite "+app.ForceImportHelp)
	cmd.MarkFlagsMutuallyExclusive("utf8", "no-utf8")
	return cmd
}

func (c *importCommand) run(ctx context.Context, args []string) error {
	name, file := args[0], args[1]
	if err := dict.CheckTableName(name); err != nil {
		return err
	}
	current, err := c.currentTable(ctx, name)
	if err != nil {
		return err
	}
	c.adaptOptions(current)
	content, err := loadFile(ctx, c.App, file, c.options.Type, c.textOptions, c.format)
	if err != nil {
		return err
	}

	c.options.MayBeEmpty = !content.IsBlank()
	c.options.Annotations = content.Annotations
	// With the digest, the agent can skip an import that changes nothing. Computing it takes time,
	// which is wasted if the sizes already differ.
	sameSize := current.Entries == content.Len() && current.Bytes == content.Bytes()
	if sameSize || dict.IsPattern(c.options.Type) {
		c.options.Digest = packed.DigestOf(content.All()).String()
	}

	confirmed, err := c.confirmDrift(ctx, name, content)
	if err != nil {
		return err
	}
	result, wasUnknown, err := c.send(ctx, c.Reviewed(c.Client()), name, c.options, content)
	if err != nil {
		return err
	}
	if result.Was == 0 {
		c.warnIfMistyped(ctx, name)
	}
	if !isConfirmed(result.Drift, confirmed) {
		c.warnOfDrift(result)
	}
	var undoFlags []string
	if c.ShowsConfirmations() {
		undoFlags = c.UndoFlags(ctx, name)
	}
	done := c.DescribeImport(fmt.Sprintf("Imported %s into %s", app.DescribeInput(file), name), result, undoFlags...)
	if wasUnknown && !result.Differs {
		done = app.Confirmationf("Table %s now has the content of %s.", name, app.DescribeInput(file))
	}
	if err := c.PrintImport(done, api.ImportReply{ImportResult: result, Reading: api.ReadingOf(content)}); err != nil {
		return err
	}
	return c.WaitAllIfRequested(ctx, result.Index)
}

// currentTable describes the table to import into. Rules of a given --type can be parsed without
// asking the agent, so the description is then zero.
func (c *importCommand) currentTable(ctx context.Context, name string) (fsm.TableInfo, error) {
	if dict.IsPattern(c.options.Type) {
		return fsm.TableInfo{}, nil
	}
	return c.TableOrEmpty(ctx, name)
}

// adaptOptions takes the type and the key folding from the current table, unless flags set them.
func (c *importCommand) adaptOptions(current fsm.TableInfo) {
	if !c.FlagGiven("type") {
		c.options.Type = current.Type
	}
	c.options.Type, c.textOptions = c.textOptions.ForType(c.options.Type)
	c.options.NoUTF8 = c.textOptions.NoUTF8
	c.textOptions.NoUTF8 = c.options.TakesBytes(current.Settings.Settings)
}

// send imports the content, and retries as retryBulk does.
func (c *importCommand) send(ctx context.Context, agent *client.Client, name string, options tables.ImportOptions,
	content dict.Content) (result tables.ImportResult, wasUnknown bool, err error) {
	return retryBulk(ctx, c.BulkTimeout(content.Bytes()), "import", func(timeout time.Duration) (tables.ImportResult, error) {
		bar := c.StartProgress("sending", int64(content.Len()), screen.CountItems)
		defer bar.Finish()
		importer := client.ChangeLimit{
			Importer: agent.WithTimeout(timeout),
			Percent:  c.maxChange,
		}
		return importer.Import(ctx, name, options, withProgress(content.All(), bar))
	})
}

func withProgress(entries iter.Seq2[[]byte, []byte], bar *screen.Progress) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		count := 0
		for key, value := range entries {
			if !yield(key, value) {
				return
			}
			count++
			if count%progressStep == 0 {
				bar.Add(progressStep)
			}
		}
		bar.Describe("committing")
	}
}
