package setup

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"postraft/cluster"
	"postraft/dict/base/wait"
	"postraft/ops/api"
)

const (
	pollInterval = 100 * time.Millisecond

	// promotionTime is how long Start waits for a vote. The leader promotes a node after it has been healthy for five seconds.
	promotionTime = 15 * time.Second
)

// Start starts the service, and waits until the node has caught up with its cluster. It gives up when the node has made no progress
// for the duration of patience. Without a service, it waits for an agent that is already running.
func (p *Plan) Start(ctx context.Context, patience time.Duration) (Result, error) {
	began := time.Now()
	wasRunning := p.node.isRunning(ctx)
	if err := p.startAgent(ctx); err != nil {
		return Result{}, err
	}
	status, err := p.wait(ctx, patience, func(api.Status) bool { return true })
	if err != nil {
		return Result{}, p.explainDelay(ctx, began, status, err)
	}
	if err := p.followInvitation(ctx, status); err != nil {
		return Result{}, err
	}
	status, err = p.wait(ctx, patience, hasCaughtUp)
	if err != nil {
		return Result{}, p.explainDelay(ctx, began, status, err)
	}
	if err := p.checkCluster(ctx); err != nil {
		return Result{}, err
	}
	// A member waits too, because an interrupted init may have started it a moment ago. A node that remains a non-voter has joined all
	// the same, and its status has a warning.
	if promoted, err := p.wait(ctx, promotionTime, p.hasFinalRole); err == nil {
		status = promoted
	}
	if err := p.endBootstrap(ctx, patience); err != nil {
		return Result{}, err
	}

	result := p.Result()
	result.Changed = result.Changed || !wasRunning
	result.Voters = status.Voters
	return result, nil
}

// StartCommand returns the command with which an operator starts the agent after Write.
func (p *Plan) StartCommand() string {
	if p.hasService {
		return "postraft init"
	}
	return "postraft agent --config " + p.request.Config
}

// startAgent makes sure that an agent runs with the current files.
func (p *Plan) startAgent(ctx context.Context) error {
	if !p.hasService {
		if !p.changed && p.node.isRunning(ctx) {
			return nil
		}
		return api.Errorf(api.Config, "%s is ready, but no systemd service runs an agent with it", p.request.Config).
			Advise("start or restart %q, and repeat this command to wait for the cluster; --no-start only writes the files",
				p.StartCommand())
	}
	if p.changed {
		if err := restartService(ctx); err != nil {
			return err
		}
	}
	return enableService(ctx)
}

// followInvitation tells an agent without a cluster where the inviting node is, because its configuration may name another node or none.
func (p *Plan) followInvitation(ctx context.Context, status api.Status) error {
	invitation := p.request.Invitation
	switch {
	case invitation == nil:
		return nil
	case status.Ready && status.Leader == "":
		// A survivor without a quorum would wait in vain, and never learn that the invitation is to another cluster.
		return p.checkCluster(ctx)
	case status.Role != "" || slices.Contains(p.node.Join, invitation.Gossip):
		return nil
	}
	return p.node.client().Join(ctx, []string{invitation.Gossip})
}

func hasCaughtUp(status api.Status) bool {
	return status.Ready && status.Leader != "" && status.Role != ""
}

func (p *Plan) hasFinalRole(status api.Status) bool {
	return p.node.Nonvoter || status.Role == cluster.RoleVoter || len(status.Voters) >= status.VotersWanted
}

// wait polls the status until isDone accepts it. After an error, it returns the last status that the agent has sent.
func (p *Plan) wait(ctx context.Context, patience time.Duration, isDone func(api.Status) bool) (api.Status, error) {
	agent := p.node.client()
	var last api.Status
	deadline := time.Now().Add(patience)
	for {
		status, err := agent.Status(ctx)
		if err == nil && isDone(status) {
			return status, nil
		}
		if err == nil {
			if !status.Ready && status.AppliedIndex > last.AppliedIndex {
				deadline = time.Now().Add(patience)
			}
			last = status
		}
		if time.Now().After(deadline) {
			return last, fmt.Errorf("no progress for %v", patience)
		}
		if !wait.Sleep(ctx, pollInterval) {
			return last, ctx.Err()
		}
	}
}

// explainDelay returns the error for a node that has not caught up. status is zero if the agent has never answered.
func (p *Plan) explainDelay(ctx context.Context, began time.Time, status api.Status, cause error) error {
	reasons := []string{cause.Error()}
	if p.hasService {
		if logged := lastServiceError(ctx, began); logged != "" {
			reasons = append(reasons, "the agent's last error is: "+logged)
		}
	}
	if status.ID == "" {
		return api.Errorf(api.NoAgent, "the agent does not answer: %s", strings.Join(reasons, "; ")).
			Advise("see: journalctl -u postraft")
	}
	invitation := p.request.Invitation
	if status.Role == "" && invitation != nil && invitation.NoLeader {
		return api.Errorf(api.Retry, "the cluster of %s had no leader, so it has not added %s", invitation.inviter(), p.node.Name).
			Advise("restore its quorum as \"postraft status\" on %s advises, and repeat this command with a new invitation",
				invitation.inviter())
	}
	isJoining := invitation != nil || len(p.node.Join) > 0
	if status.Role == "" && !isJoining && p.node.BootstrapExpect == 0 {
		return api.Errorf(api.Config, "this node has lost the data of its cluster, and no member has contacted it").
			Advise("rejoin with --join and an invitation; only if no node has its data any more, " +
				"see \"Rebuild from a backup\" in postraft-operations(7)")
	}
	reasons = append(reasons, status.Warnings...)
	return api.Errorf(api.Retry, "%s has not caught up with its cluster: %s", p.node.Name, strings.Join(reasons, "; ")).
		Advise("the agent keeps trying; correct the cause, and repeat this command; if none is shown, check that the cluster has a quorum, "+
			"and that the firewall and the advertise setting let it reach %s (TCP) and %s (TCP and UDP)", status.Address, status.Gossip)
}

// checkCluster checks that the node is in the cluster of the invitation. Two clusters may have the same secret.
func (p *Plan) checkCluster(ctx context.Context) error {
	if p.request.Invitation == nil {
		return nil
	}
	own, err := p.node.askCluster(ctx)
	if err != nil {
		return err
	}
	if !own.hasIssued(p.request.Invitation) {
		return own.refuse(p.request.Invitation)
	}
	return nil
}

// endBootstrap removes bootstrap_expect from the file of a node that has its cluster. After the loss of its data, that node would
// otherwise form a second cluster with the same secret and no tables.
func (p *Plan) endBootstrap(ctx context.Context, patience time.Duration) error {
	if p.node.BootstrapExpect != 1 {
		return nil
	}
	// Somebody may have edited the file while the node started.
	file, err := readConfigFile(p.request.Config)
	if err != nil {
		return err
	}
	if file.state != generated {
		p.request.Warn(fmt.Sprintf("remove %s from %s, or this node forms a second cluster if it loses its data",
			bootstrapExpect, p.request.Config))
		return nil
	}
	settings := maps.Clone(file.settings)
	delete(settings, bootstrapExpect)
	if err := p.writeConfig(settings); err != nil {
		return err
	}
	if !p.hasService {
		return nil
	}

	// Without a restart, each reload would log that a setting has changed.
	began := time.Now()
	if err := restartService(ctx); err != nil {
		return err
	}
	if status, err := p.wait(ctx, patience, hasCaughtUp); err != nil {
		return p.explainDelay(ctx, began, status, err)
	}
	return nil
}
