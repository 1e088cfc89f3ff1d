package pgsql

// Postfix connects to PostgreSQL with libpq, and the agent with pgx. The two check the name in a certificate differently: libpq accepts a
// certificate that has the host only in its common name, and Go does not. This file gives pgx the check of libpq, so that the agent can
// reach each server that Postfix can.
//
// Invariant: wherever Go's verification is turned off, both the chain and the name are verified here instead.

import (
	"crypto/tls"
	"crypto/x509"
	"slices"

	"github.com/jackc/pgx/v5"

	"postraft/ops/source/internal/tlsclient"
)

// verifyLikeLibpq makes sslmode=verify-full accept the names that libpq accepts, for all hosts of a configuration.
func verifyLikeLibpq(config *pgx.ConnConfig) {
	for _, tlsConfig := range tlsConfigsOf(config) {
		replaceNameCheck(tlsConfig)
	}
}

// replaceNameCheck changes a configuration that leaves the verification to Go. pgx does that only for verify-full.
func replaceNameCheck(config *tls.Config) {
	if config.InsecureSkipVerify {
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

// tlsConfigsOf returns the settings of each attempt to connect that uses TLS.
func tlsConfigsOf(config *pgx.ConnConfig) []*tls.Config {
	all := []*tls.Config{config.TLSConfig}
	for _, fallback := range config.Fallbacks {
		all = append(all, fallback.TLSConfig)
	}
	return slices.DeleteFunc(all, func(tlsConfig *tls.Config) bool { return tlsConfig == nil })
}
