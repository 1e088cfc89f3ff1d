package source

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/go-ldap/ldap/v3"
)

// dialLDAP connects to a server, which is a host or a URL, and binds.
func (f *file) dialLDAP(ctx context.Context, server string) (conn *ldap.Conn, err error) {
	scheme, address, ok := strings.Cut(server, "://")
	if !ok {
		scheme, address = "ldap", server
		if _, _, err := net.SplitHostPort(server); err != nil {
			address = net.JoinHostPort(strings.Trim(server, "[]"), cmp.Or(f.settings["server_port"], "389"))
		}
	}
	scheme = strings.ToLower(scheme)
	var config *tls.Config
	if scheme == "ldaps" || f.isYes("start_tls") {
		host, _, _ := strings.Cut(address, "/")
		if config, err = f.ldapTLS((&url.URL{Host: host}).Hostname()); err != nil {
			return nil, err
		}
	}
	timeout := connectTimeout
	if seconds, _ := strconv.Atoi(f.settings["timeout"]); seconds > 0 {
		timeout = time.Duration(seconds) * time.Second
	}
	dialer := ldap.DialWithDialer(&net.Dialer{Timeout: timeout})
	conn, err = ldap.DialURL(scheme+"://"+address, dialer, ldap.DialWithTLSConfig(config))
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if err := f.bindLDAP(ctx, conn, config); err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

// bindLDAP starts TLS and binds, if the file asks for them.
func (f *file) bindLDAP(ctx context.Context, conn *ldap.Conn, config *tls.Config) error {
	defer context.AfterFunc(ctx, func() { conn.Close() })() // StartTLS and Bind have no limit of their own
	if f.isYes("start_tls") {
		if err := conn.StartTLS(config); err != nil {
			return err
		}
	}
	if bind := strings.ToLower(f.settings["bind"]); bind == "no" || bind == "none" || f.settings["bind_dn"] == "" {
		return nil
	}
	_, err := conn.SimpleBind(&ldap.SimpleBindRequest{Username: f.settings["bind_dn"], Password: f.settings["bind_pw"],
		AllowEmptyPassword: true})
	return err
}

// ldapTLS returns the TLS settings for a host. Like libldap, it verifies nothing without tls_require_cert, and accepts the common
// name of a certificate that has no other names.
func (f *file) ldapTLS(host string) (*tls.Config, error) {
	f.noticeIgnored("the source chooses the cipher", "tls_cipher_suite")
	config, err := f.tls("", "tls_cert", "tls_key", host, false)
	if err != nil || !f.isYes("tls_require_cert") {
		f.noticeIgnored("the server is only verified with tls_require_cert = yes", "tls_ca_cert_file", "tls_ca_cert_dir")
		return config, err
	}
	roots, err := f.ldapCAs()
	if err != nil {
		return nil, err
	}
	config.VerifyConnection = func(s tls.ConnectionState) error {
		leaf, options := s.PeerCertificates[0], x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool()}
		for _, c := range s.PeerCertificates[1:] {
			options.Intermediates.AddCert(c)
		}
		if _, err := leaf.Verify(options); err != nil {
			return err
		}
		if host != "" && len(leaf.DNSNames)+len(leaf.IPAddresses) == 0 && strings.EqualFold(leaf.Subject.CommonName, host) {
			return nil
		}
		return leaf.VerifyHostname(host)
	}
	return config, nil
}

// ldapCAs returns the CAs of tls_ca_cert_file, or else those of the system, together with those of tls_ca_cert_dir.
func (f *file) ldapCAs() (*x509.CertPool, error) {
	roots := x509.NewCertPool()
	if path := f.settings["tls_ca_cert_file"]; path != "" {
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		if !roots.AppendCertsFromPEM(text) {
			return nil, fmt.Errorf("%s has no certificate", path)
		}
	} else if system, err := x509.SystemCertPool(); err == nil {
		roots = system
	}
	// The directory may hold private keys too. What cannot be read is left out: the handshake fails if it was needed.
	dir := f.settings["tls_ca_cert_dir"]
	files, _ := os.ReadDir(dir)
	for _, file := range files {
		text, _ := os.ReadFile(filepath.Join(dir, file.Name()))
		roots.AppendCertsFromPEM(text)
	}
	return roots, nil
}
