package ldap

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

	goldap "github.com/go-ldap/ldap/v3"

	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/dberr"
	"postraft/ops/source/internal/tablecf"
	"postraft/ops/source/internal/tlsclient"
)

// socketScheme begins the URL of a UNIX-domain socket.
const socketScheme = "ldapi"

// Open implements conn.Driver.
func (Driver) Open(ctx context.Context, file *tablecf.File, host string, notes *tablecf.Notes) (conn.Session, error) {
	if strings.EqualFold(file.Get("bind"), "sasl") {
		return nil, errors.New("bind = sasl cannot be used: want bind = simple, with bind_dn and bind_pw")
	}
	connection, err := logIn(ctx, file, host, notes)
	if isRefusal(err) {
		err = dberr.WithKind(dberr.ErrLoginRefused, err)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", host, err)
	}
	return &session{conn: connection, host: host, returnedTypes: map[string][]string{}}, nil
}

// isRefusal reports whether the error of a login certainly concerns the account. Some servers report one that is already locked as a
// constraint violation.
func isRefusal(err error) bool {
	return goldap.IsErrorAnyOf(err, goldap.LDAPResultInvalidCredentials, goldap.LDAPResultInappropriateAuthentication,
		goldap.LDAPResultConstraintViolation)
}

// splitServer splits a word of server_host, which is a URL or a host. The scheme is in lower case. As in Postfix, a host gets
// server_port unless it has a port or brackets.
func splitServer(file *tablecf.File, server string) (scheme, address string) {
	if scheme, address, isURL := strings.Cut(server, "://"); isURL {
		return strings.ToLower(scheme), address
	}
	if _, _, err := net.SplitHostPort(server); err == nil || strings.HasPrefix(server, "[") {
		return "ldap", server
	}
	return "ldap", net.JoinHostPort(server, cmp.Or(file.Get("server_port"), "389"))
}

// hostName returns the host of an address from splitServer, without its port and its path.
func hostName(address string) string {
	host, _, _ := strings.Cut(address, "/")
	parsed := url.URL{Host: host}
	return parsed.Hostname()
}

// serverURL joins the results of splitServer. The library understands an IPv6 address only if a port follows, which may be empty.
func serverURL(scheme, address string) string {
	if host, _, _ := strings.Cut(address, "/"); strings.HasSuffix(host, "]") {
		address = host + ":"
	}
	return scheme + "://" + address
}

func logIn(ctx context.Context, file *tablecf.File, server string, notes *tablecf.Notes) (*goldap.Conn, error) {
	scheme, address := splitServer(file, server)
	var tlsConfig *tls.Config
	if scheme == "ldaps" || file.IsYes("start_tls") {
		var err error
		tlsConfig, err = newTLSConfig(file, hostName(address), notes)
		if err != nil {
			return nil, err
		}
	}

	timeout := conn.ConnectTimeout
	if seconds, _ := strconv.Atoi(file.Get("timeout")); seconds > 0 {
		timeout = time.Duration(seconds) * time.Second
	}
	dialer := goldap.DialWithDialer(&net.Dialer{Timeout: timeout})
	connection, err := goldap.DialURL(serverURL(scheme, address), dialer, goldap.DialWithTLSConfig(tlsConfig))
	if err != nil {
		return nil, err
	}

	// StartTLS and Bind take no context, so closing the connection is the only way to interrupt them.
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	stopWatching := context.AfterFunc(ctx, func() { connection.Close() })
	defer stopWatching()
	if err := bind(connection, file, tlsConfig); err != nil {
		connection.Close()
		return nil, err
	}
	return connection, nil
}

// bind starts TLS and binds, if the file asks for them.
func bind(connection *goldap.Conn, file *tablecf.File, tlsConfig *tls.Config) error {
	if file.IsYes("start_tls") {
		if err := connection.StartTLS(tlsConfig); err != nil {
			return err
		}
	}
	method := strings.ToLower(file.Get("bind"))
	if method == "no" || method == "none" || file.Get("bind_dn") == "" {
		return nil
	}
	_, err := connection.SimpleBind(&goldap.SimpleBindRequest{
		Username:           file.Get("bind_dn"),
		Password:           file.Get("bind_pw"),
		AllowEmptyPassword: true,
	})
	return err
}

// newTLSConfig returns the TLS settings for a host. Like libldap, it verifies nothing without tls_require_cert.
func newTLSConfig(file *tablecf.File, host string, notes *tablecf.Notes) (*tls.Config, error) {
	notes.NoticeIgnored("postraft chooses the cipher", "tls_cipher_suite")
	config := tlsclient.Unverified(host)
	if err := tlsclient.LoadCertificate(config, file.Get("tls_cert"), file.Get("tls_key")); err != nil {
		return nil, err
	}
	if !file.IsYes("tls_require_cert") {
		notes.NoticeIgnored("the server is only verified with tls_require_cert = yes", "tls_ca_cert_file", "tls_ca_cert_dir")
		return config, nil
	}

	roots, err := readCAs(file)
	if err != nil {
		return nil, err
	}
	config.VerifyConnection = func(state tls.ConnectionState) error {
		// With GnuTLS, libldap does not check what a certificate is meant for.
		if err := tlsclient.VerifyChain(state, roots, x509.ExtKeyUsageAny); err != nil {
			return err
		}
		return tlsclient.VerifyLDAPName(state.PeerCertificates[0], host)
	}
	return config, nil
}

// readCAs returns the CAs of tls_ca_cert_file, or else those of the system, together with those of tls_ca_cert_dir.
func readCAs(file *tablecf.File) (*x509.CertPool, error) {
	roots := x509.NewCertPool()
	if path := file.Get("tls_ca_cert_file"); path != "" {
		if err := tlsclient.AddCAFile(roots, path); err != nil {
			return nil, err
		}
	} else if system, err := x509.SystemCertPool(); err == nil {
		roots = system
	}
	_ = tlsclient.AddCADirectory(roots, file.Get("tls_ca_cert_dir")) // The handshake fails if the directory was needed.
	return roots, nil
}
