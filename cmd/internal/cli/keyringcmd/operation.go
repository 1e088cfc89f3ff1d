package keyringcmd

// The subcommands list, reload, use and remove each send the operation of their name to all members, and print the keys that the members
// have afterwards.

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/cmderr"
	"postraft/cmd/internal/cli/screen"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/keyring"
)

// keyringCommand implements the subcommands list, reload, use and remove.
type keyringCommand struct {
	*app.App
	operation string // keyring.List, Reload, Use or Remove
	force     bool
}

// newOperationCommand returns the subcommand for an operation that takes no argument.
func newOperationCommand(a *app.App, operation, short string) *cobra.Command {
	c := &keyringCommand{App: a, operation: operation}
	return &cobra.Command{
		Use:     operation,
		Short:   short,
		Example: "  postraft keyring " + operation,
		Args:    app.ExactArgs(0),
		RunE:    a.RunE(c.run),
	}
}

// newKeyCommand returns the subcommand for an operation on one key.
func newKeyCommand(a *app.App, operation, short string) *cobra.Command {
	c := &keyringCommand{App: a, operation: operation}
	cmd := &cobra.Command{
		Use:     operation + " FINGERPRINT",
		Short:   short,
		Example: "  postraft keyring " + operation + " f54bfdbeb61d5989",
		Args:    app.ExactArgs(1),
		RunE:    a.RunE(c.run),
	}
	cmd.Flags().BoolVar(&c.force, "force", false,
		"change the keys even if another member is unreachable, or would be cut off from the cluster by the change")
	return cmd
}

func (c *keyringCommand) run(ctx context.Context, args []string) error {
	agent := c.Client()
	var fingerprint string
	if len(args) > 0 { // Only use and remove take a key.
		fingerprint = args[0]
		if err := c.checkSafe(ctx, agent, fingerprint); err != nil {
			return err
		}
	}
	members, err := agent.Keyring(ctx, c.operation, fingerprint)
	if err != nil {
		return err
	}

	failed := failedMembers(members)
	disagreements := keyDisagreements(members)
	if c.JSON {
		if err := c.PrintJSON(members); err != nil {
			return err
		}
	} else {
		c.printText(members, failed, disagreements)
	}

	if len(failed) > 0 {
		return api.Errorf(api.Retry, "failed or unconfirmed on %s", strings.Join(failed, ", ")).Advise("fix that and repeat the command")
	}
	if len(disagreements) > 0 && c.operation != keyring.List {
		return cmderr.ErrDifferent
	}
	return nil
}

// checkSafe returns an error if the operation could cut a member off from the cluster.
func (c *keyringCommand) checkSafe(ctx context.Context, agent *client.Client, fingerprint string) error {
	self, err := agent.Status(ctx)
	if err != nil {
		return err
	}
	members, err := agent.Keyring(ctx, keyring.List, "")
	if err != nil {
		return err
	}
	return keyring.Check(self.ID, members, c.operation, fingerprint, c.force)
}

// printText prints the keys of each member, a verdict, and the notes about individual members.
func (c *keyringCommand) printText(members []keyring.Member, failed, disagreements []string) {
	keys := screen.NewGrid("MEMBER", "USES", "ACCEPTS", "FILE")
	notes := &screen.Grid{}
	for _, member := range members {
		fileState, fileNote := keyring.CompareFile(member)
		keys.Add(member.Name, member.Uses, strings.Join(member.Accepts, " "), fileState)
		for _, note := range []string{member.Silent, member.Refused, member.Warning, fileNote} {
			if note != "" {
				notes.Add(member.Name+":", note)
			}
		}
	}

	c.PrintGrid(keys)
	if len(disagreements) > 0 {
		c.Printf("the members do not agree: %s", strings.Join(disagreements, "; "))
	} else if len(failed) == 0 {
		c.Printf("all members agree")
	}
	c.PrintGrid(notes)
}

func (c *keyringCommand) rotate(ctx context.Context, args []string) error {
	fingerprint := args[0]
	agent := c.Client()
	self, err := agent.Status(ctx)
	if err != nil {
		return err
	}
	members, err := keyring.Rotate(ctx, agent, self.ID, fingerprint)
	if err != nil {
		return err
	}

	// This command usually runs as root, and so can write a file that the agent cannot.
	for _, member := range members {
		if member.ID != self.ID {
			continue
		}
		if err := keyring.KeepOnly(member.File, fingerprint); err != nil {
			c.Warnf("the rotation is complete, but the old keys remain in the secret file: %v", err)
		}
	}

	members, err = agent.Keyring(ctx, keyring.Reload, "")
	if err != nil {
		return err
	}
	if c.JSON {
		return c.PrintJSON(members)
	}
	c.printText(members, failedMembers(members), keyDisagreements(members))
	return nil
}

// failedMembers returns the names of the members that were unreachable or refused the operation.
func failedMembers(members []keyring.Member) []string {
	var names []string
	for _, member := range members {
		if member.Silent != "" || member.Refused != "" {
			names = append(names, member.Name)
		}
	}
	return names
}

// keyDisagreements describes each key that only some of the reachable members use or accept.
func keyDisagreements(members []keyring.Member) []string {
	var reachable []keyring.Member
	var keys []string
	for _, member := range members {
		if member.Silent == "" {
			reachable = append(reachable, member)
			keys = append(keys, member.Accepts...)
		}
	}
	slices.Sort(keys)

	var disagreements []string
	for _, key := range slices.Compact(keys) {
		var using, rejecting []string
		for _, member := range reachable {
			if member.Uses == key {
				using = append(using, member.Name)
			}
			if !slices.Contains(member.Accepts, key) {
				rejecting = append(rejecting, member.Name)
			}
		}
		if len(using) > 0 && len(using) < len(reachable) {
			disagreements = append(disagreements, key+" is used by "+strings.Join(using, ", ")+" only")
		}
		if len(rejecting) > 0 {
			disagreements = append(disagreements, key+" is not accepted by "+strings.Join(rejecting, ", "))
		}
	}
	return disagreements
}
