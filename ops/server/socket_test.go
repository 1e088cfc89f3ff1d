package server

import (
	"bufio"
	"errors"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"postraft/ops/tables"
)

const nobody = 65534

// dialAs connects to a unix socket as another user. It needs root: the thread that connects, and only that one,
// becomes that user, and ends.
func dialAs(t *testing.T, uid int, path string) (net.Conn, error) {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("only root can be another user")
	}
	type outcome struct {
		conn net.Conn
		err  error
	}
	done := make(chan outcome)
	go func() {
		runtime.LockOSThread() // and never unlocked: the thread ends with this goroutine
		if _, _, errno := unix.RawSyscall(unix.SYS_SETRESUID, uintptr(uid), uintptr(uid), uintptr(uid)); errno != 0 {
			done <- outcome{nil, errno}
			return
		}
		fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
		if err == nil {
			err = unix.Connect(fd, &unix.SockaddrUnix{Name: path})
		}
		if err != nil {
			unix.Close(fd)
			done <- outcome{nil, err}
			return
		}
		f := os.NewFile(uintptr(fd), path)
		defer f.Close()
		conn, err := net.FileConn(f)
		done <- outcome{conn, err}
	}()
	o := <-done
	return o.conn, o.err
}

// TestServer_OtherUsers ensures that another local user cannot open the socket, and is told nothing by it where its
// mode was loosened.
func TestServer_OtherUsers(t *testing.T) {
	path := serveLocal(t, tables.Node{}, nil).path // any request that comes through would panic
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Fatalf("mode %v %v", info.Mode(), err)
	}
	if _, err := dialAs(t, nobody, path); !errors.Is(err, fs.ErrPermission) {
		t.Errorf("connect as another user: %v", err)
	}
	if err := os.Chmod(path, 0o666); err != nil {
		t.Fatal(err)
	}
	for _, request := range []string{
		"GET /v1/status", "GET /v1/members", "POST /v1/keyring", "GET /v1/tables/t/entries", "GET /v1/snapshot", "POST /v1/leave",
		"PUT /v1/tables/t/entries/k", "GET /v1/nowhere",
	} {
		conn, err := dialAs(t, nobody, path)
		if err != nil {
			t.Fatal(err)
		}
		io.WriteString(conn, request+" HTTP/1.1\r\nHost: agent\r\nContent-Length: 2\r\n\r\n{}")
		resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(resp.Body)
		if !strings.Contains(string(body), "user 65534 is not allowed to manage") {
			t.Errorf("%s: %s %s", request, resp.Status, body)
		}
		conn.Close()
	}
}
