package sources

import (
	"cmp"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/cmd/internal/kit/sqlkit"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/ops/opstest/servertest"
	"postraft/ops/source"
)

// An oddCertificate describes a server certificate for openssl(1), which can make those that Go refuses to make.
type oddCertificate struct {
	commonName string
	extensions string // without any, the certificate has version 1
	serial     string // also of the CA

	mayBeRefused bool // Postfix refuses it with some TLS libraries, and a source need not
}

// oddCertificates returns certificates for a server that is contacted at an IP address, by their peculiarity.
func oddCertificates(address string) map[string]oddCertificate {
	const notCA = "basicConstraints = CA:FALSE\n"
	return map[string]oddCertificate{
		"only a CN":             {commonName: address, extensions: notCA},
		"version 1":             {commonName: address},
		"Samba's":               {commonName: address, extensions: notCA + "extendedKeyUsage = serverAuth", serial: "-4711"},
		"address as a DNS name": {commonName: "db", extensions: "subjectAltName = DNS:" + address},
		"CN and a DNS name":     {commonName: address, extensions: "subjectAltName = DNS:db.test"},
		"CN and an address":     {commonName: address, extensions: "subjectAltName = IP:192.0.2.1"},
		"for a client":          {commonName: address, extensions: "extendedKeyUsage = clientAuth", mayBeRefused: true},
		"for another host":      {commonName: "db.test", extensions: notCA},
	}
}

// install writes ca.pem, cert.pem and key.pem into the directory of a server.
func (c oddCertificate) install(s *servertest.Server) {
	s.T.Helper()
	serial := cmp.Or(c.serial, "1")
	openssl := func(args string) { s.RunTool(nil, "openssl", strings.Fields(args)...) }
	const newKey = " -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
	openssl("req -x509 -subj /CN=CA -keyout ca.key -out ca.pem -set_serial " + serial + newKey)
	openssl("req -subj /CN=" + c.commonName + " -keyout key.pem -out request.pem" + newKey)
	sign := "x509 -req -in request.pem -CA ca.pem -CAkey ca.key -out cert.pem -set_serial " + serial
	if c.extensions != "" {
		sign += " -extfile " + s.WriteFile("extensions", c.extensions+"\n")
	}
	openssl(sign)
}

// compareCertificates restarts a server with each odd certificate. A source must then be able to use the settings exactly if Postfix can.
func compareCertificates(t *testing.T, s *servertest.Server, kind, address string, settings ...string) {
	postfix := kit.NewPostfix(t)
	kit.WriteSettled(t, filepath.Join(postfix.Config(), "main.cf"), postfix.BaseSettings())
	accepted := 0
	for name, certificate := range oddCertificates(address) {
		s.Kill()
		certificate.install(s)
		s.Start()
		for _, text := range settings {
			path := filepath.Join(t.TempDir(), "table.cf")
			kit.WriteSettled(t, path, text+"\n")
			kit.Must(t, os.Chmod(path, 0o600))
			said, postfixErr := exec.Command("/usr/sbin/postmap", "-c", postfix.Config(), "-q", "reader", kind+":"+path).CombinedOutput()
			from, err := source.Parse(kind + ":" + path)
			kit.Must(t, err)
			_, err = from.Read(t.Context(), dict.TypeHash, new(atomic.Int64), nil)
			isTooStrict := err != nil && postfixErr == nil
			isTooLenient := err == nil && postfixErr != nil && !certificate.mayBeRefused
			if isTooStrict || isTooLenient {
				t.Errorf("certificate %s, with\n%s\nthe source says: %v\nPostfix says: %s", name, text, err, said)
			}
			if postfixErr == nil {
				accepted++
			}
		}
	}
	if accepted == 0 || accepted == len(oddCertificates(address))*len(settings) {
		t.Errorf("Postfix has accepted %d connections, so the settings do not test certificates", accepted)
	}
}

// TestSource_OddCertificates ensures that a source accepts the certificates that Postfix's client accepts, and no others.
func TestSource_OddCertificates(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	const queries = "query = SELECT '%s'\ndump_query = SELECT 'k', 'v'\n"

	t.Run("MariaDB", func(t *testing.T) {
		s := sqlkit.StartMariaDB(t)
		s.Args = append(s.Args, "--ssl-cert="+s.Dir+"/cert.pem", "--ssl-key="+s.Dir+"/key.pem")

		// The client library of MariaDB 11 ignores tls_verify_cert when it decides whether to verify the server's name: it does so for every
		// address but 127.0.0.1. These two combinations mean the same with all libraries.
		const address = "127.0.0.2"
		s.Args = append(s.Args, "--bind-address=127.0.0.1,"+address)
		common := loginOf(s, "mail") + queries + "tls_CAfile = " + s.Dir + "/ca.pem\n"
		withName := strings.Replace(common, "127.0.0.1", address, 1) + "tls_verify_cert = yes"
		withoutName := common + "tls_verify_cert = no"
		compareCertificates(t, s.Server, "mysql", address, withName, withoutName)
	})

	t.Run("PostgreSQL", func(t *testing.T) {
		s := sqlkit.StartPostgreSQL(t)
		s.Args = append(s.Args, "-c", "ssl=on", "-c", "ssl_cert_file="+s.Dir+"/cert.pem", "-c", "ssl_key_file="+s.Dir+"/key.pem")
		address := url.URL{Scheme: "postgresql", User: url.UserPassword("mail", clitest.ServerPassword), Host: s.Address, Path: "postgres"}
		common := queries + "dbname = postgres\nhosts = " + address.String() + "?sslmode="
		signer := "&sslrootcert=" + s.Dir + "/ca.pem"
		compareCertificates(t, s.Server, "pgsql", "127.0.0.1", common+"require", common+"verify-ca"+signer, common+"verify-full"+signer)
	})

	t.Run("OpenLDAP", func(t *testing.T) {
		s := startExampleDirectory(t, readerLDIF)
		config, err := os.ReadFile(s.Dir + "/slapd.conf")
		kit.Must(t, err)
		s.WriteFile("slapd.conf", "TLSCertificateFile "+s.Dir+"/cert.pem\nTLSCertificateKeyFile "+s.Dir+"/key.pem\n"+string(config))
		common := "server_host = " + s.Address + "\nversion = 3\nstart_tls = yes\nsearch_base = dc=example,dc=com\n" +
			"bind_dn = cn=reader,dc=example,dc=com\nbind_pw = " + clitest.ServerPassword + "\nquery_filter = (cn=%s)\nresult_attribute = sn\n"
		compareCertificates(t, s, "ldap", "127.0.0.1", common, common+"tls_require_cert = yes\ntls_ca_cert_file = "+s.Dir+"/ca.pem")
	})
}
