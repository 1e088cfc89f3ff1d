package cli

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"postraft/dict/source"
	"postraft/ops/adopt"
	"postraft/ops/api"
	"postraft/ops/sourcesync"
	"postraft/ops/tables"
	"postraft/proxy/postcmd"
)

// maxCheckArgs limits the keys or tables that one comparison takes on the command line.
const maxCheckArgs = 10_000

func newSourceCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "source",
		Short: "Inspect and synchronize tables that come from a source",
		Long: `A source is an SQL or LDAP server, another cluster or a program from which a table is synchronized. Sources are configured
with "source" in postraft.cf, on one or more nodes. One of those, the reader, synchronizes the table periodically.`,
		Example: "  postraft source list",
		Args:    exactArgs(0),
		RunE:    showHelp,
	}
	cmd.AddCommand(newSourceListCommand(a), newSourceSyncCommand(a), newSourceCheckCommand(a), newSourceForgetCommand(a))
	return cmd
}

func newSourceListCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Short:   "List the tables that have a source, and the state of each sync",
		Long:    `Lists the tables that have a source. READER is the node that reads it. The state "follows" means that the last sync has succeeded.`,
		Example: "  postraft source list",
		Args:    exactArgs(0),
		RunE:    a.runE(a.runSourceList),
	}
}

func (a *app) runSourceList(ctx context.Context, _ []string) error {
	states, err := a.client().SourceStates(ctx)
	if err != nil {
		return err
	}
	if a.json {
		return a.printJSON(states)
	}

	g := newGrid("TABLE", "SOURCE", "EVERY", "READ", "ENTRIES", "READER", "STATE")
	for _, state := range states {
		lastSync := dash
		if !state.Read.IsZero() {
			lastSync = time.Since(state.Read).Round(time.Second).String() + " ago"
		}
		g.add(state.Table, state.Source, textOrDash(state.Every), lastSync, state.Entries, textOrDash(state.Reader), describeSourceState(state))
	}
	a.printFittedGrid(g)
	return nil
}

func describeSourceState(state api.SourceState) string {
	switch {
	case state.Error != "":
		return oneLine(state.Error)
	case state.Read.IsZero():
		return "being read"
	default:
		return "follows"
	}
}

// sourceSyncCommand implements "postraft source sync".
type sourceSyncCommand struct {
	*app
	options tables.ImportOptions
}

func newSourceSyncCommand(a *app) *cobra.Command {
	c := &sourceSyncCommand{app: a}
	cmd := &cobra.Command{
		Use:   "sync TABLE",
		Short: "Synchronize a table from its source now",
		Long: `Makes the node that reads the source of a table do so now, and imports the result as "table import" does. It works on
every node.`,
		Example:           "  postraft source sync virtual_alias --dry-run",
		Args:              exactArgs(1),
		ValidArgsFunction: a.completeTable,
		RunE:              a.runE(c.run),
	}
	addDryRunFlag(cmd, &c.options.DryRun)
	cmd.Flags().BoolVar(&c.options.Force, "force", false,
		"synchronize despite the table's --max-removal and --on-problem refuse, empty keys or values, or keys that look like rules; "+
			"also delete the entries that are held because the database may lag, and do not warn of the deletions")
	return cmd
}

func (c *sourceSyncCommand) run(ctx context.Context, args []string) error {
	bar := c.startProgress("reading", unknownTotal, countItems)
	var rowsShown int64
	showRows := func(rows int64) {
		bar.add(int(rows - rowsShown))
		rowsShown = rows
	}
	result, err := c.reviewed(c.client()).SyncSource(ctx, args[0], c.options, showRows)
	bar.finish()
	if err != nil {
		return err
	}
	return c.printImportResult(result)
}

func newSourceForgetCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "forget TABLE",
		Short: "Keep a table without its source",
		Long: `The cluster remembers that a table has a source. If no node defines that source any more, the table counts as stale, and
"status" warns. This command confirms that the source was removed on purpose. The table keeps its entries.

First remove the source from the settings of every node, and reload their agents.`,
		Example:           "  postraft source forget virtual_alias",
		Args:              exactArgs(1),
		ValidArgsFunction: a.completeTable,
		RunE:              a.runE(a.runSourceForget),
	}
}

