// Package trust proves to other nodes that this node belongs to the cluster, and checks that they do.
//
// # Secrets
//
// All nodes of a cluster have the same secret. While it is being replaced, a node has several: it uses the first, and accepts
// the others too. The key that encrypts gossip is derived from the secret. So is the fingerprint, by which operators name a
// secret.
//
// # Connections
//
// Connections between nodes use TLS 1.3. Right after the TLS handshake, each end sends a hello, which proves
// that it knows an accepted secret. Without that, nothing else is read from it. The certificates of TLS prove nothing by
// default: each node makes its own.
//
// With Files, a node shows the operator's certificate instead. The other end must then also show a certificate of the
// operator's CA that contains its node name. A stolen secret alone is not enough then, and neither is a certificate.
//
// # Changes
//
// An Identity can get new secrets and certificates while it is in use. New connections use them at once. Trusts tells which
// open connections depend on a secret or CA that was removed.
package trust

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

// ErrMismatch says that a handshake has failed because one of two nodes does not accept the other's secret or certificate.
var ErrMismatch = errors.New("authentication failed")

// A mismatchError is an ErrMismatch with the text of its cause.
type mismatchError struct{ error }

func (e mismatchError) Unwrap() []error { return []error{ErrMismatch, e.error} }

// Config says who a node is.
type Config struct {
	ID        string   // raft server id: NAME/RANDOM
	Protocols []string // ALPN names that Server accepts
	Secrets   Secrets
	Files     Files // the operator's certificate; the zero value means that there is none
}

// An Identity is what a node needs to prove who it is, and to check others. Its methods may be called from any goroutine. The
// secrets and certificates are never changed, only replaced.
type Identity struct {
	cfg          Config
	secrets      atomic.Pointer[Secrets]
	certificates atomic.Pointer[certificates]
}

// New returns an Identity. It accepts an operator's certificate that has expired, because the node can still answer lookups.
// Warnings reports it. If the operator's files cannot be used, New returns the error and an Identity that accepts no other node
// until Reload has worked.
func New(cfg Config) (*Identity, error) {
	c, err := cfg.Files.load(NameOf(cfg.ID))
	if err != nil {
		c = selfSigned()
		c.ca = x509.NewCertPool()
	}
	i := &Identity{cfg: cfg}
	i.certificates.Store(c)
	return i, errors.Join(err, i.SetSecrets(cfg.Secrets))
}

// SetSecrets replaces the secrets. The caller must not change the slice later.
func (i *Identity) SetSecrets(secrets Secrets) error {
	if len(secrets) == 0 {
		return errors.New("a node needs a cluster secret")
	}
	i.secrets.Store(&secrets)
	return nil
}

// Reload reads the operator's files again. If they cannot be used, or the certificate has expired, the old one stays in use.
func (i *Identity) Reload() error {
	c, err := i.cfg.Files.load(NameOf(i.cfg.ID))
	if err == nil {
		err = c.validAt(time.Now())
	}
	if err == nil {
		i.certificates.Store(c)
	}
	return err
}

// Secrets returns the secrets. The caller must not change them.
func (i *Identity) Secrets() Secrets { return *i.secrets.Load() }

// GossipKeys returns the encryption keys for gossip. The first one is in use.
func (i *Identity) GossipKeys() [][]byte {
	return i.Secrets().DeriveKeys("gossip")
}

// Warnings returns what the operator should do about the certificate.
func (i *Identity) Warnings() []string { return i.certificates.Load().warnings(time.Now()) }

// CertificateEnd returns when the operator's certificate expires, or one between it and the CA. It returns the zero time if
// the operator has given none.
func (i *Identity) CertificateEnd() time.Time { return i.certificates.Load().end }

// Trusts reports whether the secret and the CA with which the other end of a connection has proved its identity are still
// accepted.
func (i *Identity) Trusts(c *Conn) bool {
	return slices.Contains(i.Secrets().Fingerprints(), c.key) &&
		i.certificates.Load().check(c.ConnectionState(), c.ID, c.since) == nil
}

// NameOf returns the node's name in a server id.
func NameOf(id string) string {
	name, _, _ := strings.Cut(id, "/")
	return name
}

// A hello is the first message on a connection, as one line of JSON. The client sends it first. The server answers with its own only
// if it accepts the client's.
//
// Proof is an HMAC with a key that is derived from the secret. It covers the sender's role and id, and a value that TLS
// derives from the keys of this connection (an exporter, RFC 5705). So a hello is worthless on any other connection, and
// nobody can send it back to its sender.
type hello struct {
	ID      string `json:"id"`
	Proof   []byte `json:"proof"`
	CA      bool   `json:"ca"`                // the node uses the operator's certificates
	Refused string `json:"refused,omitempty"` // why the server refuses the client; the other fields are empty then
}

const (
	maxHello         = 4096 // bytes
	handshakeTimeout = 5 * time.Second

	client = "client"
	server = "server"
)

