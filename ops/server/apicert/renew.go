package apicert

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"os"
	"slices"
	"time"

	"postraft/dict/base/private"
	"postraft/ops/host/fsutil"
)

const (
	// lifetime is the validity period of a self-signed certificate. Apple's systems reject
	// certificates that are valid for more than 825 days.
	lifetime = 824 * 24 * time.Hour

	// renewalMargin is how long before its expiry a certificate is renewed.
	renewalMargin = 30 * 24 * time.Hour

	// clockSkew backdates a new certificate for clients whose clocks are behind.
	clockSkew = time.Hour
)

// Renew creates the self-signed certificate if it does not exist. It renews one that expires soon or
// does not cover all required host names and addresses.
//
// A new certificate also covers the optional names. They never trigger a renewal, because some
// addresses change daily.
func (c Certificate) Renew(now time.Time, required, optional []string) error {
	if fsutil.IsMissing(c.Cert) {
		return c.create(now, slices.Concat(required, optional))
	}
	pair, err := c.loadNewest()
	if err != nil {
		return err
	}
	if !c.needsRenewal(pair.Leaf, now, required) {
		return nil
	}

	// The previous names are kept, because DNS may be down at the moment.
	names := slices.Concat(required, optional, pair.Leaf.DNSNames)
	certPEM, err := selfSign(pair.PrivateKey.(crypto.Signer), now, names)
	if err != nil {
		return err
	}
	return private.WriteFile(c.renewed, certPEM)
}

func (c Certificate) needsRenewal(leaf *x509.Certificate, now time.Time, required []string) bool {
	if !now.After(leaf.NotBefore) || !now.Add(renewalMargin).Before(leaf.NotAfter) {
		return true
	}
	if c.isKeptFromVersion1(leaf) {
		return false
	}
	lacksName := slices.ContainsFunc(required, func(name string) bool { return leaf.VerifyHostname(name) != nil })
	return lacksName || exceedsLifetime(leaf)
}

// isKeptFromVersion1 reports whether leaf is a stored ten-year certificate that the operator has not asked to replace. Any client may rely
// on exactly that certificate. The operator asks for a replacement by creating the file of the renewed certificate.
func (c Certificate) isKeptFromVersion1(leaf *x509.Certificate) bool {
	_, err := os.Stat(c.renewed)
	return err != nil && exceedsLifetime(leaf)
}

func exceedsLifetime(leaf *x509.Certificate) bool {
	return leaf.NotAfter.Sub(leaf.NotBefore) > lifetime
}

// create generates the key and the original certificate, and writes both to one file.
func (c Certificate) create(now time.Time, names []string) error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return err
	}
	certPEM, err := selfSign(key, now, names)
	if err != nil {
		return err
	}
	keyPEM := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})
	return private.WriteFile(c.Cert, append(keyPEM, certPEM...))
}

// selfSign returns a PEM certificate for the given host names and IP addresses. The first one
// becomes its subject.
func selfSign(key crypto.Signer, now time.Time, names []string) ([]byte, error) {
	notBefore := now.Add(-clockSkew)
	template := &x509.Certificate{
		Subject:               pkix.Name{CommonName: names[0]},
		NotBefore:             notBefore,
		NotAfter:              notBefore.Add(lifetime),
		ExtKeyUsage:           []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
		BasicConstraintsValid: true,
	}
	sorted := slices.Sorted(slices.Values(names))
	for _, name := range slices.Compact(sorted) {
		if ip := net.ParseIP(name); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, name)
		}
	}

	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), nil
}
