package sources

import (
	"bytes"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/go-ldap/ldap/v3"
	"github.com/jackc/pgx/v5"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/ops/opstest"
)

// A server is a genuine SQL or LDAP server of the test's own, which runs as an unprivileged user.
type server struct {
	t       *testing.T
	dir     string
	address string
	attr    *syscall.SysProcAttr
	cmd     *exec.Cmd
	args    []string
	answers func() error // nil once the server answers
}

// newestServersVariable names the directory with the programs of MySQL and PostgreSQL that "make newest-servers" tests instead of Debian's.
const newestServersVariable = "TEST_NEWEST_SERVERS"

// newestOr returns the path of one of those programs, or else the pattern for Debian's.
func newestOr(program, debianPattern string) string {
	if dir := os.Getenv(newestServersVariable); dir != "" {
		return filepath.Join(dir, program)
	}
	return debianPattern
}

// newServer leaves the test out where the program is missing.
func newServer(t *testing.T, pattern string) *server {
	t.Helper()
	found, _ := filepath.Glob(pattern)
	if len(found) == 0 {
		t.Skipf("there is no %s", pattern)
	}
	s := &server{t: t, dir: kit.MemoryDir(t), address: testkit.FreePort(t), args: []string{found[len(found)-1]}}
	if os.Geteuid() == 0 {
		nobody, err := user.Lookup("nobody")
		if err != nil {
			t.Fatal(err)
		}
		uid, _ := strconv.Atoi(nobody.Uid)
		gid, _ := strconv.Atoi(nobody.Gid)
		s.attr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}}
		if err := os.Chown(s.dir, uid, gid); err != nil {
			t.Fatal(err)
		}
	}
	t.Cleanup(s.kill)
	return s
}

func (s *server) port() string { _, port, _ := net.SplitHostPort(s.address); return port }

// run runs a program as the server's user.
func (s *server) run(stdin io.Reader, args ...string) {
	s.t.Helper()
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Dir, cmd.SysProcAttr, cmd.Stdin = s.dir, s.attr, stdin
	if out, err := cmd.CombinedOutput(); err != nil {
		s.t.Fatalf("%v: %v\n%s", args, err, out)
	}
}

func (s *server) start() {
	s.t.Helper()
	s.cmd = exec.Command(s.args[0], s.args[1:]...)
	s.cmd.Dir, s.cmd.SysProcAttr = s.dir, s.attr
	var said opstest.Log
	s.cmd.Stdout, s.cmd.Stderr = &said, &said
	if err := s.cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	testkit.Eventually(s.t, s.args[0]+" answers", func() error {
		if err := s.answers(); err != nil {
			return fmt.Errorf("%w: %s", err, said.String())
		}
		return nil
	})
}

func (s *server) kill() {
	if s.cmd != nil {
		s.cmd.Process.Kill()
		s.cmd.Wait()
		s.cmd = nil
	}
}

