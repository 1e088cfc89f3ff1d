package statuscmd

// This file implements --all and --wait-index, which show how far the members have applied the Raft log, or wait for them.

import (
	"context"
	"fmt"
	"strconv"

	"postraft/cluster"
	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/describe"
	"postraft/cmd/internal/cli/screen"
)

// A memberLag is one element of the JSON result of "status --all".
type memberLag struct {
	cluster.Member
	Behind *uint64 `json:"behind"` // null if the member did not answer
}

// showLag prints by how many log entries each member trails the most advanced one.
func (c *statusCommand) showLag(ctx context.Context) error {
	members, err := c.Client().Members(ctx)
	if err != nil {
		return err
	}
	var newest uint64
	for _, member := range members {
		newest = max(newest, member.AppliedIndex)
	}
	lags := []memberLag{}
	for _, member := range members {
		lag := memberLag{Member: member}
		if member.AppliedIndex > 0 {
			lag.Behind = new(newest - member.AppliedIndex)
		}
		lags = append(lags, lag)
	}

	if c.JSON {
		return c.PrintJSON(lags)
	}
	g := screen.NewGrid("NAME", "ROLE", "LEADER", "ALIVE", "APPLIED", "BEHIND")
	for _, lag := range lags {
		behind := "no answer"
		if lag.Behind != nil {
			behind = strconv.FormatUint(*lag.Behind, 10)
		}
		g.Add(lag.Name, lag.Role, describe.LeaderCell(lag.Member), lag.Alive, screen.IndexOrDash(lag.AppliedIndex), behind)
	}
	c.PrintGrid(g)
	return nil
}

func (c *statusCommand) waitForNode(ctx context.Context) error {
	progress, err := c.WaitApplied(ctx, c.waitIndex, app.ThisNode)
	if err != nil {
		return err
	}
	if !progress.Reached {
		return progress.LagError(c.Timeout)
	}
	return nil
}

// waitForMembers waits until all live members have applied --wait-index, and prints their progress.
func (c *statusCommand) waitForMembers(ctx context.Context) error {
	progress, err := c.WaitApplied(ctx, c.waitIndex, app.AllMembers)
	if err != nil {
		return err
	}
	if c.JSON {
		if err := c.PrintJSON(progress); err != nil {
			return err
		}
	} else {
		g := screen.NewGrid("NAME", "ALIVE", "APPLIED", fmt.Sprintf("INDEX %d", progress.Index))
		for _, member := range progress.Members {
			g.Add(member.Name, member.Alive, screen.IndexOrDash(member.AppliedIndex), progress.Describe(member))
		}
		c.PrintGrid(g)
	}
	if !progress.Reached {
		return progress.LagError(c.Timeout)
	}
	return nil
}
