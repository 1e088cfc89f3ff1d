package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/adopt"
	"postraft/ops/agent"
	"postraft/proxy"
)

// An adoption is one call of postraft adopt.
type adoption struct {
	*app
	configDir string
	opts      adopt.Options
	names     []string
	yes       bool   // import, instead of only planning
	leave     bool   // --leave: back to the former tables
	verify    bool   // --verify: only compare tables
	lines     string // which lines to print alone: "change", "back" or "" for the whole plan

	postfix     proxy.Postfix
	plan        *adopt.Plan
	status      *api.Status // nil if the agent was not reached
	agentErr    error       // why status is nil
	imported    bool        // the tables were imported and verified
	steps       *adopt.Steps
	stepsConfig adopt.StepsConfig
}

func (a *app) adoptCmd() *cobra.Command {
	var d adoption
	cmd := &cobra.Command{
		Use:   "adopt [--yes] | adopt --leave [--yes] | adopt --verify TABLE=NAME...",
		Short: "Bring the tables of a Postfix instance onto raft tables, or back",
		Long: `Reads main.cf and master.cf and shows every table that Postfix uses: where, and whether it can become a raft table,
with its source and size, or why not. With --yes it imports those that can, and asks Postfix's own tables and the raft
tables for every key, for keys in other case, and for 1000 keys that are in neither; exit 1 if an answer differs.
Without --yes it changes nothing at all. In either case it prints the lines for the shell that bring Postfix onto the
raft tables, and those that bring it back. It never changes main.cf or master.cf itself, nor the files of tables.

After the change, --verify compares the answers once more, those of the old tables and those that Postfix's processes
get through proxymap; the plan ends with that command in full.

--leave is the way back, with the entries as they are now. It shows which table each raft table came from. With --yes it
writes the raft tables into the files of those, keeps what was there under another name, makes the databases and verifies
them as above. Then come the lines for the shell that make Postfix use these tables, without postraft.`,
		Example: `  postraft adopt
  postraft adopt --yes --lines change >change.sh
  postraft adopt --leave --yes --lines change >leave.sh`,
		Args: func(cmd *cobra.Command, args []string) error {
			if d.verify {
				return argCount(1, 10000)(cmd, args)
			}
			return argCount(0, 0)(cmd, args)
		},
		RunE: action(func(ctx context.Context, args []string) error {
			d.app = a
			if err := d.prepare(); err != nil {
				return err
			}
			switch {
			case d.verify:
				return d.verifyPairs(ctx, args)
			case d.leave:
				return d.runLeave(ctx)
			}
			return d.run(ctx)
		}),
	}
	f := cmd.Flags()
	f.StringVar(&d.configDir, "config-dir", "", "configuration `directory` of the Postfix instance, instead of postconf's own")
	f.StringArrayVar(&d.opts.Only, "only", nil, "only this `parameter`, table or raft table; may be repeated")
	f.StringVar(&d.opts.Prefix, "prefix", "", "what the names of raft tables shall begin with")
	f.StringArrayVar(&d.names, "name", nil, "`TABLE=NAME` of a raft table, instead of the name of the file; may be repeated")
	f.BoolVar(&d.opts.Alias, "alias", false, "keep the names of proxied tables in main.cf, and print lines for postraft.cf instead")
	f.BoolVar(&d.opts.Caches, "caches", false, "share the caches of verify(8), postscreen(8) and smtp(8) too, empty at first")
	f.BoolVar(&d.opts.Replace, "replace", false, "replace raft tables of the same name that hold something else, on all relays")
	f.BoolVar(&d.opts.Keep, "keep", false, "use raft tables of the same name as they are, even if they lack entries of this host")
	cmd.MarkFlagsMutuallyExclusive("keep", "replace")
	f.BoolVar(&d.yes, "yes", false, "import the tables and verify them; with --leave, write the files and verify them")
	f.BoolVar(&d.leave, "leave", false, "go back to the former tables, with the entries that the raft tables have now")
	f.BoolVar(&d.verify, "verify", false, "compare tables with what proxymap answers for raft tables, and do nothing else")
	f.StringVar(&d.lines, "lines", "", "print only the lines for the shell: `change or back`")
	for _, flag := range []string{"yes", "lines", "alias", "leave"} {
		cmd.MarkFlagsMutuallyExclusive("verify", flag)
	}
	for _, flag := range []string{"only", "prefix", "alias", "caches", "replace", "keep"} {
		cmd.MarkFlagsMutuallyExclusive("leave", flag)
	}
	return cmd
}

