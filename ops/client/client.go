// Package client is the Go client for the HTTP API of a postraft agent, over its admin socket or
// over HTTPS.
//
// Every error is an *api.Error, unless it comes from a callback, reader or writer that the caller
// has supplied. After a failed change, the kind of the error tells whether it may have been made:
// only api.UnknownOutcome leaves that open.
//
// A request waits a few seconds for an agent that is being restarted, and is repeated only if that
// cannot apply a change twice.
//
// # Keys
//
// Postfix folds a key to lower case before it looks it up in a hash table, so it never finds a
// stored key such as Sales@example.com. The postraft command and plain HTTP requests therefore fold
// their keys. Most methods of this package do not, and say so in their comments. Pass them the
// result of [dict.Fold], or of [dict.AppendFoldAs] for a table with the setting NoUTF8.
//
// # Rights
//
// Snapshots and changes of the membership are not available with a token. They need a client from
// [New], in a program that runs on a node as root or as the agent's user.
package client

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"postraft/dict/budget"
	"postraft/ops/api"
)

// socketBaseURL is the URL prefix of requests over the admin socket, where the host is irrelevant.
const socketBaseURL = "http://agent"

// A Client sends requests to one agent. Its methods are safe for concurrent use.
type Client struct {
	// Local makes reads return the node's tables as they are, instead of first waiting for the
	// newest changes.
	Local bool

	// Warn, if not nil, is called with the warning of a reply, for example if it may be stale.
	Warn func(text string)

	// Budget limits the memory for the steps that Steps receives. Nil means no limit.
	Budget *budget.Budget

	// RestartWait is how long a request waits for an agent that is being restarted, within its timeout. Zero means five seconds.
	RestartWait time.Duration

	// DryRun turns every change of tables into a dry run. OnReview then gets its preview.
	DryRun bool

	// OnReview, if not nil, is called with the problems of each change that succeeds. A change that is refused
	// for its problems has them in api.Error.Review.
	OnReview func(review api.Review)

	// SudoUser is the user that sudo or doas names in the environment; it may be empty. On the admin socket, the history records it
	// unless the system knows who has logged in.
	SudoUser string

	address string // socket path or URL, as shown in errors
	baseURL string
	token   string // empty for the admin socket
	timeout time.Duration
	http    *http.Client

	lastIndex   atomic.Uint64
	lastChanged atomic.Bool
}

// New returns a client for the agent whose admin socket is at path. timeout limits how long the
// agent may take for a request; for a stream, it limits each read instead.
func New(path string, timeout time.Duration) *Client {
	transport := newTransport()
	transport.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
		var dialer net.Dialer
		return dialer.DialContext(ctx, "unix", path)
	}
	return &Client{
		address: path,
		baseURL: socketBaseURL,
		timeout: timeout,
		http:    &http.Client{Transport: transport},
	}
}

// NewRemote returns a client for the agent at a URL such as https://mx1.example.com:7953. See New
// for timeout, and TLSConfig for fingerprints.
func NewRemote(url, token, fingerprints string, timeout time.Duration) *Client {
	url = strings.TrimSuffix(url, "/")
	transport := newTransport()
	transport.TLSClientConfig = TLSConfig(fingerprints)
	return &Client{
		address: url,
		baseURL: url,
		token:   token,
		timeout: timeout,
		http:    &http.Client{Transport: transport, CheckRedirect: checkRedirect},
	}
}

func newTransport() *http.Transport {
	return &http.Transport{
		DisableKeepAlives:  true,
		DisableCompression: true,

		// A body must not be sent before the agent asks for it. The client's own timer limits
		// that wait.
		ExpectContinueTimeout: api.MaxTimeout,
	}
}

// TLSConfig returns TLS settings that accept only a certificate with one of the comma-separated
// SHA-256 fingerprints. If fingerprints is empty, the certificate must be signed by a CA that this
// host trusts.
func TLSConfig(fingerprints string) *tls.Config {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if fingerprints == "" {
		return config
	}

	pinned := strings.Split(strings.ToUpper(strings.ReplaceAll(fingerprints, ":", "")), ",")
	config.InsecureSkipVerify = true // the pin replaces the verification of the chain and the name
	config.VerifyConnection = func(state tls.ConnectionState) error {
		if slices.Contains(pinned, api.Fingerprint(state.PeerCertificates[0].Raw)) {
			return nil
		}
		return &tls.CertificateVerificationError{
			UnverifiedCertificates: state.PeerCertificates,
			Err:                    errors.New("its fingerprint does not match"),
		}
	}
	return config
}

// WithTimeout returns a client for the same agent with another timeout.
func (c *Client) WithTimeout(timeout time.Duration) *Client {
	return &Client{
		Local:       c.Local,
		Warn:        c.Warn,
		DryRun:      c.DryRun,
		OnReview:    c.OnReview,
		SudoUser:    c.SudoUser,
		RestartWait: c.RestartWait,
		address:     c.address,
		baseURL:     c.baseURL,
		token:       c.token,
		timeout:     timeout,
		http:        c.http,
	}
}

// Index returns the raft index of the last change made through this client, or 0. A node that has
// applied this index shows all of the client's changes.
func (c *Client) Index() uint64 {
	return c.lastIndex.Load()
}
