package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"postraft/cluster/gossip"
	"postraft/cluster/peer"
	"postraft/cluster/trust"
)

// An operator can replace the cluster's secret while all nodes run. First, the new secret is added to each host's secret file.
// Then all members must read that file, use the new secret, and remove the old one. Keyring sends them these three orders.

// A KeyringMember describes the secrets of one member. Each secret is identified by its fingerprint.
type KeyringMember struct {
	Name    string   `json:"name"`
	ID      string   `json:"id"`
	Uses    string   `json:"uses"`                // in use for new connections
	Accepts []string `json:"accepts"`             // all accepted secrets, the one in use first
	File    string   `json:"file,omitempty"`      // path of its secret file
	InFile  []string `json:"in_file"`             // the secrets in that file, which it will use after a restart
	Lines   []int    `json:"lines,omitempty"`     // the line of each secret in that file
	OldFile bool     `json:"old_file,omitempty"`  // it could not write its last change to that file
	Warning string   `json:"warning,omitempty"`   // why the file cannot be used
	Refused string   `json:"refused,omitempty"`   // why it did not carry out the request
	Silent  string   `json:"no_answer,omitempty"` // why it did not answer
	Server  bool     `json:"server"`              // it is in the raft configuration, not only in gossip
}

// What Keyring can make a member do.
const (
	KeyringList   = "list"   // nothing
	KeyringReload = "reload" // the same as Node.Reload
	KeyringUse    = "use"    // use a secret that it accepts
	KeyringRemove = "remove" // remove a secret that it does not use
)

// keyringRequest is the payload of askKeyring. It never contains a secret: operators copy secrets to the hosts.
type keyringRequest struct {
	Do  string `json:"do"`
	Key string `json:"key,omitempty"` // fingerprint
}

// Keyring makes all servers, and all members that gossip calls alive, do something with their secrets. key is the
// fingerprint for KeyringUse and KeyringRemove. A member also writes the change to its secret file if it can. Keyring
// returns the secrets that each member has then, sorted by name.
func (n *Node) Keyring(ctx context.Context, do, key string) []KeyringMember {
	payload, _ := json.Marshal(keyringRequest{do, key}) // cannot fail
	ids := n.peers.servers(slices.Collect(maps.Keys(n.members.Alive()))...)
	others := slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return id == n.id })
	answers := askAll[KeyringMember](ctx, n.peers, others, askKeyring, payload)
	// This node comes last: when it removes a secret, it closes connections, also those of requests that are not answered yet.
	maps.Copy(answers, askAll[KeyringMember](ctx, n.peers, []string{n.id}, askKeyring, payload))
	var members []KeyringMember
	for _, id := range ids {
		m := answers[id].value
		if err := answers[id].err; err != nil {
			m = KeyringMember{Name: nameOf(id), ID: id, Silent: err.Error()}
		}
		_, m.Server = n.raft.server(id)
		members = append(members, m)
	}
	return members
}

// Reload reads the secret file and the operator's certificates again. New connections use them at once. Open connections
// are closed only if the secret or CA that they were opened with was removed. If a file cannot be used, the old secrets or
// certificates stay in use.
func (n *Node) Reload() error { return n.keys.reload() }

// keys are the secrets and certificates with which this node proves its identity. When they change, keys also updates the
// gossip keys and closes connections that are no longer trusted.
type keys struct {
	*trust.Identity
	*nodeBase
	members *gossip.Members // set when gossip exists, which needs the keys first
	port    *peer.Port      // likewise

	mu      sync.Mutex // held while the keys are changed
	oldFile string     // the secrets in the file when a change could not be written to it, else empty
}

// newKeys reads the secrets and certificates.
func newKeys(n *nodeBase) (*keys, error) {
	secrets, err := trust.ReadSecretFile(n.cfg.SecretFile)
	if err != nil {
		return nil, err
	}
	k := &keys{nodeBase: n}
	// Lookups need no certificate. After an error the node accepts no other one, until Reload has worked.
	k.Identity, _ = trust.New(trust.Config{ID: n.id, Protocols: peer.Protocols(), Secrets: secrets, Files: n.cfg.Certificates})
	return k, nil
}

