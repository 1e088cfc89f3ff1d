package app

import (
	"context"
	"fmt"
	"strings"
	"time"

	"postraft/cluster"
	"postraft/dict/base/wait"
	"postraft/ops/api"
	"postraft/ops/client"
)

const (
	// pollInterval is the pause between two requests of a command that waits for a condition.
	pollInterval = 50 * time.Millisecond

	// memberProbeTime is longer than the agent waits for the members when it lists them.
	memberProbeTime = 2 * time.Second
)

// An ApplyProgress says which members have applied a raft index. It is the JSON result of
// "status --wait-index --all".
type ApplyProgress struct {
	Index   uint64           `json:"index"`
	Reached bool             `json:"reached"` // by all live members
	Members []MemberProgress `json:"members"`
}

// A MemberProgress is one member of an ApplyProgress.
type MemberProgress struct {
	cluster.Member
	Reached bool `json:"reached"`
}

func newApplyProgress(index uint64, members []cluster.Member) ApplyProgress {
	progress := ApplyProgress{Index: index, Reached: true}
	for _, member := range members {
		reached := member.AppliedIndex >= index && member.MirrorsBehind == 0
		progress.Members = append(progress.Members, MemberProgress{Member: member, Reached: reached})
		if !reached && member.Alive == cluster.Alive {
			progress.Reached = false
		}
	}
	return progress
}

// Describe says in a few words how far a member is.
func (p ApplyProgress) Describe(member MemberProgress) string {
	switch {
	case member.Reached:
		return "shown"
	case member.Alive != cluster.Alive:
		return "not waited for"
	case member.AppliedIndex == 0:
		return "no answer"
	case member.MirrorsBehind > 0:
		return "mirror not written"
	default:
		return fmt.Sprintf("%d behind", p.Index-member.AppliedIndex)
	}
}

// notWaitedFor returns the names of the members that are down or unreachable, and are not known to have applied the index.
func (p ApplyProgress) notWaitedFor() []string {
	var names []string
	for _, member := range p.Members {
		if !member.Reached && member.Alive != cluster.Alive {
			names = append(names, member.Name)
		}
	}
	return names
}

// LagError names the live members that have not applied the index within the timeout.
func (p ApplyProgress) LagError(timeout time.Duration) *api.Error {
	var lagging []string
	alive := 0
	for _, member := range p.Members {
		if member.Alive != cluster.Alive {
			continue
		}
		alive++
		if !member.Reached {
			lagging = append(lagging, fmt.Sprintf("%s (%s)", member.Name, p.Describe(member)))
		}
	}
	err := api.Errorf(api.Retry, "index %d is not applied after %v by %d of %d members: %s",
		p.Index, timeout, len(lagging), alive, strings.Join(lagging, ", "))
	return err.Advise("wait longer with --timeout, or read the log of those agents")
}

// A MemberSource returns the members to wait for, with their progress towards a raft index.
type MemberSource func(ctx context.Context, agent *client.Client, index uint64) ([]cluster.Member, error)

// AllMembers is the MemberSource for the whole cluster.
func AllMembers(ctx context.Context, agent *client.Client, index uint64) ([]cluster.Member, error) {
	return agent.MembersAt(ctx, index)
}

// ThisNode is the MemberSource for only the node that the command talks to.
func ThisNode(ctx context.Context, agent *client.Client, _ uint64) ([]cluster.Member, error) {
	status, err := agent.Status(ctx)
	if err != nil {
		return nil, err
	}
	return []cluster.Member{{Name: status.Name, Alive: cluster.Alive, AppliedIndex: status.AppliedIndex}}, nil
}

// WaitApplied waits until the members have applied a raft index, and returns their progress. An
// expired --timeout is not an error.
func (a *App) WaitApplied(ctx context.Context, index uint64, listMembers MemberSource) (ApplyProgress, error) {
	agent := a.Client().WithTimeout(a.Timeout + memberProbeTime)
	deadline := time.Now().Add(a.Timeout)
	for {
		// Once ctx has ended, this request fails and ends the loop.
		members, err := listMembers(ctx, agent, index)
		if err != nil {
			return ApplyProgress{}, err
		}
		progress := newApplyProgress(index, members)
		if progress.Reached || time.Now().After(deadline) {
			return progress, nil
		}
		wait.Sleep(ctx, pollInterval)
	}
}

// WaitAllIfRequested implements --wait-all for the change at a raft index. Index 0 means that
// nothing was changed.
func (a *App) WaitAllIfRequested(ctx context.Context, index uint64) error {
	if !a.waitAll || index == 0 {
		return nil
	}
	return a.waitForAll(ctx, index, AllMembers)
}

// waitForAll waits until the live members have applied a change, and warns of each other member.
func (a *App) waitForAll(ctx context.Context, index uint64, listMembers MemberSource) error {
	progress, err := a.WaitApplied(ctx, index, listMembers)
	for _, name := range progress.notWaitedFor() {
		a.Warnf("--wait-all has not waited for %s, which is down or unreachable; it gets the change when it returns", name)
	}

	var problem string
	switch {
	case err != nil:
		problem = "the members cannot be queried: " + api.Classify(err).Text
	case !progress.Reached:
		problem = progress.LagError(a.Timeout).Text
	default:
		return nil
	}
	return api.Errorf(api.Retry, "the change is committed, but %s", problem).
		WithCause("%s", problem).
		Advise("keep waiting with: %s", a.Suggest("status --all").With("--wait-index", fmt.Sprint(index)))
}

// WaitForStatus polls the status until isDone accepts it. After --timeout, it returns the last
// status without an error.
func (a *App) WaitForStatus(ctx context.Context, agent *client.Client, isDone func(api.Status) bool) (api.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	for {
		// The last request must succeed too, so that the caller can report the state.
		status, err := agent.Status(context.WithoutCancel(ctx))
		if err != nil || isDone(status) {
			return status, err
		}
		if !wait.Sleep(ctx, pollInterval) {
			return status, nil
		}
	}
}
