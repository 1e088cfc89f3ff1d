package setup

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"postraft/cluster/peer"
	"postraft/cluster/store"
	"postraft/cluster/trust"
	"postraft/fsm"
	"postraft/ops/api"
)

// This file finds the reasons why a node could not join. An agent keeps trying instead, and logs only that nobody answers.

const dialTimeout = 5 * time.Second

// checkJoin checks the version, the ports, the secret and the name against the cluster of the invitation.
func (p *Plan) checkJoin(ctx context.Context) error {
	if err := p.checkVersion(); err != nil {
		return err
	}
	invitation := p.request.Invitation
	probes, err := p.probeMembers(ctx)
	if err != nil {
		return err
	}
	if err := probes[0].err; err != nil {
		return err
	}
	conn, err := dial(ctx, trust.NameOf(probes[0].id), invitation.Gossip)
	if err != nil {
		return err
	}
	conn.Close()

	ownID, _ := p.node.dataDir.Read(store.IDFile) // checkNew has reported an error.
	for i, probe := range probes {
		if probe.err != nil {
			// The member may have been stopped or removed since the invitation was made.
			p.request.Warn(probe.err.Error())
		} else if trust.NameOf(probe.id) == p.node.Name && (probe.id != ownID || p.isClone) {
			return api.Errorf(api.Config, "the name %s is in use by the node at %s; nothing was changed", p.node.Name, invitation.Members[i].Address).
				Advise("choose another with --name; the default is the short host name")
		}
	}
	return nil
}

func (p *Plan) checkVersion() error {
	invitation := p.request.Invitation
	inviter := invitation.inviter()
	if invitation.Level > fsm.Level {
		return api.Errorf(api.Config, "%s runs postraft %s, and version %s on this host cannot apply all of its changes",
			inviter, invitation.Version, p.request.Version).Advise("install version %s here", invitation.Version)
	}
	if invitation.Version != p.request.Version {
		p.request.Warn(fmt.Sprintf("%s runs postraft %s, but this host has version %s", inviter, invitation.Version, p.request.Version))
	}
	return nil
}

// A probe is the outcome of a handshake with a member.
type probe struct {
	id  string // of the node that has answered
	err error
}

// probeMembers does the handshake between nodes with all members of the invitation, and returns the outcomes in their order.
func (p *Plan) probeMembers(ctx context.Context) ([]probe, error) {
	invitation := p.request.Invitation
	identity, err := p.node.probeIdentity(invitation.Secrets)
	if err != nil {
		return nil, err
	}
	probes := make([]probe, len(invitation.Members))
	var probing sync.WaitGroup
	for i, member := range invitation.Members {
		probing.Go(func() { probes[i].id, probes[i].err = handshake(ctx, identity, member) })
	}
	probing.Wait()
	return probes, nil
}

// handshake returns the ID of the node at the address of a member.
func handshake(ctx context.Context, identity *trust.Identity, member Member) (string, error) {
	name := trust.NameOf(member.ID)
	conn, err := dial(ctx, name, member.Address)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	trusted, err := identity.Client(ctx, conn, peer.RequestProtocol)
	if errors.Is(err, trust.ErrMismatch) {
		return "", api.Errorf(api.Config, "%s at %s does not accept the secret or the certificate: %v", name, member.Address, err).
			Advise("make a new invitation; if the cluster uses certificates, also give --tls-cert, --tls-key and --tls-ca")
	}
	if err != nil {
		return "", api.Errorf(api.Retry, "%s does not answer like a node at %s: %v", name, member.Address, err).
			Advise("check that its agent has that port, and that the link carries large packets")
	}
	return trusted.ID, nil
}

func dial(ctx context.Context, name, address string) (net.Conn, error) {
	dialer := net.Dialer{Timeout: dialTimeout}
	conn, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		_, port, _ := net.SplitHostPort(address)
		return nil, api.Errorf(api.Retry, "cannot reach TCP port %s of %s: %v", port, name, err).
			Advise("check that its agent runs, that the firewall opens this port, and that its advertise setting suits this host")
	}
	return conn, nil
}
