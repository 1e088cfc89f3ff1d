package servertest

import (
	"net"
	"path/filepath"
	"strings"
	"testing"
)

// SlapdProgram is the server of OpenLDAP.
const SlapdProgram = "/usr/sbin/slapd"

// slapdConfigFile is in the server's directory.
const slapdConfigFile = "slapd.conf"

// A Slapd is an OpenLDAP server. Call Load before its first start.
type Slapd struct {
	*Server
}

// NewSlapd returns a server that will listen on its Address, and on additional URLs such as ldaps://127.0.0.1:636. It skips the test if
// slapd is not installed.
func NewSlapd(t testing.TB, config Config, additionalURLs ...string) Slapd {
	t.Helper()
	s := New(t, FindProgram(t, SlapdProgram), config)

	// slapd opens its URLs in order, so the others are open when the last one accepts a connection.
	urls := strings.Join(append(additionalURLs, "ldap://"+s.Address), " ")
	s.Args = []string{
		"-f", filepath.Join(s.Dir, slapdConfigFile),
		"-h", urls,
		"-d", "0", // Any debug level keeps slapd in the foreground.
	}
	s.Ping = func() error {
		conn, err := net.Dial("tcp", s.Address)
		if err != nil {
			return err
		}
		return conn.Close()
	}
	return Slapd{Server: s}
}

// Load writes slapd.conf, and fills the database that it describes with the entries of an LDIF.
func (s Slapd) Load(slapdConf, ldif string) {
	s.T.Helper()
	path := s.WriteFile(slapdConfigFile, slapdConf)
	s.RunTool(strings.NewReader(ldif), "/usr/sbin/slapadd", "-q", "-f", path)
}
