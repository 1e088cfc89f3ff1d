package ops

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"postraft/dict/private"
)

const (
	certificateLife = 824 * 24 * time.Hour // Apple's systems refuse more than 825 days
	renewBefore     = 30 * 24 * time.Hour
)

// OwnCertificate returns the certificate that this host makes for itself. dir is its data directory. See Renew.
//
// The first certificate and the key never change, because clients have pinned its fingerprint. Renewed ones have their own file.
func OwnCertificate(dir string) Certificate {
	path := filepath.Join(dir, "api.pem")
	return Certificate{Cert: path, Key: path, renewed: filepath.Join(dir, "api.crt")}
}

// choose returns the certificate for a client. Browsers and curl name their protocols (ALPN), and get the newest certificate. No
// version of Client does: it gets the first certificate, whose names and dates do not matter to a pin.
func (c Certificate) choose(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	if len(hello.SupportedProtos) == 0 {
		return c.Load()
	}
	return c.newest()
}

// newest returns the renewed certificate if there is a usable one, else the first.
func (c Certificate) newest() (*tls.Certificate, error) {
	if pair, err := (Certificate{Cert: c.renewed, Key: c.Key}).Load(); err == nil {
		return pair, nil
	}
	return c.Load()
}

// keptAsItIs reports whether leaf has the ten years of version 1.0, and the operator has not asked for another. Clients of any
// kind may rely on exactly this certificate.
func (c Certificate) keptAsItIs(leaf *x509.Certificate) bool {
	_, err := os.Stat(c.renewed)
	return err != nil && tooLong(leaf)
}

func tooLong(leaf *x509.Certificate) bool { return leaf.NotAfter.Sub(leaf.NotBefore) > certificateLife }

// Renew makes an OwnCertificate if there is none. It renews one that ends soon, or lacks one of the needed names and addresses.
// A new certificate also has the further addresses. They cause no renewal, as some addresses change daily.
func (c Certificate) Renew(now time.Time, needed, further []string) error {
	if _, err := os.Stat(c.Cert); errors.Is(err, fs.ErrNotExist) {
		return c.create(now, slices.Concat(needed, further))
	}
	pair, err := c.newest()
	if err != nil {
		return err
	}
	leaf := pair.Leaf
	valid := now.After(leaf.NotBefore) && now.Add(renewBefore).Before(leaf.NotAfter)
	lacks := slices.ContainsFunc(needed, func(name string) bool { return leaf.VerifyHostname(name) != nil })
	if valid && (c.keptAsItIs(leaf) || !lacks && !tooLong(leaf)) {
		return nil
	}
	// The former names stay: DNS may be down now.
	cert, err := selfSign(pair.PrivateKey.(crypto.Signer), now, slices.Concat(needed, further, leaf.DNSNames))
	if err != nil {
		return err
	}
	return private.WriteFile(c.renewed, cert)
}

// create writes the key and the first certificate.
func (c Certificate) create(now time.Time, names []string) error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	cert, certErr := selfSign(key, now, names)
	keyDER, keyErr := x509.MarshalPKCS8PrivateKey(key)
	if err := errors.Join(certErr, keyErr); err != nil {
		return err
	}
	return private.WriteFile(c.Cert, append(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}), cert...))
}

// selfSign returns a certificate in PEM for these names and addresses. The first name is its subject.
func selfSign(key crypto.Signer, now time.Time, names []string) ([]byte, error) {
	from := now.Add(-time.Hour)
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: names[0]}, NotBefore: from, NotAfter: from.Add(certificateLife),
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}, BasicConstraintsValid: true,
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		if ip := net.ParseIP(name); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, name)
		}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), err
}

// A CertificateState describes the newest OwnCertificate.
type CertificateState struct {
	Fingerprint string    `json:"fingerprint"`
	Names       []string  `json:"names"` // and addresses
	Expires     time.Time `json:"expires"`
	Fetch       string    `json:"fetch"`           // a command that saves the certificate on another host
	Renew       string    `json:"renew,omitempty"` // a command that replaces a certificate of version 1.0
}

// State describes an OwnCertificate that is served at this address. It returns nil for other or unreadable certificates.
func (c Certificate) State(address string) *CertificateState {
	pair, err := c.newest()
	if err != nil || c.renewed == "" {
		return nil
	}
	quote := func(word string) string { return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'" }
	s := &CertificateState{Fingerprint: fingerprint(pair.Leaf.Raw), Names: pair.Leaf.DNSNames, Expires: pair.Leaf.NotAfter,
		Fetch: "openssl s_client -alpn http/1.1 -connect " + quote(address) +
			" </dev/null | openssl x509 -sha256 -fingerprint | tee postraft.crt"}
	for _, ip := range pair.Leaf.IPAddresses {
		s.Names = append(s.Names, ip.String())
	}
	if c.keptAsItIs(pair.Leaf) {
		s.Renew = "touch " + quote(c.renewed)
	}
	return s
}
