package clustercmd

import (
	"context"

	"github.com/spf13/cobra"

	"postraft/cluster/trust"
	"postraft/cmd/internal/cli/app"
	"postraft/ops/api"
)

type transferResult struct {
	Leader string `json:"leader"`
}

// NewTransferLeader returns the command "postraft transfer-leader".
func NewTransferLeader(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:     "transfer-leader [NAME|ID]",
		Short:   "Transfer the leadership to another voter",
		Long:    `Transfers the leadership to the given voter. Without an argument, the leader chooses its successor.`,
		Example: "  postraft transfer-leader mx2",
		Args:    app.RangeArgs(0, 1),
		RunE: a.RunE(func(ctx context.Context, args []string) error {
			return transferLeader(ctx, a, args)
		}),
	}
}

func transferLeader(ctx context.Context, a *app.App, args []string) error {
	var target string
	if len(args) > 0 {
		target = args[0]
	}
	agent := a.Client()
	before, err := agent.Status(ctx)
	if err != nil {
		return err
	}
	if err := agent.TransferLeader(ctx, target); err != nil {
		return err
	}

	isTransferred := func(status api.Status) bool {
		if target != "" {
			return status.Leader == trust.NameOf(target)
		}
		// The term distinguishes the new leader from the previous one if both have the same name.
		return status.Leader != "" && (status.Leader != before.Leader || status.Term != before.Term)
	}
	status, err := a.WaitForStatus(ctx, agent, isTransferred)
	if err != nil {
		return err
	}
	if !isTransferred(status) {
		return api.ReasonMembersUnconfirmed.Errorf("the transfer was accepted, but this node reports %q as the leader", status.Leader)
	}
	done := app.Confirmationf("Node %s is now the leader.", status.Leader)
	return a.PrintChange(done, transferResult{Leader: status.Leader}, "%s leads", status.Leader)
}
