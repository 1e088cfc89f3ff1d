package sources

import (
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/go-ldap/ldap/v3"

	"postraft/cmd/internal/kit"
	"postraft/cmd/internal/kit/sqlkit"
	"postraft/dict/base/testkit"
	"postraft/ops/opstest/servertest"
)

// issueCertificate gives a server a certificate for 127.0.0.1, and returns the paths of it and its key.
func issueCertificate(server *servertest.Server, ca *testkit.CA) (cert, key string) {
	server.T.Helper()
	files := ca.Issue("server", func(c *x509.Certificate) { c.IPAddresses = []net.IP{net.IPv4(127, 0, 0, 1)} })
	install := func(path string) string {
		return server.WriteFile(filepath.Base(path), kit.ReadText(server.T, path))
	}
	return install(files.Cert), install(files.Key)
}

// mariaDBSequence returns a table whose column seq counts from 1.
func mariaDBSequence(count int) string {
	if sqlkit.UsesMySQL() {
		return fmt.Sprintf("(WITH RECURSIVE n (seq) AS (SELECT 1 UNION ALL SELECT seq + 1 FROM n WHERE seq < %d) TABLE n) numbers", count)
	}
	return fmt.Sprint("seq_1_to_", count)
}

// exampleSlapdConf is like Active Directory: it has that schema, and returns at most 1000 entries at a time. Its argument is the directory
// for the database.
const exampleSlapdConf = `include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/inetorgperson.schema
include /etc/ldap/schema/nis.schema
include /etc/ldap/schema/msuser.schema
modulepath /usr/lib/ldap
moduleload back_mdb
sizelimit size=1000 size.prtotal=unlimited
database mdb
maxsize 33554432
suffix dc=example,dc=com
rootdn cn=admin,dc=example,dc=com
directory %s
dbnosync
access to attrs=userPassword by anonymous auth
access to * by users read
`

// startExampleDirectory starts a server for dc=example,dc=com. The LDIF must have the account cn=reader.
func startExampleDirectory(t *testing.T, ldif string) *servertest.Server {
	t.Helper()
	slapd := servertest.NewSlapd(t, servertest.Config{Dir: kit.MemoryDir(t), User: "nobody"})
	slapd.Load(fmt.Sprintf(exampleSlapdConf, slapd.Dir), ldif)
	slapd.Ping = func() error {
		conn, err := ldap.DialURL("ldap://" + slapd.Address)
		if err != nil {
			return err
		}
		defer conn.Close()
		return conn.Bind("cn=reader,dc=example,dc=com", servertest.Password)
	}
	slapd.Start()
	return slapd.Server
}

// A cutter passes connections on to a server.
type cutter struct {
	address  string
	after    atomic.Int64
	accepted atomic.Int64
	clients  sync.Map // has each net.Conn as a key
}

// cutAfter closes all connections, and makes each new one end after so many bytes of the server. Zero means no limit.
func (c *cutter) cutAfter(bytes int) {
	c.after.Store(int64(bytes))
	for client := range c.clients.Range {
		client.(net.Conn).Close()
	}
}

func startCutter(t *testing.T, to string) *cutter {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	c := &cutter{address: ln.Addr().String()}
	go func() { // ends with ln
		for {
			client, err := ln.Accept()
			if err != nil {
				return
			}
			c.accepted.Add(1)
			c.clients.Store(client, nil)
			server, err := net.Dial("tcp", to)
			if err != nil {
				client.Close()
				continue
			}
			go func() { io.Copy(server, client); server.Close() }()
			go func() {
				defer client.Close()
				if limit := c.after.Load(); limit > 0 {
					io.CopyN(client, server, limit)
					server.Close()
				} else {
					io.Copy(client, server)
				}
			}()
		}
	}()
	return c
}
