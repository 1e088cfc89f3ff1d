package exporter

import (
	"context"
	"fmt"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/standby"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/api"
	"postraft/ops/client"
)

// A revert is needed most when postraft is in trouble. So it works on one state of the tables in memory, and takes the newest
// that this host can get:
//
//  1. that of the cluster,
//  2. without quorum, that of this node,
//  3. without an agent that can answer, the standby copy in its data directory.

// A lastState is the newest available state of the raft tables.
type lastState struct {
	*fsm.State
	warning string // says how old it may be; empty if it is current
}

func readLastState(ctx context.Context, host *observe.Host, agent *client.Client) (lastState, error) {
	cause := host.Agent.Err
	if cause == nil {
		state, err := askAgent(ctx, agent)
		if err == nil || ctx.Err() != nil {
			return state, err
		}
		cause = err
	}

	failure := api.Classify(cause)
	dir := host.AgentDataDir()
	if dir == "" {
		return lastState{}, cause
	}
	copied, err := standby.Load(dir)
	if err != nil {
		return lastState{}, api.Errorf(failure.Kind, "%s, and there is no usable copy of the tables: %v", failure.Text, err).
			Advise("nothing was changed; start the agent, which needs no quorum for this")
	}
	return lastState{
		State: copied.State,
		warning: fmt.Sprintf("the agent cannot provide the tables (%s), so the files get its last copy, which is %s old (%s); "+
			"later changes are missing", failure.Text, formatAge(time.Since(copied.Confirmed)), copied.Confirmed.Local().Format(time.DateTime)),
	}, nil
}

// askAgent returns the state of the cluster, or else that of the agent's node.
func askAgent(ctx context.Context, agent *client.Client) (lastState, error) {
	status, err := agent.Status(ctx)
	if err != nil {
		return lastState{}, err
	}
	if !status.Ready {
		return lastState{}, api.Errorf(api.Retry, "the node is not ready: %s", status.NotReady)
	}

	isStale := status.Leader == ""
	reader := agent.WithTimeout(load.TransferTimeout)
	reader.Local = isStale
	reader.Warn = func(string) { isStale = true } // A quorum that was lost just now shows only in the reply.
	state, err := load.FetchState(ctx, reader)
	if err != nil || !isStale {
		return lastState{State: state}, err
	}
	age := formatAge(time.Duration(status.LastContactMS) * time.Millisecond)
	return lastState{
		State:   state,
		warning: fmt.Sprintf("this node has no quorum, so the files get its own copy, which is at least %s old; later changes are missing", age),
	}, nil
}

func formatAge(age time.Duration) string {
	return dict.FormatDuration(max(age.Round(time.Second), time.Second))
}
