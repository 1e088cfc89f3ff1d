// Package adoptcmd implements "postraft adopt", which migrates the tables of a Postfix instance to raft tables, or back. Package adopt plans
// and makes the changes. This package selects the mode from the flags, asks for confirmation, and prints the plan and the result.
package adoptcmd

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/cmderr"
	"postraft/ops/adopt"
	agentconfig "postraft/ops/agent/config"
	"postraft/ops/api"
	"postraft/proxy"
	"postraft/proxy/postcmd"
)

// The values of --lines.
const (
	linesChange   = "change"
	linesBack     = "back"
	linesTemplate = "template"
)

type adoptCommand struct {
	*app.App

	// These are the flags.
	configDir string
	options   adopt.Options
	names     []string
	yes       bool
	leave     bool
	apply     bool
	wait      time.Duration
	verify    bool
	lines     string // linesChange, linesBack, linesTemplate, or empty to print the whole plan

	givenFlags []*pflag.Flag // those on the command line, except --config-dir and the flags that all commands have

	// These are derived from the flags by prepare.
	postfix     postcmd.Postfix
	stepsConfig adopt.StepsConfig

	merges []merge // those that this run has made so far
}

// A progress has what a migration and a revert both know while they run.
type progress struct {
	relay    *adopt.Relay
	settings *adopt.Settings // those from which the plan starts
	steps    *adopt.Steps    // what the operator has to do next

	status   *api.Status // nil if the agent was not reached
	agentErr error       // why status is nil

	// copied is true if the tables were imported, or in a revert written to files.
	copied bool
}

// newProgress returns the progress of a plan that has changed nothing yet. agentErr is nil if the agent has answered.
func newProgress(relay *adopt.Relay, settings *adopt.Settings, agentErr error) *progress {
	p := &progress{relay: relay, settings: settings, agentErr: agentErr}
	if agentErr == nil {
		p.status = &relay.Status
	}
	return p
}

// A migration is one run of "adopt" without --leave.
type migration struct {
	*progress
	*adopt.Migration
}

// isUpdate reports whether the relay is already migrated, and the run adds no table, as after an upgrade of postraft.
func (m *migration) isUpdate() bool {
	return m.relay.IsMigrated() && len(m.Shared()) == 0
}

// New returns the command "postraft adopt".
func New(a *app.App) *cobra.Command {
	c := &adoptCommand{App: a}
	cmd := &cobra.Command{
		Use:   "adopt [--leave] [--apply] [--yes] | adopt --verify TABLE=NAME...",
		Short: "Migrate the tables of a Postfix instance to raft tables, or back",
		Long: `The three common forms are:

  postraft adopt                   show the plan, and change nothing
  postraft adopt --apply           migrate this relay's tables to postraft
  postraft adopt --leave --apply   return Postfix to its original tables

The plan lists the tables that main.cf and master.cf use, and what --apply would do with them.
On a terminal, it lists only the tables that change, unless --verbose is given.

--apply shows the plan, asks for confirmation, and migrates this relay while mail flows. It imports and verifies the tables, and sets
up mirrors (local files that the agent keeps in sync) where Postfix needs them or is faster with them. It then edits and reloads the
configurations of Postfix and the agent. If a step fails, it restores both configurations. On a relay without tables to migrate, it
only connects Postfix to the agent.

You can keep editing a migrated file that only root can write. After postmap, the agent merges the edited keys into the raft table, on
all relays; "postraft merge" says what has become of an edit. To keep a table on this relay alone, specify it with --except.

If another program generates a table, such as a mailing list manager or a hosting control panel, specify it with --watch. Postfix
then keeps reading the file on this host, and the agent publishes each change for the other relays. If a file seems to be generated,
--apply asks on a terminal, and otherwise stops until you give --watch, --except or --force. --watch also hands a migrated table back to
a file that people edit: it first writes the table's changes into that file.

Repeating --apply repairs the relay: it restores the settings that a configuration management tool has overwritten in main.cf,
master.cf or postraft.cf. It warns of the edits of original files that the agent has not merged. With --repair, and without --keep, it
also shows the versions that the agent holds, and merges them. --lines template prints the settings that the tool's templates need.

--leave reverts the migration. It writes the current entries and their notes into the original files, and keeps their previous content
under another name. Temporary entries are left out, unless Postfix would reject an address without them. Without a quorum or an agent,
it uses the last copy on this host, and reports the age of that copy. Every original table, including those on SQL and LDAP servers,
must answer correctly before Postfix is switched to it, unless --force is given.

To migrate by hand, omit --apply. The command then edits no configuration, and prints shell commands for you to run. With --yes, it
imports the tables (or, with --leave, writes the files), and exits 1 if a lookup gives a different result. After you have reconfigured
Postfix, --verify compares the original tables with the results that Postfix gets through proxymap.`,
		Example: `  postraft adopt --apply --only virtual_alias_maps
  postraft adopt --yes --lines change >change.sh`,
		Args: c.checkArgs,
		RunE: a.RunE(c.run),
	}
	c.addFlags(cmd)
	return cmd
}

