// Package servertest runs real database servers for tests. Each server has a directory and a loopback port of its own, and is killed when
// its test ends.
//
// This package has the handling of the process, and OpenLDAP. Package cmd/internal/kit/sqlkit adds MariaDB and PostgreSQL. OpenLDAP is
// not beside those, because the tests of ops/source need it too, and may not import cmd.
//
// A test can restart a server with other options and the same data:
//
//	server.Kill()
//	server.Args = append(server.Args, "--general-log")
//	server.Start()
package servertest

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"postraft/dict/base/testkit"
	"postraft/proxy/master"
)

// Password is the password of the SQL and LDAP accounts in tests. It needs quoting, and postraft must never show it.
const Password = `se'cret \word`

// A Server is a database server that a test starts, stops and starts again. The test may change Address, Args and Ping before each start.
type Server struct {
	T       testing.TB
	Program string
	Dir     string       // the working directory
	Address string       // the host and port for clients; Args must make the server listen there
	Args    []string     // without the name of the program
	Ping    func() error // succeeds once the server is ready for clients

	credential *syscall.Credential // nil if the server runs as the test's user
	cmd        *exec.Cmd           // nil while the server is stopped
}

// A Config says where a server runs, and as whom.
type Config struct {
	Dir string // must exist and be empty

	// User runs the server and owns Dir. If it is empty, or the test is not root, the server runs as the test's user.
	User string
}

// New returns a server that has not been started, and that still needs its Args and its Ping.
func New(t testing.TB, program string, config Config) *Server {
	t.Helper()
	s := &Server{
		T:       t,
		Program: program,
		Dir:     config.Dir,
		Address: testkit.FreePort(t),
	}
	if config.User != "" && os.Geteuid() == 0 {
		account, err := master.LookupAccount(config.User)
		s.must(err)
		s.credential = &syscall.Credential{Uid: uint32(account.UID), Gid: uint32(account.GID)}
	}
	s.chown(s.Dir)
	t.Cleanup(s.Kill)
	return s
}

// FindProgram returns the last path that matches a pattern, such as /usr/lib/postgresql/*/bin/postgres. It skips the test if there is none.
func FindProgram(t testing.TB, pattern string) string {
	t.Helper()
	paths, err := filepath.Glob(pattern)
	if err != nil {
		t.Fatal(err)
	}
	if len(paths) == 0 {
		t.Skipf("there is no %s", pattern)
	}
	return paths[len(paths)-1]
}

// Start starts the server, and waits until Ping succeeds.
func (s *Server) Start() {
	s.T.Helper()
	output, err := os.CreateTemp("", "server")
	s.must(err)
	defer os.Remove(output.Name()) // Only the messages of the start are of interest.
	defer output.Close()
	cmd := s.command(s.Program, s.Args)
	cmd.Stdout = output
	cmd.Stderr = output
	s.must(cmd.Start())
	s.cmd = cmd

	testkit.Eventually(s.T, s.Program+" answers", func() error {
		if err := s.Ping(); err != nil {
			messages, _ := os.ReadFile(output.Name())
			return fmt.Errorf("%w: %s", err, messages)
		}
		return nil
	})
}

// Stop sends a signal to the running server, and waits until it has shut down cleanly.
func (s *Server) Stop(signal syscall.Signal) {
	s.T.Helper()
	s.must(s.cmd.Process.Signal(signal))
	s.must(s.cmd.Wait())
	s.cmd = nil
}

// Kill ends the server as a crash would. It does nothing if the server is stopped.
func (s *Server) Kill() {
	if s.cmd == nil {
		return
	}
	s.cmd.Process.Kill() // It fails only if the server has exited.
	s.cmd.Wait()         // The error only reports the signal.
	s.cmd = nil
}

// PID returns the process ID of the running server.
func (s *Server) PID() int {
	return s.cmd.Process.Pid
}

// Port returns the port of Address.
func (s *Server) Port() string {
	_, port, err := net.SplitHostPort(s.Address)
	s.must(err)
	return port
}

// ChangePort gives the stopped server another free port. It updates Address, and arguments such as --port=3306 and ldap://127.0.0.1:389.
func (s *Server) ChangePort() {
	oldPort := s.Port()
	s.Address = testkit.FreePort(s.T)
	for i, arg := range s.Args {
		if strings.HasSuffix(arg, "="+oldPort) || strings.HasSuffix(arg, ":"+oldPort) {
			s.Args[i] = strings.TrimSuffix(arg, oldPort) + s.Port()
		}
	}
}

// RunTool runs a program such as initdb to its end, in the server's directory and as its user. stdin may be nil.
func (s *Server) RunTool(stdin io.Reader, program string, args ...string) {
	s.T.Helper()
	cmd := s.command(program, args)
	cmd.Stdin = stdin
	output, err := cmd.CombinedOutput()
	if err != nil {
		s.T.Fatalf("%s: %v\n%s", cmd, err, output)
	}
}

// WriteFile writes a file in the server's directory, and returns its path. Only the server's user and root can read a new file.
func (s *Server) WriteFile(name, text string) string {
	s.T.Helper()
	path := filepath.Join(s.Dir, name)
	s.must(os.WriteFile(path, []byte(text), 0o600))
	s.chown(path)
	return path
}

func (s *Server) command(program string, args []string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	cmd.Dir = s.Dir
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: s.credential}
	return cmd
}

// chown gives a file to the server's user.
func (s *Server) chown(path string) {
	s.T.Helper()
	if s.credential != nil {
		s.must(os.Chown(path, int(s.credential.Uid), int(s.credential.Gid)))
	}
}

func (s *Server) must(err error) {
	s.T.Helper()
	if err != nil {
		s.T.Fatal(err)
	}
}
