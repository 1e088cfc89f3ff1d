// Package clustercmd implements the commands that form a cluster and manage its members: init, invite, join, members, leave, remove,
// transfer-leader and recover.
package clustercmd

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"postraft/cluster"
	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/cmderr"
	"postraft/cmd/internal/cli/describe"
	"postraft/cmd/internal/cli/hint"
	"postraft/cmd/internal/cli/screen"
)

type membersCommand struct {
	*app.App
	byPostfix bool
}

// NewMembers returns the command "postraft members".
func NewMembers(a *app.App) *cobra.Command {
	c := &membersCommand{App: a}
	cmd := &cobra.Command{
		Use:   "members [list]",
		Short: "List the members of the cluster",
		Long: `Lists the members of the cluster. A new node is a nonvoter at first. It gets a vote automatically once it has been
healthy for a few seconds, unless it runs with --nonvoter or the cluster has enough voters.

To add a node, use "postraft invite" or "postraft join". To remove one, use "postraft leave" or "postraft remove".`,
		Example:   "  postraft members\n  postraft members --postfix",
		Args:      checkMembersArgs,
		ValidArgs: []string{"list"},
		RunE:      a.RunE(c.run),
	}
	cmd.Flags().BoolVar(&c.byPostfix, "postfix", false, "group the relays by their Postfix configuration, and show what differs")
	a.AddVerboseFlag(cmd, "the IDs and the number of each node's last change")
	return cmd
}

// checkMembersArgs accepts "members list", which people expect from "table list" and "token list".
func checkMembersArgs(cmd *cobra.Command, args []string) error {
	if len(args) == 0 || slices.Equal(args, []string{"list"}) {
		return nil
	}
	unknown := cmderr.UnknownCommand(cmd, strings.Join(args, " "))
	unknown.Hint = hint.ForMembersCommand(args[0])
	return unknown
}

func (c *membersCommand) run(ctx context.Context, _ []string) error {
	if c.byPostfix {
		return c.runRelays(ctx)
	}
	members, err := c.Client().Members(ctx)
	if err != nil {
		return err
	}
	if c.JSON {
		return c.PrintJSON(members)
	}
	c.printMembers(members)
	return nil
}

func (c *membersCommand) printMembers(members []cluster.Member) {
	g := screen.NewGrid("NAME", "ROLE", "LEADER", "ALIVE", "APPLIED", "ADDRESS", "VERSION", "ID", "ZONE")
	for _, m := range members {
		g.Add(m.Name, m.Role, describe.LeaderCell(m), m.Alive, m.AppliedIndex, m.Address, m.Version, m.ID, m.Zone)
	}
	if !slices.ContainsFunc(members, func(member cluster.Member) bool { return member.Zone != "" }) {
		g.DropColumns("ZONE")
	}
	if c.WantsShortForm() {
		g.DropColumns("APPLIED", "ID")
	}
	c.PrintFittedGrid(g)
	if c.WantsShortForm() {
		c.PrintBlankLine()
		c.PrintWrapped("Changes can be saved while more than half of the voters are alive.")
	}

	for _, member := range members {
		if member.Fault != "" {
			c.Printf("WARNING: %s", member.Fault)
		}
	}
}
