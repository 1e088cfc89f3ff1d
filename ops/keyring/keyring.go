// Package keyring reads and edits the file with the cluster's secrets, and replaces a secret while all nodes run.
//
// First, the operator adds the new secret to each host's file. Then all members must read that file, use the new secret, and
// remove the old one. Order sends them one of these requests, and Rotate all three in turn. An agent that cannot write its
// secret file keeps the outcome in its data directory instead, so that it survives a restart.
package keyring

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"

	"postraft/cluster"
	"postraft/cluster/clustererr"
	"postraft/cluster/trust"
)

// A Member describes the secrets of one member. Each secret is identified by its fingerprint.
type Member struct {
	Name    string   `json:"name"`
	ID      string   `json:"id"`
	Uses    string   `json:"uses"`                // in use for new connections
	Accepts []string `json:"accepts"`             // all accepted secrets, the one in use first
	File    string   `json:"file,omitempty"`      // path of its secret file
	InFile  []string `json:"in_file"`             // the secrets in that file
	Lines   []int    `json:"lines,omitempty"`     // the line of each secret in that file
	OldFile bool     `json:"old_file,omitempty"`  // it could not write its last change to that file
	Warning string   `json:"warning,omitempty"`   // why the file cannot be used
	Refused string   `json:"refused,omitempty"`   // why it did not carry out the request
	Silent  string   `json:"no_answer,omitempty"` // why it did not answer
	Server  bool     `json:"server"`              // it is in the raft configuration, not only in gossip

	// AfterRestart lists the secrets that it will accept after a restart, the one in use first. It differs from InFile if the agent could
	// not write its file.
	AfterRestart []string `json:"after_restart,omitempty"`
}

func (m Member) restartsWith() []string {
	if len(m.AfterRestart) > 0 {
		return m.AfterRestart
	}
	return m.InFile
}

// What Order can make a member do.
const (
	List   = "list"   // nothing
	Reload = "reload" // the same as Ring.Reload
	Use    = "use"    // use a secret that it accepts
	Remove = "remove" // remove a secret that it does not use
)

// errUnknownKey says that no secret has the given fingerprint.
var errUnknownKey = errors.New("no such key")

// An order goes from one node to all. It never contains a secret: operators copy secrets to the hosts.
type order struct {
	Do  string `json:"do"`
	Key string `json:"key,omitempty"` // fingerprint
}

// Order makes all members do something with their secrets. key is the fingerprint for Use and Remove. A member also writes the
// change to its secret file if it can. Order returns the secrets that each member has then, sorted by name.
func Order(ctx context.Context, n *cluster.Node, do, key string) (members []Member) {
	question, _ := json.Marshal(order{do, key}) // cannot fail
	for _, reply := range n.AskMembers(ctx, cluster.TopicKeyring, question) {
		var m Member
		if err := cmp.Or(reply.Err, json.Unmarshal(reply.Answer, &m)); err != nil {
			m = Member{Name: reply.Name, ID: reply.ID, Silent: err.Error()}
		}
		m.Server = reply.Server
		members = append(members, m)
	}
	return members
}

// apply returns the secrets after an order to use or remove one. The secret in use cannot be removed.
func (o order) apply(s trust.Secrets) (trust.Secrets, error) {
	switch i := slices.Index(s.Fingerprints(), o.Key); {
	case i < 0 && o.Do == Use:
		return nil, fmt.Errorf("%w: %s; this node has: %s", errUnknownKey, o.Key, s)
	case i < 0: // this member never had the key, or was asked before
		return s, nil
	case o.Do == Use:
		return slices.Concat(s[i:i+1], s[:i], s[i+1:]), nil
	case i == 0:
		return nil, fmt.Errorf("key %s is in use; switch to another key first", o.Key)
	default:
		return slices.Concat(s[:i], s[i+1:]), nil
	}
}

// A Ring keeps the secrets of a node and its secret file equal. Its methods may be called from any goroutine.
type Ring struct {
	File   string
	Logger *slog.Logger

	// StateFile records the changes that could not be written to File. If it is empty, they last
	// only until the next reload.
	StateFile string

	mu           sync.Mutex // held while the secrets are changed
	staleSecrets string     // the secrets in the file when a change could not be written to it, else empty
}

// Answer carries out an order of the node with the name from. It is the cluster.Answerer for cluster.TopicKeyring.
func (r *Ring) Answer(n *cluster.Node, from string, question []byte) []byte {
	var o order
	refused := json.Unmarshal(question, &o)
	if o.Do != List {
		r.Logger.Info("keyring request", "order", o.Do, "key", o.Key, "from", from)
	}
	switch {
	case refused != nil, o.Do == List:
	case o.Do == Reload:
		refused = r.Reload(n)
	case o.Do == Use, o.Do == Remove:
		refused = r.change(n, o)
	default:
		refused = fmt.Errorf("%w: unknown keyring request; the sender may run a newer version", clustererr.ErrRefused)
	}
	m := r.describe(n)
	if refused != nil {
		m.Refused = refused.Error()
	}
	answer, _ := json.Marshal(m) // cannot fail
	return answer
}

// Reload reads the operator's certificates and the secret file again. If a file cannot be used, what the node has stays in use.
func (r *Ring) Reload(n *cluster.Node) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := n.ReloadCertificates(); err != nil {
		return err
	}
	secrets, err := r.loadLocked()
	if err != nil {
		return fmt.Errorf("reload secrets: %w", err)
	}
	r.staleSecrets = ""
	return n.SetSecrets(secrets)
}

// change applies an order to the secrets of the node, and then to the secret file if this agent may write it.
func (r *Ring) change(n *cluster.Node, o order) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	next, err := o.apply(n.Secrets())
	if err == nil {
		err = n.SetSecrets(next)
	}
	if err != nil {
		return err
	}
	r.staleSecrets = ""
	editErr := editFile(r.File, o.apply)
	if errors.Is(editErr, errUnknownKey) {
		// The operator has taken the key out of the file since the last reload.
		return nil
	}
	stateErr := r.recordLocked(o)
	if editErr != nil && stateErr != nil {
		r.Logger.Warn("cannot save the change of keys, so a restart would revert it; see: postraft keyring list",
			"err", errors.Join(editErr, stateErr))
		inFile, _ := ReadFile(r.File)
		r.staleSecrets = inFile.String()
	}
	return nil
}

// describe returns the keys of the node, and those in its secret file.
func (r *Ring) describe(n *cluster.Node) Member {
	r.mu.Lock()
	defer r.mu.Unlock()
	accepted := n.Secrets().Fingerprints()
	member := Member{
		Name:    n.Name(),
		ID:      n.Status().ID,
		Uses:    accepted[0],
		Accepts: accepted,
		File:    r.File,
		InFile:  []string{},
	}
	inFile, saved, err := r.readLocked()
	if err != nil {
		member.Warning = err.Error()
		return member
	}
	afterRestart := saved.applyTo(inFile)
	member.InFile = inFile.Fingerprints()
	member.Lines = secretLines(r.File)
	member.AfterRestart = afterRestart.Fingerprints()
	member.OldFile = inFile.String() == r.staleSecrets || !slices.Equal(inFile, afterRestart)
	return member
}

// secretLines returns the numbers of the lines of a file that contain a secret.
func secretLines(path string) []int {
	text, _ := os.ReadFile(path)
	var numbers []int
	for i, line := range bytes.Split(text, []byte("\n")) {
		if secretIn(line) != "" {
			numbers = append(numbers, i+1)
		}
	}
	return numbers
}