func (c *adoptCommand) addFlags(cmd *cobra.Command) {
	app.AddConfigDirFlag(cmd, &c.configDir)
	flags := cmd.Flags()
	flags.StringArrayVar(&c.options.Only, "only", nil, "migrate only this `parameter`, table or raft table (repeatable)")
	flags.StringArrayVar(&c.options.Except, "except", nil, "keep this `table` or parameter local; --apply remembers that (repeatable)")
	flags.StringArrayVar(&c.options.Watch, "watch", nil, "with --apply, keep this `table` in use here, and publish its changes (repeatable)")
	flags.StringVar(&c.options.Prefix, "prefix", "", "`prefix` for the names of the raft tables")
	flags.StringArrayVar(&c.names, "name", nil, "`TABLE=NAME` names a raft table, which by default is named after the file (repeatable)")
	flags.BoolVar(&c.options.Alias, "alias", false, "keep the names of proxied tables in main.cf, and print aliases for postraft.cf")
	flags.BoolVar(&c.options.Caches, "caches", false, "also share the caches of verify(8), postscreen(8) and smtp(8); they start empty")
	flags.BoolVar(&c.options.NoNotes, "no-notes", false, "do not import the comments above entries as notes")
	flags.BoolVar(&c.options.Replace, "replace", false, "overwrite existing raft tables whose entries differ, on all relays")
	flags.BoolVar(&c.options.Keep, "keep", false, "use existing raft tables as they are, even if they lack entries of this host")
	flags.BoolVar(&c.apply, "apply", false, "migrate this relay completely: also edit and reload the configurations")
	flags.BoolVar(&c.options.Repair, "repair", false, "with --apply, migrate no further tables, and merge held edits unless --keep is given")
	flags.StringVar(&c.options.MirrorDir, "mirror-dir", "", "with --apply, the `directory` for mirrors (default /var/lib/postraft-mirrors)")
	flags.BoolVar(&c.options.NoMirrors, "no-mirrors", false, "with --apply, set up no mirrors")
	flags.DurationVar(&c.wait, "wait", time.Minute, "with --apply, how long to wait for sessions that use the previous tables")
	flags.BoolVar(&c.yes, "yes", false, "with --apply, do not ask; otherwise only import the tables, or with --leave write the files")
	flags.BoolVar(&c.leave, "leave", false, "migrate back to the original tables, with the current entries")
	flags.BoolVar(&c.options.Force, "force", false, "also migrate files that seem generated; with --leave, use tables that fail verification")
	flags.BoolVar(&c.verify, "verify", false, "only compare the given tables with what proxymap answers for their raft tables")
	flags.BoolVarP(&c.Verbose, "verbose", "v", false, "list every table, note and merged key, and show a diff of main.cf and master.cf")
	flags.StringVar(&c.lines, "lines", "",
		"print only these `lines`: \"change\" (commands to migrate), \"back\" (commands to revert) or \"template\" (settings)")

	cmd.MarkFlagsMutuallyExclusive("keep", "replace")
	cmd.MarkFlagsMutuallyExclusive("apply", "lines")
	cmd.MarkFlagsMutuallyExclusive("mirror-dir", "no-mirrors")
	for _, name := range []string{"yes", "lines", "alias", "leave", "apply", "force"} {
		cmd.MarkFlagsMutuallyExclusive("verify", name)
	}
	for _, name := range []string{
		"only", "except", "watch", "repair", "prefix", "alias", "caches", "replace", "keep", "no-notes", "mirror-dir", "no-mirrors",
	} {
		cmd.MarkFlagsMutuallyExclusive("leave", name)
	}
}

