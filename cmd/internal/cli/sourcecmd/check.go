package sourcecmd

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/cmderr"
	"postraft/cmd/internal/cli/describe"
	"postraft/cmd/internal/cli/screen"
	"postraft/ops/adopt/verify"
	"postraft/ops/api"
	"postraft/ops/source"
	"postraft/ops/source/sourcesync"
	"postraft/proxy/postcmd"
)

type checkCommand struct {
	*app.App
	configDir string
}

func newCheckCommand(a *app.App) *cobra.Command {
	c := &checkCommand{App: a}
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
		Args:    app.RangeArgs(1, app.MaxCheckArgs),
		RunE:    a.RunE(c.run),
	}
	app.AddConfigDirFlag(cmd, &c.configDir)
	return cmd
}

func (c *checkCommand) run(ctx context.Context, args []string) error {
	setting, keys := args[0], args[1:]
	if strings.HasPrefix(setting, "postraft:") {
		return c.checkCluster(ctx, setting, keys)
	}
	return c.checkServer(ctx, setting, keys)
}

// checkServer compares an SQL or LDAP source with Postfix.
func (c *checkCommand) checkServer(ctx context.Context, setting string, keys []string) error {
	result, err := verify.Server(ctx, postcmd.Commands(c.configDir), setting, keys)
	if err != nil {
		return err
	}
	if c.JSON {
		if err := c.PrintJSON(result); err != nil {
			return err
		}
	} else {
		c.Printf("%s: %d entries", result.Source, result.Entries)
		for _, notice := range result.Notices {
			c.Printf("%s", screen.OneLine("notice: "+notice))
		}
		describe.PrintComparison(c.Screen, "the source", "Postfix", result.Check, result.Differ)
	}
	if !result.Equal() {
		return cmderr.ErrDifferent
	}
	return nil
}

// checkCluster reads a table from each relay of another cluster.
func (c *checkCommand) checkCluster(ctx context.Context, setting string, keys []string) error {
	from, err := source.Parse(setting)
	if err != nil || len(keys) > 0 {
		return api.Errorf(api.Usage, "want postraft:FILE with an absolute path, and no KEY")
	}
	relays, err := sourcesync.CheckRemote(ctx, from)
	if err != nil {
		return err
	}
	if c.JSON {
		if err := c.PrintJSON(relays); err != nil {
			return err
		}
	} else {
		c.PrintGrid(relaysGrid(relays))
	}
	if slices.ContainsFunc(relays, func(relay sourcesync.RemoteCheck) bool { return relay.Error != "" }) {
		return cmderr.ErrDifferent
	}
	return nil
}

// relaysGrid lists the answers of another cluster, whose text is not trusted to be printable.
func relaysGrid(relays []sourcesync.RemoteCheck) *screen.Grid {
	g := screen.NewGrid("RELAY", "TABLE", "TYPE", "ENTRIES", "STATE")
	for _, relay := range relays {
		state := "ok"
		if relay.Error != "" {
			state = screen.OneLine(relay.Error)
		}
		g.Add(relay.URL, screen.OneLine(screen.TextOrDash(relay.Table)), screen.OneLine(screen.TextOrDash(relay.Type)), relay.Entries, state)
	}
	return g
}