// serve serves askKeyring. from is the server id of the asking node.
func (k *keys) serve(from string, payload []byte) ([]byte, error) {
	var request keyringRequest
	if err := json.Unmarshal(payload, &request); err != nil {
		return nil, fmt.Errorf("%w: malformed keyring request", ErrRefused)
	}
	if request.Do != KeyringList {
		k.logger.Info("keyring request", "order", request.Do, "key", request.Key, "from", nameOf(from))
	}
	var refused error
	switch request.Do {
	case KeyringList:
	case KeyringReload:
		refused = k.reload()
	case KeyringUse:
		refused = k.change(func(s trust.Secrets) (trust.Secrets, error) { return s.Use(request.Key) })
	case KeyringRemove:
		refused = k.change(func(s trust.Secrets) (trust.Secrets, error) {
			next, err := s.Remove(request.Key)
			if errors.Is(err, trust.ErrUnknownKey) { // this member never had the key, or was asked before
				return s, nil
			}
			return next, err
		})
	default:
		refused = fmt.Errorf("%w: unknown keyring request: does the asking node run a newer version?", ErrRefused)
	}
	m := k.list()
	if refused != nil {
		m.Refused = refused.Error()
	}
	return json.Marshal(m)
}

// reload reads the secret file and the operator's certificates again.
func (k *keys) reload() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if err := k.Identity.Reload(); err != nil {
		return fmt.Errorf("read certificates again: %w", err)
	}
	k.warnOfCertificate()
	secrets, err := trust.ReadSecretFile(k.cfg.SecretFile)
	if err != nil {
		return fmt.Errorf("read secrets again: %w", err)
	}
	k.oldFile = ""
	return k.setLocked(secrets)
}

// setLocked replaces the secrets.
func (k *keys) setLocked(secrets trust.Secrets) error {
	before := k.Secrets()
	if err := k.SetSecrets(secrets); err != nil {
		return err
	}
	if err := k.members.SetKeys(k.GossipKeys()); err != nil {
		return err
	}
	closed := k.port.Distrust()
	if !slices.Equal(before, secrets) {
		k.logger.Info("keys changed", "uses", secrets.Fingerprints()[0], "accepts", secrets, "connections_closed", closed)
	}
	return nil
}

// change applies a change to the secrets in memory, and then to the secret file if this agent may write it.
func (k *keys) change(change func(trust.Secrets) (trust.Secrets, error)) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	next, err := change(k.Secrets())
	if err == nil {
		err = k.setLocked(next)
	}
	if err != nil {
		return err
	}
	k.oldFile = ""
	if err := trust.EditFile(k.cfg.SecretFile, change); err != nil && !errors.Is(err, trust.ErrUnknownKey) {
		k.logger.Warn("secret file not changed: see keyring list for what to write there", "err", err)
		inFile, _ := trust.ReadSecretFile(k.cfg.SecretFile)
		k.oldFile = inFile.String()
	}
	return nil
}

// list returns the keys in this node's memory and in its secret file.
func (k *keys) list() KeyringMember {
	k.mu.Lock()
	defer k.mu.Unlock()
	has := k.Secrets().Fingerprints()
	m := KeyringMember{Name: nameOf(k.id), ID: k.id, Uses: has[0], Accepts: has, File: k.cfg.SecretFile}
	inFile, err := trust.ReadSecretFile(m.File)
	if err != nil {
		m.Warning = err.Error()
	}
	m.InFile, m.OldFile = inFile.Fingerprints(), err == nil && inFile.String() == k.oldFile
	text, _ := os.ReadFile(m.File)
	for i, line := range bytes.Split(text, []byte("\n")) {
		if _, err := trust.ParseSecrets(line); err == nil {
			m.Lines = append(m.Lines, i+1)
		}
	}
	return m
}

// watchCertificate warns once a day while the operator's certificate is about to expire, until the node ends.
func (k *keys) watchCertificate() {
	for k.ctx.Err() == nil {
		k.warnOfCertificate()
		sleep(k.ctx, 24*time.Hour)
	}
}

func (k *keys) warnOfCertificate() {
	for _, w := range k.Warnings() {
		k.logger.Warn("certificate", "warning", w)
	}
}
