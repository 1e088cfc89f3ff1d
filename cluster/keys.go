package cluster

import (
	"fmt"
	"slices"
	"time"

	"postraft/cluster/gossip"
	"postraft/cluster/peer"
	"postraft/cluster/trust"
	"postraft/dict/base/wait"
)

// Keys are the secrets and certificates with which a node proves its identity. New connections use changed keys at once. Open
// connections are closed only if the secret or CA that they were opened with was removed. Make one change at a time.
type Keys struct {
	*nodeBase
	identity  *trust.Identity
	members   *gossip.Members
	port      *peer.Port
	transport *transport
}

// Keys returns the keys of the node.
func (n *Node) Keys() Keys { return Keys{n.nodeBase, n.identity, n.members, n.port, n.raft.transport} }

// Secrets returns the secrets. The caller must not change them.
func (k Keys) Secrets() trust.Secrets { return k.identity.Secrets() }

// SetSecrets replaces the secrets.
func (k Keys) SetSecrets(secrets trust.Secrets) error {
	before := k.Secrets()
	if err := k.identity.SetSecrets(secrets); err != nil {
		return err
	}
	if closed := k.distrust(); !slices.Equal(before, secrets) {
		k.logger.Info("cluster keys changed", "uses", secrets.Fingerprints()[0], "accepts", secrets, "connections_closed", closed)
	}
	return k.members.SetKeys(k.identity.GossipKeys())
}

// ReloadCertificates reads the operator's certificates again. If they cannot be used, the old ones stay in use.
func (k Keys) ReloadCertificates() error {
	if err := k.identity.Reload(); err != nil {
		return fmt.Errorf("reload certificates: %w", err)
	}
	k.distrust()
	return nil
}

// distrust closes the connections whose secret or CA was removed, and returns their number.
func (k Keys) distrust() (closed int) {
	if closed = k.port.Distrust(); closed > 0 {
		k.transport.CloseStreams() // raft does not check an idle connection before it uses it again
	}
	return closed
}

// watchCertificate warns once a day while the operator's certificate is about to expire, until the node ends.
func (k Keys) watchCertificate() {
	for ; k.ctx.Err() == nil; wait.Sleep(k.ctx, 24*time.Hour) {
		for _, w := range k.identity.Warnings() {
			k.logger.Warn("certificate", "warning", w)
		}
	}
}
