package mysql

// This file logs in over TCP as MySQL's own client does by default: with TLS if the server offers it, and otherwise in plain text. The
// settings of mysql_table(5) and the options in my.cnf can make TLS mandatory, or turn it off.

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"

	gomysql "github.com/go-sql-driver/mysql"

	"postraft/ops/source/internal/tablecf"
	"postraft/ops/source/internal/tlsclient"
)

// tlsSettings are the TLS settings of a table's file, merged with those of the option files.
type tlsSettings struct {
	caFile   string
	caDir    string
	certFile string
	keyFile  string

	needsCertificate bool // the table's file has chosen certFile, and not merely the system's my.cnf
	verifiesName     bool
	isRequired       bool // a server without TLS is refused
	isConfigured     bool // some setting asks for TLS, so a failed handshake is an error
	isDisabled       bool
}

func readTLSSettings(file *tablecf.File, options options, notes *tablecf.Notes) tlsSettings {
	mode := strings.ToLower(options["ssl-mode"])
	t := tlsSettings{
		caFile:           cmp.Or(file.Get("tls_CAfile"), options["ssl-ca"]),
		caDir:            cmp.Or(file.Get("tls_CApath"), options["ssl-capath"]),
		certFile:         cmp.Or(file.Get("tls_cert_file"), options["ssl-cert"]),
		keyFile:          cmp.Or(file.Get("tls_key_file"), options["ssl-key"]),
		needsCertificate: file.Get("tls_cert_file") != "" || file.Get("option_file") != "",
		verifiesName:     file.IsYes("tls_verify_cert") || options.isOn("ssl-verify-server-cert") || mode == "verify_identity",
	}
	ciphers := cmp.Or(file.Get("tls_ciphers"), options["ssl-cipher"])

	// MariaDB's client continues in plain text if the server has no TLS, so files with the other settings must keep working.
	namesCertificates := file.Get("tls_CAfile") != "" || file.Get("tls_cert_file") != ""
	t.isRequired = t.verifiesName || mode == "required" || mode == "verify_ca" || namesCertificates
	hasAnySetting := cmp.Or(t.caFile, t.caDir, t.certFile, t.keyFile, ciphers) != ""
	t.isConfigured = t.isRequired || options.isOn("ssl") || hasAnySetting

	_, hasSSLOption := options["ssl"]
	isTurnedOff := mode == "disabled" || options.isOn("skip-ssl") || options.isOn("disable-ssl") || hasSSLOption
	t.isDisabled = isTurnedOff && !t.isConfigured

	if ciphers != "" {
		notes.Notice("tls_ciphers (or ssl-cipher in my.cnf) has no effect: postraft chooses the cipher")
	}
	for _, option := range []string{"ssl-crl", "ssl-crlpath", "tls-version"} {
		if options[option] != "" && t.isConfigured {
			notes.Notice("%s in my.cnf has no effect", option)
		}
	}
	return t
}

// newConfig returns the configuration for a host. The caller must add a call of verify.
func (t tlsSettings) newConfig(host string, notes *tablecf.Notes) (*tls.Config, error) {
	config := tlsclient.Unverified(host)
	if err := tlsclient.LoadCertificate(config, t.certFile, t.keyFile); err != nil {
		if t.needsCertificate {
			return nil, err
		}
		// The key in the system's my.cnf may be readable only by root.
		notes.Notice("ssl-cert in my.cnf has no effect: %v", err)
	}

	if t.caFile == "" && t.caDir == "" {
		return config, nil
	}
	config.RootCAs = x509.NewCertPool()
	if t.caFile != "" {
		if err := tlsclient.AddCAFile(config.RootCAs, t.caFile); err != nil {
			return nil, err
		}
	}
	if t.caDir != "" {
		if err := tlsclient.AddCADirectory(config.RootCAs, t.caDir); err != nil {
			return nil, fmt.Errorf("tls_CApath: %w", err)
		}
	}
	return config, nil
}

