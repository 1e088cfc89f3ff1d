package source

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/go-ldap/ldap/v3"
)

var errSASL = errors.New("bind = sasl cannot be used: want bind = simple, with bind_dn and bind_pw")

// withLDAP calls use with a connection to the first server in server_host that accepts one.
func (f *file) withLDAP(ctx context.Context, use func(*ldapConn) error) error {
	if strings.EqualFold(f.settings["bind"], "sasl") {
		return errSASL
	}
	return f.withSession(ctx, func(ctx context.Context, s session) (canRepeat bool, err error) {
		defer context.AfterFunc(ctx, s.close)() // A search has no limit of its own.
		conn := &ldapConn{
			file: f,
			conn: s.(ldapSession).conn,
		}
		before := f.received.Load()
		err = use(conn)
		// Once the server has answered a search, use may have passed on some entries.
		return f.received.Load() == before, err
	})
}

// An ldapSession is a session with an LDAP server.
type ldapSession struct {
	conn *ldap.Conn
	host string
}

func (f *file) openLDAP(ctx context.Context, host string) (session, error) {
	conn, err := f.dialLDAP(ctx, host)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", host, err)
	}
	return ldapSession{conn: conn, host: host}, nil
}

// ping searches for the root entry, without attributes. A refusal also shows that the server answers.
func (s ldapSession) ping(ctx context.Context) error {
	defer context.AfterFunc(ctx, s.close)()
	_, err := s.conn.Search(&ldap.SearchRequest{Scope: ldap.ScopeBaseObject, Filter: anyEntry, Attributes: []string{"1.1"}})
	if ldap.IsErrorAnyOf(err, ldap.LDAPResultNoSuchObject, ldap.LDAPResultInsufficientAccessRights, ldap.LDAPResultUnwillingToPerform) {
		return nil
	}
	return err
}

func (s ldapSession) address() string { return s.host }
func (s ldapSession) close()          { s.conn.Close() }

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

// ldapTLS returns the TLS settings for a host. Like libldap, it verifies nothing without tls_require_cert.
func (f *file) ldapTLS(host string) (*tls.Config, error) {
	f.noticeIgnored("postraft chooses the cipher", "tls_cipher_suite")
	config := unverifiedTLS(host)
	if err := loadClientCertificate(config, f.settings["tls_cert"], f.settings["tls_key"]); err != nil {
		return nil, err
	}
	if !f.isYes("tls_require_cert") {
		f.noticeIgnored("the server is only verified with tls_require_cert = yes", "tls_ca_cert_file", "tls_ca_cert_dir")
		return config, nil
	}

	roots, err := f.ldapCAs()
	if err != nil {
		return nil, err
	}
	config.VerifyConnection = func(state tls.ConnectionState) error {
		// With GnuTLS, libldap does not check what a certificate is meant for.
		if err := verifyChain(state, roots, x509.ExtKeyUsageAny); err != nil {
			return err
		}
		return verifyLDAPName(state.PeerCertificates[0], host)
	}
	return config, nil
}

// ldapCAs returns the CAs of tls_ca_cert_file, or else those of the system, together with those of tls_ca_cert_dir.
func (f *file) ldapCAs() (*x509.CertPool, error) {
	roots := x509.NewCertPool()
	if path := f.settings["tls_ca_cert_file"]; path != "" {
		if err := addCAFile(roots, path); err != nil {
			return nil, err
		}
	} else if system, err := x509.SystemCertPool(); err == nil {
		roots = system
	}
	_ = addCADirectory(roots, f.settings["tls_ca_cert_dir"]) // The handshake fails if the directory was needed.
	return roots, nil
}
