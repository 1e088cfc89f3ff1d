package tlsclient

// This file checks that a server's certificate is for the host that was contacted.
//
// Go accepts only a subject alternative name (SAN) of the host's own type. The client libraries of Postfix also accept the common
// name (CN) of the subject, but differ in which SANs make them ignore it.

import (
	"crypto/x509"
	"net"
	"os"
	"slices"
	"strings"
)

// VerifyMySQLName checks a name as MariaDB's client does. It ignores the CN of a certificate that has DNS names.
func VerifyMySQLName(leaf *x509.Certificate, host string) error {
	if len(leaf.DNSNames) == 0 && matchesHost(leaf.Subject.CommonName, host) {
		return nil
	}
	return verifyAlternativeName(leaf, host)
}

// VerifyPgSQLName checks a name as libpq does. It ignores the CN of a certificate that has SANs of the host's type.
func VerifyPgSQLName(leaf *x509.Certificate, host string) error {
	namesOfType := len(leaf.DNSNames)
	if net.ParseIP(host) != nil {
		namesOfType = len(leaf.IPAddresses)
	}
	if namesOfType == 0 && matchesHost(leaf.Subject.CommonName, host) {
		return nil
	}
	return verifyAlternativeName(leaf, host)
}

// VerifyLDAPName checks a name as libldap does. It never ignores the CN, and takes "localhost" for the name of this machine.
func VerifyLDAPName(leaf *x509.Certificate, host string) error {
	isFor := func(name string) bool {
		return matchesHost(leaf.Subject.CommonName, name) || leaf.VerifyHostname(name) == nil
	}
	if isFor(host) {
		return nil
	}
	if ownName, err := os.Hostname(); err == nil && strings.EqualFold(host, "localhost") {
		if isFor(ownName) || isFor(canonicalName(ownName)) {
			return nil
		}
	}
	return x509.HostnameError{Certificate: leaf, Host: host}
}

// canonicalName returns the fully qualified name of a host, or host itself if the resolver knows none.
func canonicalName(host string) string {
	name, err := net.LookupCNAME(host)
	if err != nil {
		return host
	}
	return strings.TrimSuffix(name, ".")
}

// verifyAlternativeName checks that one of the SANs is for a host. The SQL clients also accept an IP address as a DNS name.
func verifyAlternativeName(leaf *x509.Certificate, host string) error {
	if slices.ContainsFunc(leaf.DNSNames, func(name string) bool { return matchesHost(name, host) }) {
		return nil
	}
	return leaf.VerifyHostname(host)
}

// matchesHost reports whether a name in a certificate is for a host. Its first label may have one "*", as in db*.example.com.
// No other character is special.
func matchesHost(name, host string) bool {
	if name != "" && strings.EqualFold(name, host) {
		return true
	}
	pattern, nameDomain, _ := strings.Cut(strings.ToLower(name), ".")
	label, hostDomain, _ := strings.Cut(strings.ToLower(host), ".")
	if nameDomain == "" || nameDomain != hostDomain || net.ParseIP(host) != nil {
		return false
	}
	prefix, suffix, hasWildcard := strings.Cut(pattern, "*")
	rest, hasPrefix := strings.CutPrefix(label, prefix)
	return hasWildcard && hasPrefix && strings.HasSuffix(rest, suffix)
}
