package cluster

// This file changes the secrets and certificates with which a node proves its identity. New connections use changed keys at once. Open
// connections are closed only if the secret or CA that they were opened with was removed. Make one change at a time.

import (
	"fmt"
	"slices"
	"time"

	"postraft/cluster/trust"
	"postraft/dict/base/wait"
)

// Secrets returns the secrets. The caller must not change them.
func (n *Node) Secrets() trust.Secrets { return n.identity.Secrets() }

// SetSecrets replaces the secrets.
func (n *Node) SetSecrets(secrets trust.Secrets) error {
	before := n.Secrets()
	if err := n.identity.SetSecrets(secrets); err != nil {
		return err
	}
	if closed := n.distrust(); !slices.Equal(before, secrets) {
		n.logger.Info("cluster keys changed", "uses", secrets.Fingerprints()[0], "accepts", secrets, "connections_closed", closed)
	}
	return n.members.SetKeys(n.identity.GossipKeys())
}

// ReloadCertificates reads the operator's certificates again. If they cannot be used, the old ones stay in use.
func (n *Node) ReloadCertificates() error {
	if err := n.identity.Reload(); err != nil {
		return fmt.Errorf("reload certificates: %w", err)
	}
	n.distrust()
	return nil
}

// distrust closes the connections whose secret or CA was removed, and returns their number.
func (n *Node) distrust() (closed int) {
	if closed = n.port.Distrust(); closed > 0 {
		n.raft.transport.CloseStreams() // raft does not check an idle connection before it uses it again
	}
	return closed
}

// watchCertificate warns once a day while the operator's certificate is about to expire, until the node ends.
func (n *Node) watchCertificate() {
	for ; n.ctx.Err() == nil; wait.Sleep(n.ctx, 24*time.Hour) {
		for _, w := range n.identity.Warnings() {
			n.logger.Warn("certificate", "warning", w)
		}
	}
}
