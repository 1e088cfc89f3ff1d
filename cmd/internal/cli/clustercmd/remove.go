package clustercmd

import (
	"context"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
)

type removeResult struct {
	Removed string `json:"removed"`
}

// NewRemove returns the command "postraft remove".
func NewRemove(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:   "remove NAME|ID",
		Short: "Remove a node that is permanently down",
		Long: `Removes a node that is permanently down from the cluster. If several members have the same name, give the ID that
"postraft members --verbose" shows. To remove a running node, run "postraft leave" on it.`,
		Example: "  postraft remove mx3",
		Args:    app.ExactArgs(1),
		RunE: a.RunE(func(ctx context.Context, args []string) error {
			return removeMember(ctx, a, args[0])
		}),
	}
}

func removeMember(ctx context.Context, a *app.App, member string) error {
	if err := a.Client().Remove(ctx, member); err != nil {
		return err
	}
	done := app.Confirmationf("Removed node %s from the cluster.", member)
	return a.PrintChange(done, removeResult{Removed: member}, "%s is no member any more", member)
}
