package cli

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/client"
)

// inUseHelp describes confirmUnused.
const inUseHelp = `If Postfix has looked up the table on any relay within the last day, the command names those relays, and on a terminal
asks for confirmation. An agent only knows of lookups since it started.`

// retireCommand implements "postraft table drop" and "postraft table rename". After either, lookups
// under the table's name fail.
type retireCommand struct {
	*app
	yes    bool
	dryRun bool
	force  bool
}

func (c *retireCommand) addFlags(cmd *cobra.Command) {
	addYesFlag(cmd, &c.yes)
	addDryRunFlag(cmd, &c.dryRun)
	cmd.Flags().BoolVar(&c.force, "force", false, forceProblemsHelp+"; this does not replace --yes")
}

func newTableDropCommand(a *app) *cobra.Command {
	c := &retireCommand{app: a}
	cmd := &cobra.Command{
		Use:   "drop NAME",
		Short: "Delete a table and all its entries",
		Long: `Deletes a table and all its entries. Lookups in it then return a temporary error, so Postfix defers mail.

` + inUseHelp,
		Example:           "  postraft table drop old_aliases",
		Args:              exactArgs(1),
		ValidArgsFunction: a.completeTable,
		RunE:              a.runE(c.runDrop),
	}
	c.addFlags(cmd)
	return cmd
}

func (c *retireCommand) runDrop(ctx context.Context, args []string) error {
	name := args[0]
	agent := c.changeClient(c.dryRun)
	if err := c.confirmUnused(ctx, agent, name); err != nil {
		return err
	}
	if err := agent.AlterTable(ctx, &fsm.Drop{Table: name}, c.force); err != nil {
		return err
	}
	if c.dryRun {
		return c.printDryRun(changeResult{Changed: agent.Changed(), DryRun: true, Review: c.review})
	}
	if c.json {
		return c.printJSON(changeResult{Index: agent.Index(), Changed: agent.Changed(), Review: c.review})
	}

	// The version to restore must come from the history. The index of the reply may already include
	// later changes, at which the table no longer existed.
	done := confirmationf("Dropped table %s.", name)
	history, err := agent.History(ctx, name, nil)
	if err != nil || len(history.Versions) == 0 {
		return c.printChange(done, nil, "%s: dropped", name)
	}
	version := history.Versions[len(history.Versions)-1].Version
	c.printConfirmation(done.withUndo(fmt.Sprintf("postraft table restore %s --at-version %d", name, version)))
	if !c.confirmationSuffices() {
		c.printDropped(name, version)
	}
	return nil
}

// printDropped reports a dropped table, with the command that restores it.
func (a *app) printDropped(name string, version uint64) {
	a.printf("%s: dropped; to bring it back: postraft table restore %[1]s --at-version %d", name, version)
}

func newTableRenameCommand(a *app) *cobra.Command {
	c := &retireCommand{app: a}
	cmd := &cobra.Command{
		Use:   "rename OLD NEW",
		Short: "Rename a table",
		Long: `Renames a table atomically on all nodes, keeping its entries, settings and history. The new name must be unused.
Lookups under the old name then return a temporary error, so Postfix defers mail until main.cf and postraft.cf are updated.

` + inUseHelp,
		Example:           "  postraft table rename virtual virtual_alias",
		Args:              exactArgs(2),
		ValidArgsFunction: a.completeTable,
		RunE:              a.runE(c.runRename),
	}
	c.addFlags(cmd)
	return cmd
}

func (c *retireCommand) runRename(ctx context.Context, args []string) error {
	oldName, newName := args[0], args[1]
	if err := dict.CheckTableName(newName); err != nil {
		return err
	}
	agent := c.changeClient(c.dryRun)
	if err := c.confirmUnused(ctx, agent, oldName); err != nil {
		return err
	}
	if err := agent.AlterTable(ctx, &fsm.Rename{Table: oldName, To: newName}, c.force); err != nil {
		return err
	}
	if c.dryRun {
		return c.printDryRun(changeResult{Changed: agent.Changed(), DryRun: true, Review: c.review})
	}
	result := changeResult{Index: agent.Index(), Changed: agent.Changed(), Review: c.review}
	done := confirmationf("Renamed table %s to %s (%s in main.cf).", oldName, newName, postfixName(newName)).
		withUndo(fmt.Sprintf("postraft table rename %s %s", newName, oldName))
	return c.printChange(done, result, "%s: renamed; Postfix names it %s", oldName, postfixName(newName))
}

// confirmUnused asks for confirmation if Postfix has recently used a table. Scripts only get a warning.
func (c *retireCommand) confirmUnused(ctx context.Context, agent *client.Client, table string) error {
	uses, err := agent.TableUses(ctx, table)
	if api.HasKind(err, api.Usage) {
		// The agent is too old to know this request.
		return nil
	}
	if err != nil {
		return err
	}

	warning := describeUses(table, uses)
	if len(uses.Uses) > 0 && !c.yes && !c.dryRun && c.isInteractive() {
		return c.confirm(warning + ". Continue?")
	}
	if warning != "" {
		c.warnf("%s", warning)
	}
	return nil
}

// describeUses names the relays that use a table or might. It returns "" if there are none.
func describeUses(table string, uses api.TableUses) string {
	var clauses []string
	if len(uses.Uses) > 0 {
		var relays []string
		isNamed := map[string]bool{}
		// Postfix uses the service proxywrite for its caches, and those do not depend on an existing table.
		consequence := "creates it again if it is a cache, empty and with the default limits"
		for _, use := range uses.Uses {
			if use.Service != "proxywrite" {
				consequence = "defers mail without it"
			}
			if isNamed[use.Node] {
				continue
			}
			isNamed[use.Node] = true
			relays = append(relays, fmt.Sprintf("%s (%s, %v ago)", use.Node, use.Service, time.Duration(use.Ago)*time.Second))
		}
		clauses = append(clauses, fmt.Sprintf("Postfix looks up table %s on %s, and %s", table, strings.Join(relays, ", "), consequence))
	}
	if len(uses.Silent) > 0 {
		clauses = append(clauses, fmt.Sprintf("%s did not report whether Postfix looks up table %s there", strings.Join(uses.Silent, ", "), table))
	}
	return strings.Join(clauses, "; ")
}
