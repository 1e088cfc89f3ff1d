package private

// This file reads TLS certificates and keys. It refuses files with unsafe permissions: whoever can read a private key can pose as its
// owner, and whoever can change a CA file can add a CA of their own.

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
)

// ReadKeyPair reads a certificate and its key, both in PEM. It fails if others can access the key.
func ReadKeyPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, err := os.ReadFile(certFile)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("read certificate: %w", err)
	}
	key, _, err := ReadFile(keyFile)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("read private key: %w", err)
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("certificate %s with key %s: %w", certFile, keyFile, err)
	}
	return pair, nil
}

// ReadCA reads the certificates of a CA, in PEM. It fails if others can change the file.
func ReadCA(path string) (*x509.CertPool, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read CA: %w", err)
	}
	if info, err := os.Stat(path); err == nil && info.Mode().Perm()&0o002 != 0 {
		return nil, fmt.Errorf("the CA file %s is world-writable; run: chmod o-w %s", path, path)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("CA file %s contains no PEM certificate", path)
	}
	return pool, nil
}
