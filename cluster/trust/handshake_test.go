package trust_test

import (
	"context"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"postraft/cluster/trust"
	"postraft/dict/base/testkit"
)

// An attacker speaks TLS with a node. It sends the hello that it wants.
type attacker struct {
	t      *testing.T
	config *tls.Config
}

func newAttacker(t *testing.T, files trust.Files) *attacker {
	t.Helper()
	pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	if err != nil {
		t.Fatal(err)
	}
	return &attacker{t, &tls.Config{Certificates: []tls.Certificate{pair}, InsecureSkipVerify: true,
		ClientAuth: tls.RequestClientCert, NextProtos: []string{protocol}}}
}

// client connects to a node. It returns the node's error, and the answer to the hello.
func (a *attacker) client(node *trust.Identity, hello func(*tls.Conn) []byte) (answer []byte, err error) {
	a.t.Helper()
	near, far := connect(a.t)
	done := make(chan error)
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), 500*time.Millisecond)
		defer cancel()
		c, err := node.Server(ctx, far)
		if err == nil {
			c.Close()
		}
		done <- err
	}()
	c := tls.Client(near, a.config)
	if err := c.Handshake(); err != nil {
		a.t.Fatal(err)
	}
	c.Write(hello(c))
	answer, _ = io.ReadAll(c)
	return answer, <-done
}

// server lets a node connect, and returns the node's error.
func (a *attacker) server(node *trust.Identity, hello func(*tls.Conn) []byte) error {
	a.t.Helper()
	near, far := connect(a.t)
	done := make(chan struct{})
	go func() {
		defer close(done)
		c := tls.Server(near, a.config)
		if c.Handshake() == nil {
			c.Write(hello(c))
			io.Copy(io.Discard, c)
		}
	}()
	ctx, cancel := context.WithTimeout(context.Background(), 500*time.Millisecond)
	defer cancel()
	c, err := node.Client(ctx, far, protocol)
	if err == nil {
		c.Close()
	}
	<-done
	return err
}

// connect returns both ends of a TCP connection.
func connect(t *testing.T) (near, far net.Conn) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	if near, err = net.Dial("tcp", ln.Addr().String()); err != nil {
		t.Fatal(err)
	}
	if far, err = ln.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { near.Close(); far.Close() })
	return near, far
}

// helloOf returns the hello of a node with this secret. It is written here again, so that a change of the protocol is noticed.
func helloOf(c *tls.Conn, secret, role, id string, ca bool) []byte {
	state := c.ConnectionState()
	binding, err := state.ExportKeyingMaterial("EXPORTER-postraft-hello-2", nil, 32)
	if err != nil {
		panic(err)
	}
	key, err := hkdf.Key(sha256.New, []byte(secret), nil, "postraft hello 1", 32)
	if err != nil {
		panic(err)
	}
	mac := hmac.New(sha256.New, key)
	fmt.Fprintf(mac, "%s %s %s", binding, role, id)
	b, _ := json.Marshal(map[string]any{"id": id, "proof": mac.Sum(nil), "ca": ca})
	return append(b, '\n')
}

// TestHello_EveryLength ensures that a handshake consumes both hellos and nothing else, whatever the length of the nodes' names. A byte
// that it left unread would become the start of the first message.
func TestHello_EveryLength(t *testing.T) {
	const maxNameLength = 64
	secret, ca := trust.NewSecret(), testkit.NewCA(t)
	for length := 1; length <= maxNameLength; length++ {
		name := strings.Repeat("n", length)
		serverID, clientID := name+"/0123456789abcdef", name+"/fedcba9876543210"
		certificate := ca.Issue("node", func(c *x509.Certificate) { c.DNSNames = []string{name} })
		for _, files := range []trust.Files{{}, certificate} {
			server, client := mustMeet(t, identity(t, serverID, files, secret), identity(t, clientID, files, secret), serverID, clientID)
			for _, got := range []string{transmit(t, client, server, "message"), transmit(t, server, client, "message")} {
				if got != "message" {
					t.Errorf("with names of %d characters, the first message arrives as %q", length, got)
				}
			}
		}
	}
}

// transmit writes a message to one end of a connection, and returns as many bytes from the other end.
func transmit(t *testing.T, from, to net.Conn, message string) string {
	t.Helper()
	if _, err := io.WriteString(from, message); err != nil {
		t.Fatal(err)
	}
	received := make([]byte, len(message))
	if _, err := io.ReadFull(to, received); err != nil {
		t.Fatal(err)
	}
	return string(received)
}