// sourceForgetResult is what "source forget" prints.
type sourceForgetResult struct {
	Forgotten string `json:"forgotten"` // the name of the table
}

func (a *app) runSourceForget(ctx context.Context, args []string) error {
	table := args[0]
	if err := a.client().ForgetSource(ctx, table); err != nil {
		return err
	}
	done := confirmationf("Forgot the source of %s, which keeps its entries.", table)
	return a.printChange(done, sourceForgetResult{Forgotten: table}, "%s: the table keeps its entries, and has no source any more", table)
}

// sourceCheckCommand implements "postraft source check".
type sourceCheckCommand struct {
	*app
	configDir string
}

func newSourceCheckCommand(a *app) *cobra.Command {
	c := &sourceCheckCommand{app: a}
	cmd := &cobra.Command{
		Use:   "check KIND:FILE [KEY...]",
		Short: "Compare the entries of a source with Postfix's own lookups",
		Long: `Reads all entries from the SQL or LDAP server that FILE describes, as a sync would. Then postmap(1) looks up these keys:
  - up to 5000 of the entries, and similar keys;
  - up to 10000 other values of the columns or attributes that Postfix's
    own query compares;
  - each KEY.

Exits 1 if an answer differs, even in the order of its values, or if no key returns a value. It needs no agent and changes nothing.

With postraft:FILE, it reads the table from each relay of the other cluster, and takes no KEY. Exits 1 if a relay fails.`,
		Example: "  postraft source check mysql:/etc/postraft/virtual.cf info@example.com",
		Args:    rangeArgs(1, maxCheckArgs),
		RunE:    a.runE(c.run),
	}
	addConfigDirFlag(cmd, &c.configDir)
	return cmd
}

func (c *sourceCheckCommand) run(ctx context.Context, args []string) error {
	setting, keys := args[0], args[1:]
	if strings.HasPrefix(setting, "postraft:") {
		return c.checkCluster(ctx, setting, keys)
	}
	return c.checkServer(ctx, setting, keys)
}

// checkServer compares an SQL or LDAP source with Postfix.
func (c *sourceCheckCommand) checkServer(ctx context.Context, setting string, keys []string) error {
	result, err := adopt.CheckSource(ctx, postcmd.Commands(c.configDir), setting, keys)
	if err != nil {
		return err
	}
	if c.json {
		if err := c.printJSON(result); err != nil {
			return err
		}
	} else {
		c.printf("%s: %d entries", result.Source, result.Entries)
		for _, notice := range result.Notices {
			c.printf("%s", oneLine("notice: "+notice))
		}
		c.printComparison("the source", "Postfix", result.Check, result.Differ)
	}
	if !result.Equal() {
		return errDifferent
	}
	return nil
}

// checkCluster reads a table from each relay of another cluster.
func (c *sourceCheckCommand) checkCluster(ctx context.Context, setting string, keys []string) error {
	from, err := source.Parse(setting)
	if err != nil || len(keys) > 0 {
		return api.Errorf(api.Usage, "want postraft:FILE with an absolute path, and no KEY")
	}
	relays, err := sourcesync.CheckRemote(ctx, from)
	if err != nil {
		return err
	}
	if c.json {
		if err := c.printJSON(relays); err != nil {
			return err
		}
	} else {
		c.printGrid(relaysGrid(relays))
	}
	if slices.ContainsFunc(relays, func(relay sourcesync.RemoteCheck) bool { return relay.Error != "" }) {
		return errDifferent
	}
	return nil
}

// relaysGrid lists the answers of another cluster, whose text is not trusted to be printable.
func relaysGrid(relays []sourcesync.RemoteCheck) *grid {
	g := newGrid("RELAY", "TABLE", "TYPE", "ENTRIES", "STATE")
	for _, relay := range relays {
		state := "ok"
		if relay.Error != "" {
			state = oneLine(relay.Error)
		}
		g.add(relay.URL, oneLine(textOrDash(relay.Table)), oneLine(textOrDash(relay.Type)), relay.Entries, state)
	}
	return g
}