// verify checks the server of a connection. Like the client library, it verifies the signer of the server's certificate if there are CAs,
// and the name only on request.
func (t tlsSettings) verify(state tls.ConnectionState, config *tls.Config) error {
	if config.RootCAs == nil && !t.verifiesName {
		return nil
	}
	if err := tlsclient.VerifyChain(state, config.RootCAs, x509.ExtKeyUsageServerAuth); err != nil {
		return err
	}
	if !t.verifiesName {
		return nil
	}
	return tlsclient.VerifyMySQLName(state.PeerCertificates[0], config.ServerName)
}

// logInOverTCP logs in with TLS if it can. plain has the other settings of the connection.
func logInOverTCP(ctx context.Context, plain *gomysql.Config, t tlsSettings, notes *tablecf.Notes) (*client, error) {
	if t.isDisabled {
		c, err := logIn(ctx, plain)
		return c, explainPlainTextError(err, "my.cnf disables it: remove skip-ssl, ssl=0 or ssl-mode=DISABLED there")
	}

	host, _, err := net.SplitHostPort(plain.Addr)
	if err != nil {
		return nil, err
	}
	tlsConfig, err := t.newConfig(host, notes)
	if err != nil {
		return nil, err
	}
	var usesTLS atomic.Bool // The library does not tell whether it has fallen back to plain text.
	tlsConfig.VerifyConnection = func(state tls.ConnectionState) error {
		usesTLS.Store(true)
		return t.verify(state, tlsConfig)
	}

	encrypted := plain.Clone()
	encrypted.TLS = tlsConfig
	encrypted.AllowFallbackToPlaintext = !t.isRequired
	c, err := logIn(ctx, encrypted)
	switch {
	case err == nil:
		return c, nil
	case errors.Is(err, gomysql.ErrNoTLS):
		return nil, fmt.Errorf("%w: enable TLS on the server, or remove the settings that require it", err)
	case usesTLS.Load() && hasNumber(err, erAccessDenied) && len(tlsConfig.Certificates) == 0:
		return nil, fmt.Errorf("%w; if the account requires a TLS client certificate, set tls_cert_file and tls_key_file", err)
	case usesTLS.Load():
		return nil, err
	case t.isConfigured || !mayBeHandshakeFailure(ctx, err):
		return nil, explainPlainTextError(err, "the server does not offer it: enable TLS there")
	}

	// Nothing asks for TLS, and Postfix can use an old server whose TLS is not acceptable here.
	c, plainErr := logIn(ctx, plain)
	if plainErr != nil {
		return nil, explainPlainTextError(plainErr, fmt.Sprintf("the handshake failed (%v): enable TLS 1.2 or later on the server", err))
	}
	notes.Notice("the connection is not encrypted, because the TLS handshake fails: enable TLS 1.2 or later on the server, " +
		"or set skip-ssl in the option_file")
	return c, nil
}

// mayBeHandshakeFailure reports whether a login has reached the server, but has failed without an answer in MySQL's protocol.
func mayBeHandshakeFailure(ctx context.Context, err error) bool {
	if isAnswer(err) || ctx.Err() != nil {
		return false
	}
	netErr, ok := errors.AsType[*net.OpError](err)
	return !ok || netErr.Op != "dial"
}

// explainPlainTextError explains the error of a login without TLS, which may be nil. whyNoTLS says why there was none. A server reports an
// account with REQUIRE SSL in the same way as a wrong password.
func explainPlainTextError(err error, whyNoTLS string) error {
	switch {
	case hasNumber(err, erSecureTransportRequired):
		return fmt.Errorf("the server requires TLS (%w), but %s", err, whyNoTLS)
	case hasNumber(err, erAccessDenied):
		return fmt.Errorf("%w; check the user and password, or whether the account requires TLS, since %s", err, whyNoTLS)
	default:
		return err
	}
}
