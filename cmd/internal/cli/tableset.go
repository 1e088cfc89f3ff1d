package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/client"
)

// tableSetCommand implements "postraft table set".
type tableSetCommand struct {
	*app
	flags    *pflag.FlagSet
	settings settingFlags
	dryRun   bool
	force    bool
}

func newTableSetCommand(a *app) *cobra.Command {
	c := &tableSetCommand{app: a}
	cmd := &cobra.Command{
		Use:   "set NAME",
		Short: "Change the settings of a table",
		Long: `Changes the given settings of a table on all nodes. The value "off" clears a duration or --max-entries; to lift
--max-removal, set it to 100%. When --expire-after is set, existing entries count as written at that moment.
"postraft table info" shows the current settings.

--max-entries and --expire-after delete entries. Unless the table is a cache, its --max-removal and --on-problem apply to that,
and "postraft undo --index" restores the entries and the previous limit.`,
		Example: `  postraft table set relay_recipients --max-removal 10% --max-staleness 1h
  postraft table set verify_cache --expire-after off`,
		Args:              exactArgs(1),
		ValidArgsFunction: a.completeTable,
		RunE:              a.runE(c.run),
	}
	c.flags = cmd.Flags()
	c.settings.addTo(c.flags)
	addDryRunFlag(cmd, &c.dryRun)
	cmd.Flags().BoolVar(&c.force, "force", false, "let a new limit delete entries despite --max-removal and --on-problem refuse")
	return cmd
}

func (c *tableSetCommand) run(ctx context.Context, args []string) error {
	name := args[0]
	if c.settings.change == (dict.SettingsChange{}) {
		return api.Errorf(api.Usage, "nothing to set").Advise("see: postraft table set --help")
	}
	undo := c.commandForPresentSettings(ctx, name)
	agent := c.changeClient(c.dryRun)
	if err := agent.AlterTable(ctx, &fsm.Set{Table: name, Change: c.settings.change}, c.force); err != nil {
		return err
	}
	if c.dryRun {
		return c.printDryRun(changeResult{Changed: agent.Changed(), DryRun: true, Review: c.review})
	}
	if c.json {
		return c.printJSON(changeResult{Index: agent.Index(), Changed: agent.Changed(), Review: c.review})
	}

	c.confirmSettings(ctx, agent, name, undo)
	table, err := agent.Table(ctx, name)
	if err != nil {
		return err
	}
	g := &grid{}
	g.add("table", table.Name)
	addSettingRows(g, table)
	c.printGrid(g)
	return nil
}

// confirmSettings prints the confirmation for the change that a client has made. undo is the command that restores the settings.
func (c *tableSetCommand) confirmSettings(ctx context.Context, writer *client.Client, name, undo string) {
	if !c.showsConfirmations() {
		return
	}
	if !writer.Changed() {
		c.printConfirmation(confirmationf("Nothing was changed, because %s already has those settings.", name))
		return
	}
	// If a new limit deletes entries, only "postraft undo" restores them. That command refuses other changes of settings.
	trial := c.detailsClient()
	trial.DryRun = true
	if _, err := trial.UndoStep(ctx, writer.Index(), false); err == nil {
		undo = undoByIndex(writer.Index())
	}
	c.printConfirmation(confirmationf("Changed the settings of %s.", name).withUndo(undo))
}

// commandForPresentSettings returns the command that gives the settings in the flags the values that they have now. It returns "" if
// nobody would see it, or if the table cannot be read, which the change itself then reports.
func (c *tableSetCommand) commandForPresentSettings(ctx context.Context, name string) string {
	if !c.showsConfirmations() {
		return ""
	}
	table, err := c.detailsClient().Table(ctx, name)
	if err != nil {
		return ""
	}
	const defaultMaxRemoval = 50
	settings := table.Settings
	values := map[string]string{
		"max-entries":    fmt.Sprint(settings.MaxEntries),
		"expire-after":   dict.FormatDuration(settings.ExpireAfter),
		"write-deadline": dict.FormatDuration(settings.WriteDeadline),
		"max-staleness":  dict.FormatDuration(settings.MaxStaleness),
		"max-removal":    fmt.Sprintf("%d%%", cmp.Or(settings.MaxRemoval, defaultMaxRemoval)),
		"on-problem":     string(cmp.Or(settings.OnProblem, dict.WarnOfProblems)),
	}
	command := "postraft table set " + name
	c.flags.Visit(func(flag *pflag.Flag) {
		if value, isSetting := values[flag.Name]; isSetting {
			command += " --" + flag.Name + " " + value
		}
	})
	return command
}