func (c *adoptCommand) checkArgs(cmd *cobra.Command, args []string) error {
	isByHand := !c.apply && (c.yes || c.verify || c.leave || c.lines != "")
	for _, name := range []string{"mirror-dir", "no-mirrors", "wait", "repair", "watch"} {
		if cmd.Flags().Changed(name) && isByHand {
			return fmt.Errorf("--%s needs --apply", name)
		}
	}
	cmd.LocalNonPersistentFlags().VisitAll(func(flag *pflag.Flag) {
		if flag.Changed && flag.Name != "config-dir" {
			c.givenFlags = append(c.givenFlags, flag)
		}
	})
	if c.verify {
		return app.RangeArgs(1, app.MaxCheckArgs)(cmd, args)
	}
	return app.ExactArgs(0)(cmd, args)
}

func (c *adoptCommand) run(ctx context.Context, args []string) error {
	if err := c.checkLines(); err != nil {
		return err
	}
	if err := c.prepare(); err != nil {
		return err
	}
	ctx = postcmd.WithCache(ctx)
	switch {
	case c.verify:
		return c.runVerify(ctx, args)
	case c.lines == linesTemplate:
		return c.printTemplate(ctx)
	case c.leave && c.apply:
		return c.applyRevert(ctx)
	case c.leave:
		return c.runLeave(ctx)
	case c.apply:
		return c.applyMigration(ctx)
	case c.yes || c.lines != "":
		return c.runByHand(ctx)
	default:
		return c.runPreview(ctx)
	}
}

func (c *adoptCommand) checkLines() error {
	if !slices.Contains([]string{"", linesChange, linesBack, linesTemplate}, c.lines) {
		return api.Errorf(api.Usage, "--lines %s: want change, back or template", c.lines)
	}
	if c.lines == linesTemplate && (c.leave || c.yes) {
		return api.Errorf(api.Usage, "--lines template cannot be used with --leave or --yes")
	}
	if c.leave && c.lines == linesBack {
		return api.Errorf(api.Usage, "--lines back cannot be used with --leave").
			Advise("to return to the raft tables, run: %s", c.suggestAdopt())
	}
	return nil
}

// prepare derives the remaining fields from the flags. Paths become absolute, because they end up
// in shell commands.
func (c *adoptCommand) prepare() error {
	if c.configDir != "" {
		dir, err := filepath.Abs(c.configDir)
		if err != nil {
			return err
		}
		if _, err := os.Stat(filepath.Join(dir, "main.cf")); err != nil {
			return api.Errorf(api.Usage, "--config-dir: %v", err)
		}
		c.configDir = dir
	}
	c.postfix = postcmd.Commands(c.configDir)
	if c.options.MirrorDir != "" {
		dir, err := filepath.Abs(c.options.MirrorDir)
		if err != nil {
			return err
		}
		c.options.MirrorDir = dir
	}

	c.options.Verbose = c.Verbose
	c.options.Names = map[string]string{}
	for _, pair := range c.names {
		alias, err := agentconfig.ParseAlias(pair)
		if err != nil {
			return api.Errorf(api.Usage, "--name %s: %v", pair, err)
		}
		c.options.Names[alias.Name] = alias.Table
	}

	c.stepsConfig = adopt.StepsConfig{ConfigDir: c.configDir, Approved: c.approvedTables}
	if c.RunDir != api.DefaultRunDir {
		dir, err := filepath.Abs(c.RunDir)
		if err != nil {
			return err
		}
		c.stepsConfig.RunDir = dir
	}
	return nil
}

// suggestAdopt returns an adopt command with some flags, for the same agent and the same Postfix instance.
func (c *adoptCommand) suggestAdopt(flags ...string) app.Suggestion {
	command := c.Suggest("adopt").With(flags...)
	if c.configDir != "" {
		return command.With("--config-dir", c.configDir)
	}
	return command
}

