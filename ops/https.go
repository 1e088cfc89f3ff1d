package ops

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"golang.org/x/net/netutil"

	"postraft/dict/private"
)

const (
	strangerTimeout = 5 * time.Second // for a request from another host with its reply, until its token is known
	wrongTokenDelay = time.Second
	maxRemote       = 512 // open connections from other hosts; further clients wait
)

// A Certificate is what the server shows to other hosts. The files are read for each connection, so that renewed ones count at
// once.
type Certificate struct {
	Cert, Key string
	renewed   string // the file with the successor of Cert; only an OwnCertificate has one
}

// ListenTLS listens for HTTPS.
func ListenTLS(ctx context.Context, address string, c Certificate) (net.Listener, error) {
	ln, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
	if err != nil {
		return nil, Errorf(Config, "listen for the API: %v", err).Advise("free the port, or choose another address with --api")
	}
	return tls.NewListener(netutil.LimitListener(ln, maxRemote), &tls.Config{
		MinVersion:     tls.VersionTLS12,
		GetCertificate: c.choose,
	}), nil
}

// Load reads the certificate and its key.
func (c Certificate) Load() (*tls.Certificate, error) {
	pair, err := private.ReadKeyPair(c.Cert, c.Key)
	if err != nil {
		return nil, Errorf(Config, "certificate of the API: %v", err)
	}
	return &pair, nil
}

// Fingerprint returns the SHA-256 of the certificate, as browsers show it. It is empty if the certificate cannot be read.
func (c Certificate) Fingerprint() string {
	pair, err := c.Load()
	if err != nil {
		return ""
	}
	return fingerprint(pair.Certificate[0])
}

// trustOnly returns the TLS settings of a client that accepts only the certificates with these fingerprints, which commas
// separate. None means the CAs of this host.
func trustOnly(wanted string) *tls.Config {
	expected := strings.Split(strings.ToUpper(strings.ReplaceAll(wanted, ":", "")), ",")
	verify := func(s tls.ConnectionState) error {
		if wanted == "" || slices.Contains(expected, fingerprint(s.PeerCertificates[0].Raw)) {
			return nil
		}
		return &tls.CertificateVerificationError{UnverifiedCertificates: s.PeerCertificates, Err: errors.New("another was expected")}
	}
	return &tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: wanted != "", VerifyConnection: verify}
}

func fingerprint(der []byte) string { return fmt.Sprintf("%X", sha256.Sum256(der)) }