// addSettingRows adds a row for each setting of a table that is in effect.
func addSettingRows(g *grid, table fsm.TableInfo) {
	settings := table.Settings
	if settings.MaxEntries > 0 {
		g.add("max entries", settings.MaxEntries)
	}
	if settings.ExpireAfter > 0 {
		g.add("expire after", dict.FormatDuration(settings.ExpireAfter))
	}
	if settings.IsCache() {
		g.add("expired", table.Expired)
		g.add("evicted", table.Evicted)
	}
	if settings.WriteDeadline > 0 {
		g.add("write deadline", dict.FormatDuration(settings.WriteDeadline))
	} else if settings.IsCache() {
		g.add("write deadline", dict.FormatDuration(settings.WriteWithin())+" (not set)")
	}
	if settings.MaxStaleness > 0 {
		g.add("max staleness", dict.FormatDuration(settings.MaxStaleness))
	}
	if settings.MaxRemoval > 0 {
		g.add("max removal", fmt.Sprintf("%d%%", settings.MaxRemoval))
	}
	if settings.OnProblem != "" {
		g.add("on problem", settings.OnProblem)
	}
	if settings.NoUTF8 {
		g.add("utf8", "no")
	}
}

// settingFlags are the flags for the settings of a table.
type settingFlags struct {
	change dict.SettingsChange // has the fields of the flags that were given
}

func (f *settingFlags) addTo(flags *pflag.FlagSet) {
	flags.Func("max-entries",
		"keep at most `N` entries, evicting the least recently written (\"off\": no limit)",
		f.setMaxEntries)
	flags.Func("expire-after",
		"delete entries that were not written for this `duration`, such as 12h or 7d (\"off\": never)",
		durationSetter(&f.change.ExpireAfter))
	flags.Func("write-deadline",
		"answer Postfix's updates and deletes within this `duration`, from 10ms to 5s (default or \"off\": 100ms with "+
			"--max-entries or --expire-after, else 5s; a table that Postfix creates starts with 100ms)",
		durationSetter(&f.change.WriteDeadline))
	flags.Func("max-staleness",
		"defer lookups after this `duration` without a leader, or after the node's max_staleness if that is shorter (\"off\": never)",
		durationSetter(&f.change.MaxStaleness))
	flags.Func("max-removal",
		"refuse an import without --force that would delete more than this `percentage` of the entries (default: 50%); "+
			"only 100% allows deleting all of them",
		f.setMaxRemoval)
	flags.Func("on-problem",
		"the `policy` for a change that would break mail: warn (default), refuse or ignore",
		f.setOnProblem)
}

func (f *settingFlags) setOnProblem(text string) error {
	policy := dict.ProblemPolicy(text)
	if text == "off" || policy == dict.WarnOfProblems {
		// The default is not stored, so that older releases can read a snapshot of the table.
		policy = ""
	} else if text == "" || policy.Check() != nil {
		return errors.New("want warn, refuse or ignore")
	}
	f.change.OnProblem = &policy
	return nil
}

func (f *settingFlags) setMaxEntries(text string) error {
	if text == "off" {
		text = "0"
	}
	limit, err := strconv.ParseInt(text, 10, 64)
	if err != nil || limit < 0 {
		return errors.New("want a number of entries, or off")
	}
	f.change.MaxEntries = &limit
	return nil
}

func (f *settingFlags) setMaxRemoval(text string) error {
	percent, err := strconv.Atoi(strings.TrimSuffix(text, "%"))
	if err != nil || percent < 1 || percent > 100 {
		return errors.New("want a percentage from 1% to 100%; 100% lifts the limit")
	}
	f.change.MaxRemoval = &percent
	return nil
}

// durationSetter returns a flag function that parses a duration into an optional field.
func durationSetter(field **time.Duration) func(text string) error {
	return func(text string) error {
		duration, err := dict.ParseDuration(text)
		if err != nil {
			return errors.New("want a duration such as 100ms, 90s, 12h or 7d, or off")
		}
		*field = &duration
		return nil
	}
}