// write makes a file that only the server's user and root may read.
func (s *server) write(name, text string) string {
	s.t.Helper()
	path := filepath.Join(s.dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
	if s.attr != nil {
		if err := os.Chown(path, int(s.attr.Credential.Uid), int(s.attr.Credential.Gid)); err != nil {
			s.t.Fatal(err)
		}
	}
	return path
}

// certificate makes a certificate for the server, and returns the paths of it and its key.
func (s *server) certificate(ca *testkit.CA) (cert, key string) {
	s.t.Helper()
	files := ca.Issue("server", func(c *x509.Certificate) { c.IPAddresses = []net.IP{net.IPv4(127, 0, 0, 1)} })
	own := func(path string) string {
		text, err := os.ReadFile(path)
		if err != nil {
			s.t.Fatal(err)
		}
		return s.write(filepath.Base(path), string(text))
	}
	return own(files.Cert), own(files.Key)
}

// An sqlServer has a database mail.
type sqlServer struct {
	*server
	do func(statement string) error
}

func (s *sqlServer) exec(statements ...string) {
	s.t.Helper()
	for _, statement := range statements {
		if err := s.do(statement); err != nil {
			s.t.Fatalf("%s: %v", statement, err)
		}
	}
}

func (s *sqlServer) startWith(do func(statement string) error) {
	s.t.Helper()
	s.do, s.answers = do, func() error { return do("SELECT 1") }
	s.start()
}

// A dataTemplate has an archive of the empty data directory that was created for the first server of its kind. Creating one takes up to
// a second of processor time.
type dataTemplate struct {
	mu      sync.Mutex // guards archive
	archive []byte
}

var emptyPostgreSQL, emptyMariaDB dataTemplate

// install gives a server the files of the template. For the first server, it calls create instead.
func (d *dataTemplate) install(s *server, create func()) {
	s.t.Helper()
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.archive != nil {
		s.run(bytes.NewReader(d.archive), "tar", "-xf", "-")
		return
	}

	create()
	archive, err := exec.Command("tar", "-cf", "-", "-C", s.dir, ".").Output()
	kit.Must(s.t, err)
	d.archive = archive
}

// initPostgreSQL creates the server's data directory, and returns its path.
func (s *server) initPostgreSQL() string {
	s.t.Helper()
	data := filepath.Join(s.dir, "data")
	emptyPostgreSQL.install(s, func() {
		password := s.write("password", clitest.ServerPassword+"\n")
		s.run(nil, filepath.Join(filepath.Dir(s.args[0]), "initdb"), "-D", data, "-N", "-A", "scram-sha-256", "--pwfile",
			password, "--locale=C", "-E", "UTF8", "-U", "mail")
	})
	return data
}

func startPostgreSQL(t *testing.T) *sqlServer {
	t.Helper()
	s := &sqlServer{server: newServer(t, newestOr("postgres", "/usr/lib/postgresql/*/bin/postgres"))}
	data := s.initPostgreSQL()
	s.args = append(s.args, "-D", data, "-k", s.dir, "-c", "listen_addresses=127.0.0.1", "-c", "port="+s.port(), "-c", "fsync=off",
		"-c", "dynamic_shared_memory_type=mmap") // else a killed server leaves files in /dev/shm
	address := url.URL{Scheme: "postgresql", User: url.UserPassword("mail", clitest.ServerPassword), Host: s.address, Path: "postgres"}
	s.startWith(func(statement string) error {
		conn, err := pgx.Connect(t.Context(), address.String())
		if err != nil {
			return err
		}
		defer conn.Close(t.Context())
		_, err = conn.Exec(t.Context(), statement)
		return err
	})
	return s
}

// startOpenLDAP starts a server with the entries of an LDIF. Like Active Directory, it has its schema and returns at most 1000
// entries at a time.
func startOpenLDAP(t *testing.T, ldif string) *server {
	t.Helper()
	s := newServer(t, "/usr/sbin/slapd")
	config := filepath.Join(s.dir, "slapd.conf")
	if err := os.WriteFile(config, []byte("include /etc/ldap/schema/core.schema\ninclude /etc/ldap/schema/cosine.schema\n"+
		"include /etc/ldap/schema/inetorgperson.schema\ninclude /etc/ldap/schema/nis.schema\n"+
		"include /etc/ldap/schema/msuser.schema\nmodulepath /usr/lib/ldap\nmoduleload back_mdb\n"+
		"sizelimit size=1000 size.prtotal=unlimited\n"+
		"database mdb\nmaxsize 33554432\nsuffix dc=example,dc=com\nrootdn cn=admin,dc=example,dc=com\ndirectory "+s.dir+"\ndbnosync\n"+
		"access to attrs=userPassword by anonymous auth\naccess to * by users read\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	s.run(strings.NewReader(ldif), "/usr/sbin/slapadd", "-q", "-f", config)
	s.args = append(s.args, "-f", config, "-h", "ldap://"+s.address, "-d", "0")
	s.answers = func() error {
		conn, err := ldap.DialURL("ldap://" + s.address)
		if err != nil {
			return err
		}
		defer conn.Close()
		return conn.Bind("cn=reader,dc=example,dc=com", clitest.ServerPassword)
	}
	s.start()
	return s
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