// TestHello_Client ensures that a node accepts a client only if it proves on this connection that it has the secret, and if it
// has a certificate for its name where the nodes have certificates. A client that is refused learns why, and gets no proof that
// it could use to guess the secret.
func TestHello_Client(t *testing.T) {
	secret, ca := trust.NewSecret(), testkit.NewCA(t)
	node := identity(t, "n1/a", ca.Issue("n1", nil), secret)
	a := newAttacker(t, ca.Issue("n2", nil))
	as := func(secret, role, id string) func(*tls.Conn) []byte {
		return func(c *tls.Conn) []byte { return helloOf(c, secret, role, id, true) }
	}
	if _, err := a.client(node, as(secret, "client", "n2/b")); err != nil {
		t.Fatalf("a correct hello: %v", err)
	}
	for what, c := range map[string]struct {
		hello func(*tls.Conn) []byte
		why   string
	}{
		"for another node":    {as(secret, "client", "n3/b"), "not for n3"},
		"with another secret": {as(trust.NewSecret(), "client", "n2/b"), "none of the secrets"},
		"of a server":         {as(secret, "server", "n2/b"), "none of the secrets"},
		"with a malformed id": {as(secret, "client", "n2"), "malformed"},
		"with another id than the proof": {func(c *tls.Conn) []byte {
			return []byte(strings.Replace(string(helloOf(c, secret, "client", "n2/b", true)), "n2/b", "n2/c", 1))
		}, "none of the secrets"},
		"of a node that connects to the attacker": {func(*tls.Conn) []byte {
			var heard []byte
			a.server(identity(t, "n2/b", ca.Issue("n2", nil), secret), func(c *tls.Conn) []byte {
				heard = make([]byte, 1024)
				n, _ := c.Read(heard)
				heard = heard[:n]
				c.NetConn().Close()
				return nil
			})
			return heard
		}, "none of the secrets"},
		"without a proof":          {func(*tls.Conn) []byte { return []byte(`{"id":"n2/b","ca":true}` + "\n") }, "none of the secrets"},
		"without certificates":     {func(c *tls.Conn) []byte { return helloOf(c, secret, "client", "n2/b", false) }, "--tls-cert"},
		"that is not JSON":         {func(*tls.Conn) []byte { return []byte("GET / HTTP/1.1\r\n\r\n") }, "invalid character"},
		"that is too long":         {func(*tls.Conn) []byte { return []byte(`{"id":"` + strings.Repeat("x", 5000)) }, "longer than"},
		"that does not come":       {func(*tls.Conn) []byte { return nil }, "deadline exceeded"},
		"that does not come whole": {func(*tls.Conn) []byte { return []byte(`{"id"`) }, "deadline exceeded"},
	} {
		answer, err := a.client(node, c.hello)
		if err == nil || !strings.Contains(err.Error(), c.why) {
			t.Errorf("a hello %s: %v, want %q", what, err, c.why)
		}
		refused := strings.Contains(string(answer), "refused") || c.why == "deadline exceeded"
		if !refused || strings.Contains(string(answer), "n1/a") {
			t.Errorf("a hello %s: answer %s", what, answer)
		}
	}
}

// TestHello_Server ensures that a node believes no server that cannot prove that it has the secret.
func TestHello_Server(t *testing.T) {
	secret := trust.NewSecret()
	node := identity(t, "n1/a", trust.Files{}, secret)
	a := newAttacker(t, testkit.NewCA(t).Issue("n2", nil))
	if err := a.server(node, func(c *tls.Conn) []byte { return helloOf(c, secret, "server", "n2/b", false) }); err != nil {
		t.Fatalf("a correct hello: %v", err)
	}
	for what, c := range map[string]struct {
		hello func(*tls.Conn) []byte
		why   string
	}{
		"with another secret": {func(c *tls.Conn) []byte { return helloOf(c, trust.NewSecret(), "server", "n2/b", false) },
			"none of the secrets"},
		"that the node has sent": {func(c *tls.Conn) []byte {
			b := make([]byte, 1024)
			n, _ := c.Read(b)
			return b[:n]
		}, "none of the secrets"},
		"that does not come": {func(*tls.Conn) []byte { return nil }, "deadline exceeded"},
	} {
		if err := a.server(node, c.hello); err == nil || !strings.Contains(err.Error(), c.why) {
			t.Errorf("a hello %s: %v, want %q", what, err, c.why)
		}
	}
}

// TestHello_Certificate ensures that a certificate which a node itself would not use is not accepted from others either.
func TestHello_Certificate(t *testing.T) {
	secret, ca := trust.NewSecret(), testkit.NewCA(t)
	node := identity(t, "n1/a", ca.Issue("n1", nil), secret)
	for what, files := range map[string]trust.Files{
		"of another CA": testkit.NewCA(t).Issue("n2", nil),
		"for clients only": ca.Issue("client", func(c *x509.Certificate) {
			c.DNSNames, c.ExtKeyUsage = []string{"n2"}, []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
		}),
		"that has expired": ca.Issue("expired", func(c *x509.Certificate) {
			c.DNSNames, c.NotBefore, c.NotAfter = []string{"n2"}, time.Now().Add(-2*time.Hour), time.Now().Add(-time.Hour)
		}),
	} {
		a := newAttacker(t, files)
		_, err := a.client(node, func(c *tls.Conn) []byte { return helloOf(c, secret, "client", "n2/b", true) })
		if err == nil || !strings.Contains(err.Error(), "x509") {
			t.Errorf("a client with a certificate %s: %v", what, err)
		}
		err = a.server(node, func(c *tls.Conn) []byte { return helloOf(c, secret, "server", "n2/b", true) })
		if err == nil || !strings.Contains(err.Error(), "x509") {
			t.Errorf("a server with a certificate %s: %v", what, err)
		}
	}
}
