package testkit

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// Files are the paths of a certificate, its key and the certificate of its CA, in PEM.
type Files = struct{ Cert, Key, CA string }

// A CA signs certificates and keeps them in files, as an operator would.
type CA struct {
	t    testing.TB
	dir  string
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

// NewCA makes a CA that lives until the test ends.
func NewCA(t testing.TB) *CA {
	t.Helper()
	ca := &CA{t: t, dir: t.TempDir(), cert: &x509.Certificate{
		Subject:   pkix.Name{CommonName: "the operator's CA"},
		NotBefore: time.Now().Add(-24 * time.Hour * 365), NotAfter: time.Now().Add(24 * time.Hour * 3650),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}}
	ca.key = ca.sign("ca", ca.cert)
	return ca
}

// Issue makes a certificate for a node. It is valid for a year, for servers and clients. edit may change that; nil changes
// nothing. A second certificate with the same name overwrites the files of the first.
func (ca *CA) Issue(name string, edit func(*x509.Certificate)) Files {
	ca.t.Helper()
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, DNSNames: []string{name + ".example.com"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour * 365),
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	if edit != nil {
		edit(template)
	}
	ca.sign(name, template)
	path := func(file string) string { return filepath.Join(ca.dir, file) }
	return Files{Cert: path(name + ".pem"), Key: path(name + ".key"), CA: path("ca.pem")}
}

// sign makes a certificate, and writes it to NAME.pem and its key to NAME.key. NewCA calls it first, for the CA itself.
func (ca *CA) sign(name string, template *x509.Certificate) *ecdsa.PrivateKey {
	ca.t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		ca.t.Fatal(err)
	}
	der, err := x509.CreateCertificate(rand.Reader, template, ca.cert, key.Public(), cmp.Or(ca.key, key))
	if err != nil {
		ca.t.Fatal(err)
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		ca.t.Fatal(err)
	}
	ca.write(name+".pem", "CERTIFICATE", der)
	ca.write(name+".key", "PRIVATE KEY", keyDER)
	return key
}

func (ca *CA) write(file, kind string, der []byte) {
	ca.t.Helper()
	if err := os.WriteFile(filepath.Join(ca.dir, file), pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600); err != nil {
		ca.t.Fatal(err)
	}
}
