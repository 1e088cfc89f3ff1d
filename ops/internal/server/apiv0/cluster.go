package apiv0

import (
	"context"
	"slices"
	"strconv"
	"time"

	"postraft/cluster"
	"postraft/dict/wait"
	"postraft/ops/api"
	"postraft/ops/internal/server/gate"
)

// progressPollInterval is how often awaitIndex asks for the progress of the members.
const progressPollInterval = 50 * time.Millisecond

// getStatus returns the status of the agent.
func getStatus(r *gate.Request) (api.Status, error) {
	return r.Session.Status()
}

// listMembers returns the members of the cluster.
func listMembers(r *gate.Request) ([]cluster.Member, error) {
	return r.Session.Members(r.Context())
}

type joinRequest struct {
	Addresses []string `json:"addresses"` // gossip addresses of members
}

// joinCluster makes the node join a cluster.
func joinCluster(r *gate.Request) error {
	request, err := gate.DecodeJSON[joinRequest](r)
	if err != nil {
		return err
	}
	if len(request.Addresses) == 0 {
		return api.Errorf(api.Usage, "join: no address")
	}
	return r.Session.Join(r.Context(), request.Addresses)
}

// leaveCluster permanently removes the node from its cluster.
func leaveCluster(r *gate.Request) error {
	return r.Session.Leave(r.Context())
}

type memberRequest struct {
	Name string `json:"name"`
}

// removeMember removes a member that is permanently down.
func removeMember(r *gate.Request) error {
	request, err := gate.DecodeJSON[memberRequest](r)
	if err != nil {
		return err
	}
	if request.Name == "" {
		return api.Errorf(api.Usage, "remove: no name")
	}
	return r.Session.RemoveMember(r.Context(), request.Name)
}

// transferLeader transfers the leadership to the named voter, or to any other if the name is empty.
func transferLeader(r *gate.Request) error {
	request, err := gate.DecodeJSON[memberRequest](r)
	if err != nil {
		return err
	}
	return r.Session.TransferLeader(r.Context(), request.Name)
}

// memberProgress says whether a member has applied a raft index.
type memberProgress struct {
	cluster.Member
	Reached bool   `json:"reached"`
	Error   string `json:"error,omitempty"`
}

// isLagging reports whether the member is worth waiting for.
func (p memberProgress) isLagging() bool {
	return p.Alive == cluster.Alive && !p.Reached
}

// awaitIndex waits until this node, or with "all" every live member, has applied a raft index. Running out of time
// is not an error: the reply then shows who lags behind.
func awaitIndex(r *gate.Request) ([]memberProgress, error) {
	index, err := strconv.ParseUint(r.Query("index"), 10, 64)
	if err != nil {
		return nil, api.Errorf(api.Usage, "index: want a number")
	}
	ctx, release := r.StreamContext()
	defer release()

	var progress []memberProgress
	for {
		latest, err := pollProgress(ctx, r, index)
		if err != nil {
			return nil, err
		}
		if ctx.Err() != nil && progress != nil {
			// The members had no time to answer the latest poll, so the previous one is more accurate.
			return progress, nil
		}
		progress = latest
		if !slices.ContainsFunc(progress, memberProgress.isLagging) {
			return progress, nil
		}
		wait.Sleep(ctx, progressPollInterval)
	}
}

// pollProgress returns the current progress of the members that the request asks about.
func pollProgress(ctx context.Context, r *gate.Request, index uint64) ([]memberProgress, error) {
	status, err := r.Session.Health()
	if err != nil {
		return nil, err
	}
	members := []cluster.Member{selfAsMember(status)}
	if boolParam(r, "all") {
		members, err = r.Session.Members(ctx)
		if err != nil {
			return nil, err
		}
	}

	progress := make([]memberProgress, len(members))
	for i, member := range members {
		isAlive := member.Alive == cluster.Alive
		progress[i] = memberProgress{Member: member, Reached: isAlive && member.AppliedIndex >= index}
		if isAlive && member.AppliedIndex == 0 && member.ID != status.ID {
			progress[i].Error = "no answer"
		}
	}
	return progress, nil
}

// selfAsMember describes the local node without asking any other.
func selfAsMember(status api.Status) cluster.Member {
	return cluster.Member{
		Name:         status.Name,
		ID:           status.ID,
		Address:      status.Address,
		Role:         status.Role,
		Version:      status.Version,
		Leader:       status.Leader == status.Name,
		Alive:        cluster.Alive,
		AppliedIndex: status.AppliedIndex,
	}
}
