package adopt

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/standby"
	"postraft/ops/api"
	"postraft/ops/client"
)

// The way back is needed most when postraft is in trouble. So it works on one state of the tables in memory, and takes the newest
// that this host can get:
//
//  1. that of the cluster,
//  2. without quorum, that of this node,
//  3. without an agent that can answer, the standby copy in its data directory.

// transferTimeout limits a request that transfers whole tables.
const transferTimeout = 5 * time.Minute

// A lastState is the newest available state of the raft tables.
type lastState struct {
	*fsm.State
	warning string // says how old it may be; empty if it is current
}

func (p *Plan) readLastState(ctx context.Context, agent *client.Client) (lastState, error) {
	cause := p.agentErr
	if cause == nil {
		state, err := askAgent(ctx, agent)
		if err == nil || ctx.Err() != nil {
			return state, err
		}
		cause = err
	}

	failure := api.Classify(cause)
	dir := p.agentDataDir()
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
	reader := agent.WithTimeout(transferTimeout)
	reader.Local = isStale
	reader.Warn = func(string) { isStale = true } // A quorum that was lost just now shows only in the reply.
	state, err := fetchState(ctx, reader)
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

// fetchState returns all tables of an agent, as they were at one moment.
func fetchState(ctx context.Context, agent *client.Client) (*fsm.State, error) {
	var encoded bytes.Buffer
	if err := agent.SaveSnapshot(ctx, &encoded); err != nil {
		return nil, err
	}
	snapshot, err := fsm.ReadSnapshot(&encoded)
	if err != nil {
		return nil, err
	}
	return snapshot.State, nil
}

// agentDataDir returns the data directory of the instance's agent, or "" if neither the record nor master.cf tells.
func (p *Plan) agentDataDir() string {
	front, _ := p.Settings.service(p.Settings.Value("proxymap_service_name") + "/unix")
	runDir := cmp.Or(front.option("--run-dir"), api.DefaultRunDir)
	return cmp.Or(p.record.Agent.DataDir, front.option("--data-dir"), lastKnownPaths(p.record, runDir).DataDir)
}
