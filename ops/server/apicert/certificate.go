// Package apicert provides the certificate of the agent's HTTPS listener: either one that the
// operator has supplied, or a self-signed one that the agent creates and renews.
//
// Remote postraft commands and other clusters pin the fingerprint of a certificate, so the first
// self-signed certificate and its key never change. Browsers check names and dates instead, so they
// get a renewed certificate for the same key, which is kept in a second file.
package apicert

import (
	"crypto/tls"
	"path/filepath"

	"postraft/dict/base/private"
	"postraft/dict/tablefile"
	"postraft/ops/api"
)

// A Certificate names the PEM files of a certificate and its key. The files are read for every
// connection, so a replacement takes effect at once.
type Certificate struct {
	Cert string
	Key  string

	renewed string // path of the renewed certificate; empty unless the certificate is self-signed
}

// SelfSigned returns the certificate that the agent maintains in its data directory. The files do
// not exist until Renew has been called.
func SelfSigned(dataDir string) Certificate {
	path := filepath.Join(dataDir, "api.pem")
	return Certificate{
		Cert:    path,
		Key:     path,
		renewed: filepath.Join(dataDir, "api.crt"),
	}
}

// Load reads the certificate and its key. It ignores a renewed certificate.
func (c Certificate) Load() (*tls.Certificate, error) {
	pair, err := private.ReadKeyPair(c.Cert, c.Key)
	if err != nil {
		return nil, api.Errorf(api.Config, "API certificate: %v", err)
	}
	return &pair, nil
}

// loadNewest returns the renewed certificate if there is a usable one, and the original otherwise.
func (c Certificate) loadNewest() (*tls.Certificate, error) {
	renewed := Certificate{Cert: c.renewed, Key: c.Key}
	if pair, err := renewed.Load(); err == nil {
		return pair, nil
	}
	return c.Load()
}

// ForClient returns the certificate to present to a client. It is meant for tls.Config.GetCertificate.
//
// Browsers and curl offer application protocols (ALPN), and get the newest certificate. No version of
// postraft's own client does, so it gets the original certificate that it has pinned.
func (c Certificate) ForClient(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	if len(hello.SupportedProtos) == 0 {
		return c.Load()
	}
	return c.loadNewest()
}

// Fingerprint returns the fingerprint that clients can pin, or "" if the certificate cannot be read.
func (c Certificate) Fingerprint() string {
	pair, err := c.Load()
	if err != nil {
		return ""
	}
	return api.Fingerprint(pair.Certificate[0])
}

// State describes the newest self-signed certificate, which is served at the given address. It
// returns nil if the certificate is not self-signed or cannot be read.
func (c Certificate) State(address string) *api.CertificateState {
	if c.renewed == "" {
		return nil
	}
	pair, err := c.loadNewest()
	if err != nil {
		return nil
	}

	leaf := pair.Leaf
	state := &api.CertificateState{
		Fingerprint: api.Fingerprint(leaf.Raw),
		Names:       leaf.DNSNames,
		Expires:     leaf.NotAfter,
		Fetch: "openssl s_client -alpn http/1.1 -connect " + tablefile.ShellQuote(address) +
			" </dev/null | openssl x509 -sha256 -fingerprint | tee postraft.crt",
	}
	for _, ip := range leaf.IPAddresses {
		state.Names = append(state.Names, ip.String())
	}
	if c.isKeptFromVersion1(leaf) {
		state.Renew = "touch " + tablefile.ShellQuote(c.renewed)
	}
	return state
}
