package pgsql

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"postraft/dict/base/testkit"
	"postraft/ops/source/internal/tablecf"
)

// afterTLS is the error with which the server ends each login whose TLS handshake has worked.
const afterTLS = "the handshake has worked"

// startTLSServer starts a server with a certificate, and returns its address.
func startTLSServer(t *testing.T, files testkit.Files) string {
	certificate, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	if err != nil {
		t.Fatal(err)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var server sync.WaitGroup
	server.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			refuseAfterTLS(client, certificate)
		}
	})
	t.Cleanup(func() {
		listener.Close()
		server.Wait()
	})
	return listener.Addr().String()
}

func refuseAfterTLS(client net.Conn, certificate tls.Certificate) {
	defer client.Close()
	const sslRequestLength = 8
	io.CopyN(io.Discard, client, sslRequestLength)
	io.WriteString(client, "S")
	encrypted := tls.Server(client, &tls.Config{Certificates: []tls.Certificate{certificate}})
	backend := pgproto3.NewBackend(encrypted, encrypted)
	if _, err := backend.ReceiveStartupMessage(); err != nil {
		return
	}
	backend.Send(&pgproto3.ErrorResponse{Severity: "FATAL", Message: afterTLS})
	backend.Flush()
}

// homeWith returns a home directory whose root.crt is a link to a file.
func homeWith(t *testing.T, rootFile string) string {
	dir := filepath.Join(t.TempDir(), ".postgresql")
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(rootFile, filepath.Join(dir, "root.crt")); err != nil {
		t.Fatal(err)
	}
	return filepath.Dir(dir)
}

// TestDefaultRoots ensures that the root certificate in the home directory of Postfix verifies a server as it does in libpq. The server's
// certificate is not for the address that the client uses.
func TestDefaultRoots(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	t.Setenv("PGSSLROOTCERT", "")
	issued := testkit.NewCA(t).Issue("db.example.com", func(c *x509.Certificate) { c.IPAddresses = nil })
	otherRoot := testkit.NewCA(t).Issue("other", nil).CA
	address := startTLSServer(t, issued)

	for _, test := range []struct {
		name        string
		options     string
		defaultRoot string
		want        string // a part of the error
	}{
		{name: "only the chain", options: "verify-ca", defaultRoot: issued.CA, want: afterTLS},
		{name: "the name too", options: "verify-full", defaultRoot: issued.CA, want: "127.0.0.1"},
		{name: "another CA", options: "verify-ca", defaultRoot: otherRoot, want: "unknown authority"},
		{name: "no root", options: "verify-ca", defaultRoot: "missing", want: "add sslrootcert=FILE"},
		{name: "no root for verify-full", options: "verify-full", defaultRoot: "missing", want: "add sslrootcert=FILE"},
		{name: "the right keyword", options: "verify-ca&sslrootcert=" + issued.CA, defaultRoot: otherRoot, want: afterTLS},
		{name: "a wrong keyword", options: "verify-ca&sslrootcert=" + otherRoot, defaultRoot: issued.CA, want: "unknown authority"},
		{name: "no verification", options: "require", defaultRoot: "missing", want: afterTLS},
	} {
		config, err := newConfig(&tablecf.File{}, "postgresql://postfix:invented@"+address+"/mail?sslmode="+test.options)
		if err != nil {
			t.Fatal(err)
		}
		rootsErr := useDefaultRoots(config, func() (string, error) { return homeWith(t, test.defaultRoot), nil })
		_, err = pgconn.ConnectConfig(t.Context(), &config.Config)
		got := explainMissingRoots(err, rootsErr).Error()
		if !strings.Contains(got, test.want) || strings.Contains(got, afterTLS) != (test.want == afterTLS) {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
	}
}

// TestUnreadableRootFile ensures that the error names the keyword and the file, but not the password.
func TestUnreadableRootFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "missing.crt")
	_, err := newConfig(&tablecf.File{}, "postgresql://postfix:invented@127.0.0.1/mail?sslmode=verify-ca&sslrootcert="+path)
	if err == nil {
		t.Fatal("a missing file is accepted")
	}
	if text := err.Error(); !strings.Contains(text, "sslrootcert") || !strings.Contains(text, path) || strings.Contains(text, "invented") {
		t.Errorf("the error is %q", text)
	}
}
