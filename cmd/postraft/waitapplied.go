package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"postraft/ops/api"
	"postraft/cluster"
)

// A memberProgress says whether a member has applied the entry at an index.
type memberProgress struct {
	cluster.Member
	Reached bool `json:"reached"`
}

const (
	reachInterval = 50 * time.Millisecond
	answerTime    = 2 * time.Second // the agent gives the members less time to answer
)

// waitApplied waits until this node has applied the entry at index. With all, it waits for every member that is alive. It
// returns the progress of each. After --timeout that is not an error.
func (a *app) waitApplied(ctx context.Context, index uint64, all bool) (list []memberProgress, err error) {
	c, end := a.client().WithTimeout(a.timeout+answerTime), time.Now().Add(a.timeout)
	for {
		var members []cluster.Member
		if all {
			members, err = c.Members(ctx)
		} else {
			var s api.Status
			s, err = c.Status(ctx)
			members = []cluster.Member{{Name: s.Name, Alive: cluster.Alive, AppliedIndex: s.AppliedIndex}}
		}
		if err != nil {
			return nil, err
		}
		list = list[:0]
		for _, m := range members {
			list = append(list, memberProgress{m, m.AppliedIndex >= index})
		}
		if lagError(list, index, 0) == nil || time.Now().After(end) {
			return list, nil
		}
		select {
		case <-time.After(reachInterval):
		case <-ctx.Done():
		}
	}
}

// waitNode waits until the tables of this node have applied the entry at index.
func (a *app) waitNode(ctx context.Context, index uint64) error {
	list, err := a.waitApplied(ctx, index, false)
	if late := lagError(list, index, a.timeout); late != nil {
		return late
	}
	return err
}

// waitAll waits until all members that are alive have applied the entry at index. Then it prints the applied index of
// each.
func (a *app) waitAll(ctx context.Context, index uint64) error {
	list, err := a.waitApplied(ctx, index, true)
	if err != nil {
		return err
	}
	late := lagError(list, index, a.timeout)
	if a.json {
		err = printJSON(a.out, struct {
			Index   uint64           `json:"index"`
			Reached bool             `json:"reached"`
			Members []memberProgress `json:"members"`
		}{index, late == nil, list})
	} else {
		rows := [][]any{{"NAME", "ALIVE", "APPLIED", "INDEX " + fmt.Sprint(index)}}
		for _, r := range list {
			rows = append(rows, []any{r.Name, r.Alive, indexOrDash(r.AppliedIndex), progressText(r, index)})
		}
		err = columns(a.out, rows)
	}
	if err != nil || late == nil {
		return err
	}
	return late
}

// waitAllFlag adds --wait-all to a command that changes a table.
func (a *app) waitAllFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&a.waitForAll, "wait-all", false,
		"return once every member that is alive shows the change; exit 75 and name the others after --timeout")
}

// waitAllIfAsked waits until every member that is alive shows the change at index, if --wait-all was given.
func (a *app) waitAllIfAsked(ctx context.Context, index uint64) error {
	if !a.waitForAll || index == 0 {
		return nil
	}
	list, err := a.waitApplied(ctx, index, true)
	late := lagError(list, index, a.timeout)
	if err != nil {
		late = api.Errorf(api.Retry, "the members cannot be asked: %s", api.Classify(err).Text)
	}
	if late == nil {
		return nil
	}
	late.Text = "the change is made, but " + late.Text
	return late.Advise("go on waiting with: postraft status --all --wait-index %d", index)
}

// progressText says whether a member has applied the entry at index.
func progressText(r memberProgress, index uint64) string {
	switch {
	case r.Reached:
		return "shown"
	case r.Alive != cluster.Alive:
		return "not waited for"
	case r.AppliedIndex == 0:
		return "no answer"
	default:
		return fmt.Sprintf("%d behind", index-r.AppliedIndex)
	}
}

// lagError returns an error with the names of the members that are alive and have not applied the entry at index. It
// returns nil if there are none.
func lagError(list []memberProgress, index uint64, after time.Duration) *api.Error {
	var late []string
	alive := 0
	for _, r := range list {
		if r.Alive != cluster.Alive {
			continue
		}
		alive++
		if !r.Reached {
			late = append(late, r.Name+" ("+progressText(r, index)+")")
		}
	}
	if len(late) == 0 {
		return nil
	}
	return api.Errorf(api.Retry, "index %d is not shown after %v by %d of %d members: %s", index, after, len(late), alive,
		strings.Join(late, ", ")).
		Advise("wait longer with --timeout, or see: postraft status --all")
}