// prepare checks the flags and derives the other fields from them.
func (d *adoption) prepare() (err error) {
	switch d.lines {
	case "", "change", "back":
	default:
		return api.Errorf(api.Usage, "--lines %s: want change or back", d.lines)
	}
	if d.leave && d.lines == "back" {
		return api.Errorf(api.Usage, "--lines back does not go with --leave").
			Advise("to return to the raft tables, run: postraft adopt")
	}
	if d.configDir != "" {
		if d.configDir, err = filepath.Abs(d.configDir); err != nil {
			return err
		}
		if _, err := os.Stat(filepath.Join(d.configDir, "main.cf")); err != nil {
			return api.Errorf(api.Usage, "--config-dir: %v", err)
		}
	}
	if d.opts.Names, err = tableNames(d.names); err != nil {
		return err
	}
	d.postfix = proxy.Commands(d.configDir)
	d.stepsConfig = adopt.StepsConfig{ConfigDir: d.configDir, Approved: d.approved}
	if d.runDir != api.DefaultRunDir {
		if d.stepsConfig.RunDir, err = filepath.Abs(d.runDir); err != nil {
			return err
		}
	}
	return nil
}

// tableNames parses the values of --name, each TABLE=NAME.
func tableNames(words []string) (map[string]string, error) {
	names := map[string]string{}
	for _, w := range words {
		alias, err := agent.ParseAlias(w)
		if err != nil {
			return nil, api.Errorf(api.Usage, "--name %s: %v", w, err)
		}
		names[alias.Name] = alias.Table
	}
	return names, nil
}

// approved asks Postfix which tables its proxymap services would approve with these overrides of main.cf.
func (d *adoption) approved(ctx context.Context, overrides []string) (read, write func(string) bool, err error) {
	instance, err := proxy.AskPostfix(ctx, proxy.PostfixCommand("postconf"), d.configDir, overrides)
	if err != nil {
		return nil, nil, api.Errorf(api.Config, "%v", err)
	}
	return proxy.ParseApproval(instance.ReadMaps).Allows, proxy.ParseApproval(instance.WriteMaps).Allows, nil
}

// readSettings reads the configuration of Postfix.
func (d *adoption) readSettings(ctx context.Context) (*adopt.Settings, error) {
	settings, err := adopt.Read(ctx, d.postfix)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil, api.Errorf(api.Config, "%v", err).Advise("it needs Postfix on this host")
	case err != nil:
		return nil, api.Errorf(api.Config, "%v", err).Advise("correct the configuration, or choose another with --config-dir")
	}
	return settings, nil
}

// run carries out postraft adopt without --leave and --verify.
func (d *adoption) run(ctx context.Context) error {
	settings, err := d.readSettings(ctx)
	if err != nil {
		return err
	}
	if d.plan, err = adopt.NewPlan(settings, d.opts); err != nil {
		return err
	}
	if err := d.plan.Load(ctx, d.postfix); err != nil {
		return err
	}
	if err := d.compareTables(ctx); err != nil {
		return err
	}
	client := d.bulkClient(d.plan.TotalBytes())
	if d.imported = d.yes && len(d.plan.Shared()) > 0; d.imported {
		if err := d.plan.Import(ctx, client); err != nil {
			return err
		}
	}
	if d.status != nil { // also without --yes: equal entries do not prove equal answers
		if err := d.verifyPlan(ctx, client); err != nil {
			return err
		}
	}
	if d.imported {
		if err := d.plan.WriteCopies(d.runDir); err != nil {
			return err
		}
	}
	tables := d.plan.Verified()
	if d.status != nil {
		d.stepsConfig.Aliases = d.status.Aliases
	}
	if d.steps, err = d.plan.Steps(ctx, tables, d.stepsConfig); err != nil {
		return err
	}
	if err := d.print(); err != nil {
		return err
	}
	if len(tables) < len(d.plan.Shared()) && (d.yes || d.lines == "change") {
		return errQuiet
	}
	return nil
}

// verifyPlan compares the answers of the tables of the plan, once they have their entries.
func (d *adoption) verifyPlan(ctx context.Context, client *client.Client) error {
	if err := d.plan.Verify(ctx, d.postfix, client); err != nil {
		return api.Errorf(api.Classify(err).Kind, "the tables are there, and could not be verified: %v", err).
			Advise("Postfix goes on as before; try again")
	}
	return nil
}

