package trust

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"time"

	"postraft/dict/base/private"
)

const warnBefore = 14 * 24 * time.Hour // before the operator's certificate expires

// Files are the operator's files, in PEM: the node's certificate, followed by those between it and the CA; its key; and the
// certificates of the CA.
type Files struct{ Cert, Key, CA string }

// certificates are what a node shows to others, and how it checks what they show.
type certificates struct {
	own        tls.Certificate
	ca         *x509.CertPool // nil if there are no Files: then nothing is checked; empty if they cannot be used
	file       string         // Files.Cert
	begin, end time.Time      // when the own certificate and those above it are valid; zero without usable Files
}

// load reads the files and checks what the other nodes will check. The certificate may have expired.
func (f Files) load(name string) (*certificates, error) {
	if f == (Files{}) {
		return selfSigned(), nil
	}
	if f.Cert == "" || f.Key == "" || f.CA == "" {
		return nil, errors.New("certificate, key and CA must be set together")
	}
	own, ownErr := private.ReadKeyPair(f.Cert, f.Key)
	ca, caErr := private.ReadCA(f.CA)
	if err := cmp.Or(ownErr, caErr); err != nil {
		return nil, err
	}
	c := &certificates{own: own, ca: ca, file: f.Cert}
	chain, err := x509.ParseCertificates(bytes.Join(c.own.Certificate, nil))
	if err != nil {
		return nil, fmt.Errorf("certificate %s: %w", f.Cert, err)
	}
	if err := checkName(chain[0], name); err != nil {
		return nil, fmt.Errorf("certificate %s is %w: it must contain the node's name, see --name", f.Cert, err)
	}
	c.begin = chain[0].NotBefore
	if c.end, err = c.verify(chain, time.Now()); err != nil { // it may have expired: check it as of when it was new
		if c.end, err = c.verify(chain, c.begin); err != nil {
			return nil, fmt.Errorf("certificate %s with CA %s is %w", f.Cert, f.CA, err)
		}
	}
	return c, nil
}

// selfSigned makes a certificate for this process, because a TLS connection needs one.
func selfSigned() *certificates {
	_, key, _ := ed25519.GenerateKey(rand.Reader) // neither can fail
	der, _ := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, key.Public(), key)
	return &certificates{own: tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}}
}

// config returns the TLS configuration for both ends. TLS checks no certificate, because receiveHello does.
func (c *certificates) config(protocols ...string) *tls.Config {
	return &tls.Config{
		Certificates:           []tls.Certificate{c.own},
		NextProtos:             protocols,
		MinVersion:             tls.VersionTLS13,
		ClientAuth:             tls.RequireAnyClientCert,
		InsecureSkipVerify:     true,
		SessionTicketsDisabled: true,
	}
}

// check checks the certificate that the node with this id has shown at this time.
func (c *certificates) check(state tls.ConnectionState, id string, at time.Time) error {
	if c.ca == nil {
		return nil
	}
	_, err := c.verify(state.PeerCertificates, at)
	if err == nil {
		err = checkName(state.PeerCertificates[0], NameOf(id))
	}
	if err != nil {
		return fmt.Errorf("the certificate of %s is %w", NameOf(id), err)
	}
	return nil
}

// verify checks that a certificate leads to the CA, and that a TLS server and a TLS client may use it, because a node is both.
// It returns when the certificate expires, or an earlier one above it.
func (c *certificates) verify(chain []*x509.Certificate, at time.Time) (end time.Time, err error) {
	options := x509.VerifyOptions{Roots: c.ca, Intermediates: x509.NewCertPool(), CurrentTime: at}
	for _, above := range chain[1:] {
		options.Intermediates.AddCert(above)
	}
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		options.KeyUsages = []x509.ExtKeyUsage{usage}
		paths, err := chain[0].Verify(options)
		if err != nil {
			return end, fmt.Errorf("not valid for both a TLS server and a TLS client: %w", err)
		}
		for _, link := range paths[0] {
			if end.IsZero() || link.NotAfter.Before(end) {
				end = link.NotAfter
			}
		}
	}
	return end, nil
}

// checkName checks that a certificate is for the node with this name. One of its DNS names must be the node's name, or a host
// name that begins with it. Wildcards do not count.
func checkName(leaf *x509.Certificate, name string) error {
	for _, dns := range leaf.DNSNames {
		label, _, _ := strings.Cut(dns, ".")
		if strings.EqualFold(dns, name) || strings.EqualFold(label, name) {
			return nil
		}
	}
	return fmt.Errorf("for %q, not for %s", leaf.DNSNames, name)
}

// validAt returns an error if the own certificate is not valid at this time.
func (c *certificates) validAt(now time.Time) error {
	switch {
	case c.end.IsZero():
		return nil
	case now.After(c.end):
		return fmt.Errorf("the certificate in %s, or one in its chain, expired on %s, so other nodes reject it; renew it, then run: "+
			"systemctl reload postraft", c.file, day(c.end))
	case now.Before(c.begin):
		return fmt.Errorf("the certificate in %s is not valid before %s, so other nodes reject it; check the system clock", c.file,
			day(c.begin))
	}
	return nil
}

func (c *certificates) warnings(now time.Time) []string {
	if err := c.validAt(now); err != nil {
		return []string{err.Error()}
	}
	left := c.end.Sub(now)
	if c.end.IsZero() || left > warnBefore {
		return nil
	}
	return []string{fmt.Sprintf("the certificate in %s, or one in its chain, expires on %s, in %d days",
		c.file, day(c.end), left/(24*time.Hour))}
}

func day(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 MST") }
