// Package tlsclient builds the TLS settings of a connection to an SQL or LDAP server.
//
// The agent must reach every server that Postfix reaches with the same file. Postfix's client libraries check less than Go does by default,
// so a driver starts from Unverified, and adds the checks that the file asks for.
package tlsclient

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
)

// Unverified returns a configuration that encrypts, but accepts any server. Postfix's clients do the same by default.
func Unverified(host string) *tls.Config {
	return &tls.Config{
		ServerName:         host,
		InsecureSkipVerify: true,
		MinVersion:         tls.VersionTLS12,
	}
}

// LoadCertificate adds a certificate to config, unless certFile is empty. Without a keyFile, certFile also has the key.
func LoadCertificate(config *tls.Config, certFile, keyFile string) error {
	if certFile == "" {
		return nil
	}
	pair, err := tls.LoadX509KeyPair(certFile, cmp.Or(keyFile, certFile))
	if err != nil {
		return err
	}
	config.Certificates = []tls.Certificate{pair}
	return nil
}

// AddCAFile adds the certificates in a PEM file to a pool.
func AddCAFile(pool *x509.CertPool, path string) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if !pool.AppendCertsFromPEM(text) {
		return fmt.Errorf("%s has no certificate", path)
	}
	return nil
}

// AddCADirectory adds the certificates in a directory to a pool. It skips files that it cannot use, because the directory may
// also hold private keys. If such a file was needed, the handshake fails.
func AddCADirectory(pool *x509.CertPool, dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		_ = AddCAFile(pool, filepath.Join(dir, entry.Name()))
	}
	return nil
}

// VerifyChain checks that one of the roots has signed the server's certificate, and that the certificate permits a usage. It does not
// check the name. Nil roots are those of the system.
func VerifyChain(state tls.ConnectionState, roots *x509.CertPool, usage x509.ExtKeyUsage) error {
	options := x509.VerifyOptions{
		Roots:         roots,
		Intermediates: x509.NewCertPool(),
		KeyUsages:     []x509.ExtKeyUsage{usage},
	}
	for _, certificate := range state.PeerCertificates[1:] {
		options.Intermediates.AddCert(certificate)
	}
	_, err := state.PeerCertificates[0].Verify(options)
	return err
}
