package source

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"

	"github.com/go-sql-driver/mysql"
)

// mysqlTLS holds the TLS settings of mysql_table(5), merged with those of the option files.
type mysqlTLS struct {
	caFile   string
	caDir    string
	certFile string
	keyFile  string

	verifiesName bool
	isRequired   bool // a server without TLS is refused
	isConfigured bool // some setting asks for TLS, so a failed handshake is an error
	isDisabled   bool
}

func (f *file) mysqlTLS(options mysqlOptions) mysqlTLS {
	mode := strings.ToLower(options["ssl-mode"])
	t := mysqlTLS{
		caFile:       cmp.Or(f.settings["tls_CAfile"], options["ssl-ca"]),
		caDir:        cmp.Or(f.settings["tls_CApath"], options["ssl-capath"]),
		certFile:     cmp.Or(f.settings["tls_cert_file"], options["ssl-cert"]),
		keyFile:      cmp.Or(f.settings["tls_key_file"], options["ssl-key"]),
		verifiesName: f.isYes("tls_verify_cert") || options.isOn("ssl-verify-server-cert") || mode == "verify_identity",
	}
	ciphers := cmp.Or(f.settings["tls_ciphers"], options["ssl-cipher"])

	// MariaDB's client continues in plain text if the server has no TLS, so files with the other settings must keep working.
	t.isRequired = t.verifiesName || mode == "required" || mode == "verify_ca" ||
		f.settings["tls_CAfile"] != "" || f.settings["tls_cert_file"] != ""
	t.isConfigured = t.isRequired || options.isOn("ssl") || t.caFile+t.caDir+t.certFile+t.keyFile+ciphers != ""

	_, hasSSLOption := options["ssl"]
	isTurnedOff := mode == "disabled" || options.isOn("skip-ssl") || options.isOn("disable-ssl") || hasSSLOption
	t.isDisabled = isTurnedOff && !t.isConfigured

	if ciphers != "" {
		f.notice("tls_ciphers (or ssl-cipher in my.cnf) has no effect: postraft chooses the cipher")
	}
	for _, option := range []string{"ssl-crl", "ssl-crlpath", "tls-version"} {
		if options[option] != "" && t.isConfigured {
			f.notice("%s in my.cnf has no effect", option)
		}
	}
	return t
}

// verify checks the server of a connection. Like the client library, it verifies the signer of the server's certificate if there
// are CAs, and the name only on request.
func (t mysqlTLS) verify(state tls.ConnectionState, config *tls.Config) error {
	if config.RootCAs == nil && !t.verifiesName {
		return nil
	}
	if err := verifyChain(state, config.RootCAs, x509.ExtKeyUsageServerAuth); err != nil {
		return err
	}
	if !t.verifiesName {
		return nil
	}
	return verifyMySQLName(state.PeerCertificates[0], config.ServerName)
}

// mysqlTLSConfig returns the configuration for a host. The caller must add a call of mysqlTLS.verify.
func (f *file) mysqlTLSConfig(t mysqlTLS, host string) (*tls.Config, error) {
	config := unverifiedTLS(host)
	if err := loadClientCertificate(config, t.certFile, t.keyFile); err != nil {
		if f.settings["tls_cert_file"] != "" || f.settings["option_file"] != "" {
			return nil, err
		}
		// The key in the system's my.cnf may be readable only by root.
		f.notice("ssl-cert in my.cnf has no effect: %v", err)
	}

	if t.caFile == "" && t.caDir == "" {
		return config, nil
	}
	config.RootCAs = x509.NewCertPool()
	if t.caFile != "" {
		if err := addCAFile(config.RootCAs, t.caFile); err != nil {
			return nil, err
		}
	}
	if t.caDir != "" {
		if err := addCADirectory(config.RootCAs, t.caDir); err != nil {
			return nil, fmt.Errorf("tls_CApath: %w", err)
		}
	}
	return config, nil
}

// logInOverTCP logs in with TLS if the server offers it, like MySQL's own client with its default ssl-mode=PREFERRED.
func (f *file) logInOverTCP(ctx context.Context, config *mysql.Config, options mysqlOptions) (*sql.DB, error) {
	settings := f.mysqlTLS(options)
	if settings.isDisabled {
		db, err := logInToMySQL(ctx, config)
		return db, explainPlainTextError(err, "my.cnf disables it: remove skip-ssl, ssl=0 or ssl-mode=DISABLED there")
	}

	host, _, err := net.SplitHostPort(config.Addr)
	if err != nil {
		return nil, err
	}
	tlsConfig, err := f.mysqlTLSConfig(settings, host)
	if err != nil {
		return nil, err
	}
	var usesTLS atomic.Bool // The driver does not tell whether it has fallen back to plain text.
	tlsConfig.VerifyConnection = func(state tls.ConnectionState) error {
		usesTLS.Store(true)
		return settings.verify(state, tlsConfig)
	}

	encrypted := config.Clone()
	encrypted.TLS = tlsConfig
	encrypted.AllowFallbackToPlaintext = !settings.isRequired
	db, err := logInToMySQL(ctx, encrypted)
	switch {
	case err == nil:
		return db, nil
	case errors.Is(err, mysql.ErrNoTLS):
		return nil, fmt.Errorf("%w: enable TLS on the server, or remove the settings that require it", err)
	case usesTLS.Load() && isMySQLError(err, erAccessDenied) && len(tlsConfig.Certificates) == 0:
		return nil, fmt.Errorf("%w; if the account requires a TLS client certificate, set tls_cert_file and tls_key_file", err)
	case usesTLS.Load():
		return nil, err
	case settings.isConfigured || !mayBeHandshakeFailure(ctx, err):
		return nil, explainPlainTextError(err, "the server does not offer it: enable TLS there")
	}

	// Nothing asks for TLS, and Postfix can use an old server whose TLS is not acceptable here.
	db, plainErr := logInToMySQL(ctx, config)
	if plainErr != nil {
		return nil, explainPlainTextError(plainErr, fmt.Sprintf("the handshake failed (%v): enable TLS 1.2 or later on the server", err))
	}
	f.notice("the connection is not encrypted, because the TLS handshake fails: enable TLS 1.2 or later on the server, " +
		"or set skip-ssl in the option_file")
	return db, nil
}

// mayBeHandshakeFailure reports whether a login has reached the server, but has failed without an answer in MySQL's protocol.
func mayBeHandshakeFailure(ctx context.Context, err error) bool {
	if _, isAnswer := errors.AsType[*mysql.MySQLError](err); isAnswer || ctx.Err() != nil {
		return false
	}
	netErr, ok := errors.AsType[*net.OpError](err)
	return !ok || netErr.Op != "dial"
}

// explainPlainTextError explains the error of a login without TLS; why says why there was none. A server reports an account with
// REQUIRE SSL in the same way as a wrong password.
func explainPlainTextError(err error, why string) error {
	switch {
	case isMySQLError(err, erSecureTransportRequired):
		return fmt.Errorf("the server requires TLS (%w), but %s", err, why)
	case isMySQLError(err, erAccessDenied):
		return fmt.Errorf("%w; check the user and password, or whether the account requires TLS, since %s", err, why)
	default:
		return err
	}
}
