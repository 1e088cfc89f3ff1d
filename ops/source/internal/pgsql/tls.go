package pgsql

import (
	"crypto/tls"
	"crypto/x509"

	"github.com/jackc/pgx/v5"

	"postraft/ops/source/internal/tlsclient"
)

// verifyLikeLibpq makes sslmode=verify-full accept the names that libpq accepts, for all hosts of a configuration.
func verifyLikeLibpq(config *pgx.ConnConfig) {
	replaceNameCheck(config.TLSConfig)
	for _, fallback := range config.Fallbacks {
		replaceNameCheck(fallback.TLSConfig)
	}
}

// replaceNameCheck changes a configuration that leaves the verification to Go. pgx does that only for verify-full.
func replaceNameCheck(config *tls.Config) {
	if config == nil || config.InsecureSkipVerify {
		return
	}
	config.InsecureSkipVerify = true
	config.VerifyConnection = func(state tls.ConnectionState) error {
		if err := tlsclient.VerifyChain(state, config.RootCAs, x509.ExtKeyUsageServerAuth); err != nil {
			return err
		}
		return tlsclient.VerifyPgSQLName(state.PeerCertificates[0], config.ServerName)
	}
}