var idSyntax = regexp.MustCompile(`^[A-Za-z0-9._-]{1,64}/[0-9a-f]{1,64}$`)

// A Conn is a connection whose other end has proved its identity.
type Conn struct {
	*tls.Conn
	ID string // raft server id of the other end

	key   string    // fingerprint of the secret that the other end has used
	since time.Time // when it has proved its identity
}

// Server does the handshake on an accepted connection. It closes c if that fails or takes too long. On the connection, the
// client must speak first.
func (i *Identity) Server(ctx context.Context, c net.Conn) (*Conn, error) {
	t := tls.Server(c, i.certificates.Load().config(i.cfg.Protocols...))
	return handshake(ctx, t, func() (*Conn, error) {
		peer, err := i.receiveHello(t, client)
		if err != nil {
			json.NewEncoder(t).Encode(hello{Refused: err.Error()})
			return nil, err
		}
		return peer, i.sendHello(t, server)
	})
}

// Client does the handshake on a connection that this node has opened, for one of the other end's protocols. It closes c if
// that fails or takes too long.
func (i *Identity) Client(ctx context.Context, c net.Conn, protocol string) (*Conn, error) {
	t := tls.Client(c, i.certificates.Load().config(protocol))
	return handshake(ctx, t, func() (*Conn, error) {
		if err := i.sendHello(t, client); err != nil {
			return nil, err
		}
		return i.receiveHello(t, server)
	})
}

// handshake does the TLS handshake, then calls exchange for the hellos.
func handshake(ctx context.Context, t *tls.Conn, exchange func() (*Conn, error)) (*Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { t.NetConn().Close() })
	err := t.HandshakeContext(ctx)
	var peer *Conn
	if err == nil {
		peer, err = exchange()
	}
	if !stop() {
		err = context.Cause(ctx)
	}
	if err != nil {
		t.NetConn().Close()
		return nil, fmt.Errorf("handshake between nodes: %w", err)
	}
	return peer, nil
}

func (i *Identity) sendHello(t *tls.Conn, role string) error {
	proof := prove(t, i.Secrets()[0], role, i.cfg.ID)
	return json.NewEncoder(t).Encode(hello{ID: i.cfg.ID, Proof: proof, CA: i.certificates.Load().ca != nil})
}

// receiveHello reads the other end's hello and checks it. role is the role of the other end.
func (i *Identity) receiveHello(t *tls.Conn, role string) (*Conn, error) {
	line, err := readLine(t, maxHello)
	if err != nil {
		return nil, fmt.Errorf("read hello: %w", err)
	}
	var h hello
	if err := json.Unmarshal(line, &h); err != nil {
		return nil, fmt.Errorf("decode hello: %w", err)
	}
	if h.Refused != "" {
		return nil, mismatchError{fmt.Errorf("the peer rejected this node: %q", h.Refused)}
	}
	if !idSyntax.MatchString(h.ID) {
		return nil, errors.New("malformed hello")
	}
	peer, err := i.verify(t, role, h)
	if err != nil {
		return nil, mismatchError{err}
	}
	return peer, nil
}

// readLine reads up to and including a line break, and returns what precedes it. It reads single bytes, because a buffer could take the
// start of the next message from the caller.
func readLine(r io.Reader, maxLength int) ([]byte, error) {
	var line []byte
	var next [1]byte
	for len(line) < maxLength {
		if _, err := io.ReadFull(r, next[:]); err != nil {
			return nil, err
		}
		if next[0] == '\n' {
			return line, nil
		}
		line = append(line, next[0])
	}
	return nil, fmt.Errorf("the line is longer than %d bytes", maxLength)
}

// verify checks the secret and the certificate of the end that has sent a hello.
func (i *Identity) verify(t *tls.Conn, role string, h hello) (*Conn, error) {
	peer := &Conn{Conn: t, ID: h.ID, since: time.Now()}
	for _, secret := range i.Secrets() {
		if hmac.Equal(h.Proof, prove(t, secret, role, h.ID)) {
			peer.key = Fingerprint(secret)
		}
	}
	if peer.key == "" {
		return nil, fmt.Errorf("%s has none of the secrets that this node accepts", NameOf(h.ID))
	}
	if h.CA != (i.certificates.Load().ca != nil) {
		return nil, fmt.Errorf("only one of %s and this node uses a TLS certificate: set --tls-cert on all nodes or on none",
			NameOf(h.ID))
	}
	return peer, i.certificates.Load().check(t.ConnectionState(), h.ID, peer.since)
}

// prove returns the proof that a node with this role and id knows a secret.
func prove(t *tls.Conn, secret, role, id string) []byte {
	state := t.ConnectionState()
	binding, err := state.ExportKeyingMaterial("EXPORTER-postraft-hello-2", nil, 32)
	if err != nil {
		panic(err) // only with TLS before 1.3, or before the TLS handshake
	}
	mac := hmac.New(sha256.New, derive(secret, "hello", 32))
	fmt.Fprintf(mac, "%s %s %s", binding, role, id)
	return mac.Sum(nil)
}