// compareTables compares the plan with the raft tables of the agent. Without an agent the plan can be printed, but
// nothing can be imported.
func (d *adoption) compareTables(ctx context.Context) error {
	status, err := d.client().Status(ctx)
	if err == nil {
		d.plan.ExcludeAliased(status.Aliases)
		err = d.plan.Compare(ctx, d.bulkClient(d.plan.TotalBytes()))
	}
	if err == nil {
		d.status = &status
	}
	different := ""
	for _, t := range d.plan.Shared() {
		if t.State != adopt.Equal && !t.IsKept() && different == "" {
			different = t.Raft
		}
	}
	switch {
	case err != nil && (d.yes || d.lines == "change"):
		return err
	case d.lines == "change" && !d.yes && different != "":
		if err := d.plan.CheckConflicts(); err != nil {
			return err
		}
		return api.Errorf(api.BadData, "the raft table %s does not hold what it should",
			different).Advise("import the tables first, with --yes")
	}
	d.agentErr = err
	return nil
}

// verifyPairs carries out postraft adopt --verify.
func (d *adoption) verifyPairs(ctx context.Context, args []string) error {
	var pairs []*adopt.Pair
	for _, arg := range args {
		pair, err := adopt.ParsePair(arg)
		if err != nil {
			return err
		}
		if err := d.checkAlias(ctx, pair); err != nil {
			return err
		}
		pairs = append(pairs, pair)
	}
	settings, err := d.readSettings(ctx)
	if err != nil {
		return err
	}
	if err := adopt.VerifyPairs(ctx, d.postfix, pairs, settings.UTF8()); err != nil {
		return api.Errorf(api.Retry, "%v", err).Advise("Postfix's log and postraft status may say more")
	}
	equal := true
	for _, p := range pairs {
		equal = equal && p.Check.Equal()
		if !d.json {
			d.printCheck(p.New, p.Old, p.Check, shownDifferences)
		}
	}
	if d.json {
		err = printJSON(d.out, pairs)
	}
	if err == nil && !equal {
		err = errQuiet
	}
	return err
}

// checkAlias fails if the pair needs an alias that the agent does not have.
func (d *adoption) checkAlias(ctx context.Context, pair *adopt.Pair) error {
	if !pair.NeedsAlias() {
		return nil
	}
	status, err := d.client().Status(ctx)
	if err != nil || slices.ContainsFunc(status.Aliases, func(a api.Alias) bool { return a.Name == pair.Old }) {
		return err
	}
	return api.Errorf(api.Config, "the agent has no alias for %s", pair.Old).
		Advise("put it into postraft.cf, and send SIGHUP to the agent")
}

// print prints the plan and its results, or only the lines that --lines asks for.
func (d *adoption) print() error {
	switch {
	case d.lines == "back" && len(d.steps.Back) == 0:
		return api.Errorf(api.NotFound, "there is nothing to change, and so no way back").
			Advise("to leave postraft, run: postraft adopt --leave")
	case d.lines == "back":
		return d.printLines(d.steps.Back)
	case d.lines == "change":
		for _, t := range d.plan.Shared() {
			if !t.Check.Equal() {
				fmt.Fprintln(d.err, oneLine("postraft: warning: %s is left out: %s; see: postraft adopt", t.Name, t.Check.Failure()))
			} else if t.Conflict != nil {
				fmt.Fprintln(d.err, oneLine("postraft: warning: %s: %s", t.Name, d.plan.ConflictAdvice(t)))
			}
		}
		if d.leave {
			for _, note := range d.steps.Notes {
				fmt.Fprintln(d.err, oneLine("postraft: warning: %s", note))
			}
		}
		for _, line := range d.steps.PostraftCF {
			fmt.Fprintf(d.out, "# postraft.cf: %s\n", line)
		}
		return d.printLines(append(d.steps.FrontEnd, d.steps.Change...))
	case d.json:
		return printJSON(d.out, d.report())
	}
	return d.printPlan()
}

// printLines prints shell commands, followed by a reload of Postfix if there are any.
func (d *adoption) printLines(lines []string) error {
	if len(lines) == 0 {
		return nil
	}
	_, err := fmt.Fprintln(d.out, strings.Join(append(lines, d.stepsConfig.Reload()), "\n"))
	return err
}
