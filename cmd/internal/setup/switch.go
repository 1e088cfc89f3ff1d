package setup

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"postraft/cluster/store"
	"postraft/cluster/trust"
	"postraft/dict/base/safefile"
	"postraft/ops/api"
)

// This file implements "init --join --switch-cluster", which moves a node from its cluster to that of the invitation.
//
// A switch in the wrong direction must lose nothing. It is refused if it would exchange entries for an empty cluster, and otherwise
// takes these steps, each of which may be repeated:
//
//  1. Save the node's tables to a snapshot file beside the configuration.
//  2. Mark the data directory, so that the agent resets it at its next start.
//  3. Keep the secret file under another name.
//
// The ordinary set-up then writes the secret of the invitation, and restarts the agent.

// backupTimeLayout is the format of the UTC time in the names of the files that a switch keeps.
const backupTimeLayout = "20060102T150405Z"

// A clusterSwitch is a switch that has passed its checks.
type clusterSwitch struct {
	hasTables bool // the running agent has tables to save
}

// startsAfresh reports whether a node is to join as a new member, and has no tables that could be lost: it has left its cluster, or it is
// a clone. Such a node needs no running agent for a switch, and may change its name and other settings.
func (p *Plan) startsAfresh(n node) bool {
	return p.request.SwitchCluster && (n.dataDir.Has(store.LeftMark) || p.isClone)
}

// planMemberJoin decides what an invitation means for a node that is or was in a cluster, and has the given secrets.
func (p *Plan) planMemberJoin(ctx context.Context, secrets trust.Secrets) error {
	invitation := p.request.Invitation
	if p.startsAfresh(p.node) {
		return p.planSwitch(ctx, clusterSwitch{})
	}
	if p.node.dataDir.Has(store.LeftMark) {
		return api.Errorf(api.Config, "this node has left its cluster or was removed; nothing was changed").
			Advise("to join %s with its tables, repeat this command with --switch-cluster", invitation.inviter())
	}

	sharesSecret := slices.Contains(secrets, invitation.Secrets[0])
	if sharesSecret && !p.request.SwitchCluster {
		return nil // Start checks the cluster, once the agent runs.
	}
	own, err := p.node.askCluster(ctx)
	if err != nil {
		return api.Errorf(api.Config, "this node may belong to another cluster than %s, and have the only copy of its tables, "+
			"but its agent does not answer; nothing was changed", invitation.inviter()).
			Advise("start the agent, and repeat this command to see what each cluster has")
	}

	switch {
	case own.hasIssued(invitation) && sharesSecret:
		return nil // An earlier command has made the switch.
	case own.hasIssued(invitation), own.wouldLoseAllEntries(invitation), !p.request.SwitchCluster:
		return own.refuse(invitation)
	}
	return p.planSwitch(ctx, clusterSwitch{hasTables: own.inventory().Tables > 0})
}

// planSwitch adds a switch to the plan, unless the node could not join the inviting cluster afterwards.
func (p *Plan) planSwitch(ctx context.Context, planned clusterSwitch) error {
	invitation := p.request.Invitation
	if invitation.NoLeader {
		return api.Errorf(api.Retry, "the cluster of %s had no leader, so it cannot add a node; nothing was changed", invitation.inviter()).
			Advise("restore its quorum as \"postraft status\" on %s advises, and make a new invitation", invitation.inviter())
	}
	if err := p.checkJoin(ctx); err != nil {
		return err
	}
	p.clusterSwitch = &planned
	p.secrets = invitation.Secrets
	return nil
}

// leavePreviousCluster takes the three steps of a switch.
func (p *Plan) leavePreviousCluster(ctx context.Context) error {
	now := time.Now().UTC().Format(backupTimeLayout)
	if p.clusterSwitch.hasTables {
		path := filepath.Join(filepath.Dir(p.request.Config), "tables."+now+".snapshot")
		err := safefile.WriteFunc(path, safefile.Options{IfExists: safefile.Overwrite}, func(file *os.File) error {
			return p.node.client().SaveSnapshot(ctx, file)
		})
		if err != nil {
			return fmt.Errorf("save this node's tables to %s: %w; nothing was changed", path, err)
		}
		p.request.Warn("the tables of this node's previous cluster are saved in " + path)
	}
	if err := markForReset(p.node.dataDir); err != nil {
		return fmt.Errorf("reset %s: %w", p.node.dataDir, err)
	}
	return os.Rename(p.node.secretFile, p.node.secretFile+"."+now)
}

// markForReset does what "postraft agent --reset" does, but as root: the mark has to belong to the agent's user.
func markForReset(dataDir store.Dir) error {
	info, err := os.Stat(string(dataDir))
	if err != nil {
		return err
	}
	owner := int(info.Sys().(*syscall.Stat_t).Uid)
	return safefile.Write(dataDir.Path(store.DiscardMark), []byte(api.ResetMarkPrefix+"--switch-cluster\n"), safefile.Options{
		IfExists: safefile.Overwrite,
		Owner:    &safefile.Owner{UID: owner, GID: ownGroup},
	})
}
