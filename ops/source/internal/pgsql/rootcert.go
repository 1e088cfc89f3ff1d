package pgsql

// Without the keyword sslrootcert, libpq verifies the server against ~/.postgresql/root.crt. For Postfix, that file is in the home
// directory of its own user. pgx looks in that of the agent's user instead. If it finds nothing, it uses the CAs of the system, and then
// also checks the server's name for sslmode=verify-ca. So a file that works in Postfix could fail in the agent.
//
// This file gives pgx the root certificate of Postfix. If that cannot be read, the stricter check of pgx remains.

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os/user"
	"path/filepath"

	"github.com/jackc/pgx/v5"

	"postraft/ops/source/internal/tlsclient"
)

// postfixUser is the default of Postfix's mail_owner.
const postfixUser = "postfix"

// postfixHome returns the home directory of Postfix's user.
func postfixHome() (string, error) {
	account, err := user.Lookup(postfixUser)
	if err != nil {
		return "", err
	}
	return account.HomeDir, nil
}

// useDefaultRoots sets the root certificates of each host that is verified, but has none. findHome returns the directory that contains
// .postgresql, and is called only if there is such a host. After an error, the configuration is unchanged and still usable.
func useDefaultRoots(config *pgx.ConnConfig, findHome func() (string, error)) error {
	var rootless []*tls.Config
	for _, tlsConfig := range tlsConfigsOf(config) {
		isVerified := tlsConfig.VerifyPeerCertificate != nil || tlsConfig.VerifyConnection != nil // verify-ca or verify-full
		if isVerified && tlsConfig.RootCAs == nil {
			rootless = append(rootless, tlsConfig)
		}
	}
	if len(rootless) == 0 {
		return nil
	}

	home, err := findHome()
	if err != nil {
		return err
	}
	roots := x509.NewCertPool()
	if err := tlsclient.AddCAFile(roots, filepath.Join(home, ".postgresql", "root.crt")); err != nil {
		return err
	}
	for _, tlsConfig := range rootless {
		tlsConfig.RootCAs = roots
	}
	return nil
}

// explainMissingRoots adds the remedy to the error of a connection, if root certificates could have prevented it. rootsErr is the error of
// useDefaultRoots.
func explainMissingRoots(err, rootsErr error) error {
	_, hasOtherName := errors.AsType[x509.HostnameError](err)
	_, hasUnknownCA := errors.AsType[x509.UnknownAuthorityError](err)
	if rootsErr == nil || !hasOtherName && !hasUnknownCA {
		return err
	}
	return fmt.Errorf("%w; cannot read Postfix's root certificate: %v; "+
		"add sslrootcert=FILE to the connection string, with a file that both Postfix and the agent can read", err, rootsErr)
}