// approvedTables asks Postfix which tables proxymap and proxywrite would approve if main.cf had
// the given overrides.
func (c *adoptCommand) approvedTables(ctx context.Context, overrides []string) (read, write func(string) bool, err error) {
	instance, err := postcmd.AskPostfix(ctx, postcmd.PostfixCommand("postconf"), c.configDir, overrides)
	if err != nil {
		return nil, nil, api.Errorf(api.Config, "%v", err)
	}
	return proxy.ParseApproval(instance.ReadMaps).Allows, proxy.ParseApproval(instance.WriteMaps).Allows, nil
}

// runByHand plans a migration by hand, and with --yes imports the tables.
func (c *adoptCommand) runByHand(ctx context.Context) error {
	m, err := c.planAdoption(ctx)
	if err != nil {
		return err
	}
	if m.status != nil {
		if err := c.importAndVerify(ctx, m); err != nil {
			return err
		}
	}

	m.steps, err = m.StepsByHand(ctx)
	if err != nil {
		return err
	}
	if err := c.printMigration(m); err != nil {
		return err
	}
	if c.needsAgent() && len(m.Verified()) < len(m.Shared()) {
		return cmderr.ErrDifferent
	}
	return nil
}

// needsAgent reports whether the output will be acted on, and must therefore rest on verified raft
// tables. Otherwise a plan can be printed without an agent.
func (c *adoptCommand) needsAgent() bool {
	return c.yes || c.apply || c.lines == linesChange
}

// planAdoption loads Postfix's tables, and compares them with the raft tables.
func (c *adoptCommand) planAdoption(ctx context.Context) (*migration, error) {
	relay, err := adopt.InspectRelay(ctx, c.relayConfig())
	if err != nil {
		return nil, err
	}
	plan, err := relay.NewMigrationByHand(c.options)
	if err != nil {
		return nil, err
	}
	m, err := c.loadAndCompare(ctx, relay, plan)
	if err != nil {
		return nil, err
	}
	if c.needsAgent() {
		if err := c.decideOnGeneratedFiles(m); err != nil {
			return nil, err
		}
	}
	if c.lines == linesChange && !c.yes {
		if err := checkAlreadyImported(plan); err != nil {
			return nil, err
		}
	}
	return m, nil
}

// loadAndCompare reads the tables of a plan, and records how each compares with its raft table. An agent that cannot answer is an error
// only if needsAgent says so.
func (c *adoptCommand) loadAndCompare(ctx context.Context, relay *adopt.Relay, planned *adopt.Migration) (*migration, error) {
	if err := planned.Load(ctx, c.postfix); err != nil {
		return nil, err
	}
	agentErr := relay.AgentError()
	if agentErr == nil {
		agentErr = planned.Compare(ctx, c.BulkClient(planned.TotalBytes()))
	}
	if agentErr != nil && c.needsAgent() {
		return nil, agentErr
	}
	c.WarnOfEach(planned.Plan.SelectionWarnings())
	return &migration{progress: newProgress(relay, planned.Plan.Settings, agentErr), Migration: planned}, nil
}

// checkAlreadyImported returns an error unless every raft table has the entries that it should.
func checkAlreadyImported(m *adopt.Migration) error {
	for _, table := range m.Shared() {
		if table.State == adopt.Equal || table.IsKept() {
			continue
		}
		if err := m.Plan.CheckConflicts(); err != nil {
			return err
		}
		return api.Errorf(api.BadData, "the raft table %s does not have the expected entries", table.Raft).
			Advise("import the tables first, with --yes")
	}
	return nil
}

// importAndVerify imports the tables if --yes was given. It compares the answers in any case,
// because equal entries do not prove equal answers.
func (c *adoptCommand) importAndVerify(ctx context.Context, m *migration) error {
	agent := c.BulkClient(m.TotalBytes())
	m.copied = (c.yes || c.apply) && len(m.Shared()) > 0
	if m.copied {
		if err := m.Import(ctx, agent); err != nil {
			return err
		}
	}
	if err := m.Verify(ctx, c.postfix, agent); err != nil {
		return unverifiedError(err)
	}
	if !m.copied {
		return nil
	}
	return m.RecordOriginals(ctx, agent, c.RunDir)
}

// unverifiedError explains an error that has interrupted the comparison of the answers.
func unverifiedError(err error) error {
	return api.Errorf(api.Classify(err).Kind, "the tables could not be verified: %v", err).Advise("Postfix is not affected; try again")
}
