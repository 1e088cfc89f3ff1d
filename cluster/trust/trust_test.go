package trust_test

import (
	"context"
	"crypto/x509"
	"os"
	"strings"
	"testing"
	"time"

	"postraft/cluster/trust"
	"postraft/dict/base/testkit"
)

const protocol = "p/1"

func identity(t *testing.T, id string, files trust.Files, secrets ...string) *trust.Identity {
	t.Helper()
	i, err := trust.New(trust.Config{ID: id, Protocols: []string{protocol}, Secrets: secrets, Files: files})
	if err != nil {
		t.Fatal(err)
	}
	return i
}

// handshake connects two nodes. It returns both ends, and what each end says about the other.
func handshake(t *testing.T, server, client *trust.Identity) (s, c *trust.Conn, errS, errC error) {
	t.Helper()
	near, far := connect(t)
	done := make(chan struct{})
	go func() {
		defer close(done)
		s, errS = server.Server(context.Background(), far)
	}()
	c, errC = client.Client(t.Context(), near, protocol)
	<-done
	return s, c, errS, errC
}

func mustMeet(t *testing.T, server, client *trust.Identity, serverID, clientID string) (s, c *trust.Conn) {
	t.Helper()
	s, c, errS, errC := handshake(t, server, client)
	if errS != nil || errC != nil {
		t.Fatalf("%s: %v; %s: %v", serverID, errS, clientID, errC)
	}
	if s.ID != clientID || c.ID != serverID || s.ConnectionState().NegotiatedProtocol != protocol {
		t.Fatalf("%+v %+v", s, c)
	}
	return s, c
}

// mustRefuse ensures that two nodes refuse each other, whichever connects, and that both say why.
func mustRefuse(t *testing.T, a, b *trust.Identity, why string) {
	t.Helper()
	for _, pair := range [][2]*trust.Identity{{a, b}, {b, a}} {
		_, _, errS, errC := handshake(t, pair[0], pair[1])
		if errS == nil || errC == nil || !strings.Contains(errS.Error(), why) || !strings.Contains(errC.Error(), why) {
			t.Errorf("server: %v; client: %v; want %q", errS, errC, why)
		}
	}
}

// TestIdentity_Secret ensures that nodes with the same secret learn each other's id, and that others are refused.
func TestIdentity_Secret(t *testing.T) {
	secret := trust.NewSecret()
	n1, n2 := identity(t, "n1/a", trust.Files{}, secret), identity(t, "n2/b", trust.Files{}, secret)
	stranger := identity(t, "n1/a", trust.Files{}, trust.NewSecret())
	mustMeet(t, n1, n2, "n1/a", "n2/b")
	if string(n1.GossipKeys()[0]) != string(n2.GossipKeys()[0]) || string(n1.GossipKeys()[0]) == string(stranger.GossipKeys()[0]) {
		t.Error("gossip keys")
	}
	mustRefuse(t, n1, stranger, "none of the secrets")
}

// TestIdentity_Rotation replaces the secret of two nodes step by step. At no step do they refuse each other. A connection from
// before stays open, but is no longer trusted once its secret was removed. A node that has only the old secret is refused then.
func TestIdentity_Rotation(t *testing.T) {
	ca := testkit.NewCA(t)
	for name, files := range map[string]func(string) trust.Files{
		"secret only":  func(string) trust.Files { return trust.Files{} },
		"certificates": func(name string) trust.Files { return ca.Issue(name, nil) },
	} {
		t.Run(name, func(t *testing.T) { rotate(t, files("n1"), files("n2")) })
	}
}

func rotate(t *testing.T, files1, files2 trust.Files) {
	old, next := trust.NewSecret(), trust.NewSecret()
	n1, n2 := identity(t, "n1/a", files1, old), identity(t, "n2/b", files2, old)
	former := identity(t, "n2/b", files2, old)
	s, c := mustMeet(t, n1, n2, "n1/a", "n2/b")
	for _, step := range []struct {
		node    *trust.Identity
		secrets trust.Secrets
	}{
		{n1, trust.Secrets{old, next}}, {n2, trust.Secrets{old, next}},
		{n1, trust.Secrets{next, old}}, {n2, trust.Secrets{next, old}},
		{n1, trust.Secrets{next}},
	} {
		if err := step.node.SetSecrets(step.secrets); err != nil {
			t.Fatal(err)
		}
		mustMeet(t, n1, n2, "n1/a", "n2/b")
		mustMeet(t, n2, n1, "n2/b", "n1/a")
		if trusted := len(step.secrets) > 1; n1.Trusts(s) != trusted {
			t.Errorf("trusts the old connection: %v after %v", !trusted, step.secrets)
		}
	}
	if _, err := c.Write([]byte{1}); err != nil {
		t.Error(err)
	}
	if _, err := s.Read(make([]byte, 1)); err != nil {
		t.Errorf("open connection: %v", err)
	}
	mustRefuse(t, n1, former, "none of the secrets")
	if err := n1.SetSecrets(nil); err == nil {
		t.Error("no secret at all")
	}
}

// TestIdentity_Certificates ensures that nodes with certificates of the operator need a common CA and a common secret, and that
// either all nodes have a certificate or none. If a CA is removed, connections that depend on it are no longer trusted.
func TestIdentity_Certificates(t *testing.T) {
	secret, ca, other := trust.NewSecret(), testkit.NewCA(t), testkit.NewCA(t)
	n1, n2 := identity(t, "n1/a", ca.Issue("n1", nil), secret), identity(t, "n2/b", ca.Issue("n2", nil), secret)
	s, _ := mustMeet(t, n1, n2, "n1/a", "n2/b")
	mustMeet(t, n2, n1, "n2/b", "n1/a")
	mustRefuse(t, n1, identity(t, "n3/c", ca.Issue("n3", nil), trust.NewSecret()), "none of the secrets")
	mustRefuse(t, n1, identity(t, "n3/c", trust.Files{}, secret), "--tls-cert")
	if _, _, err, _ := handshake(t, n1, identity(t, "n3/c", other.Issue("n3", nil), secret)); err == nil ||
		!strings.Contains(err.Error(), "unknown authority") {
		t.Errorf("another CA: %v", err)
	}

	if !n1.Trusts(s) {
		t.Error("a new connection is not trusted")
	}
	own, next := ca.Issue("n1", nil), other.Issue("n1", nil)
	for from, to := range map[string]string{next.Cert: own.Cert, next.Key: own.Key, next.CA: own.CA} {
		if err := os.Rename(from, to); err != nil {
			t.Fatal(err)
		}
	}
	if err := n1.Reload(); err != nil {
		t.Fatal(err)
	}
	if n1.Trusts(s) {
		t.Error("a connection of a CA that was removed is trusted")
	}
}

// TestIdentity_CertificateName ensures that a certificate can be used by the nodes that it names. See also TestHello_Client.
func TestIdentity_CertificateName(t *testing.T) {
	secret, ca := trust.NewSecret(), testkit.NewCA(t)
	names := func(names ...string) trust.Files {
		return ca.Issue(strings.ReplaceAll(names[0], "*", "wild"), func(c *x509.Certificate) { c.DNSNames = names })
	}
	n1 := identity(t, "n1/a", names("n1"), secret)
	both := names("n2.example.com", "N3.Example.Org")
	mustMeet(t, n1, identity(t, "n2/b", both, secret), "n1/a", "n2/b")
	mustMeet(t, n1, identity(t, "n3/c", both, secret), "n1/a", "n3/c")
	mustMeet(t, n1, identity(t, "n4.example.com/c", names("n4.example.com"), secret), "n1/a", "n4.example.com/c")
	for what, files := range map[string]trust.Files{
		"another name": both, "wildcard": names("*.example.com"), "part of a label": names("n44.example.com"),
		"another domain": names("n4.example.org"),
	} {
		_, err := trust.New(trust.Config{ID: "n4.example.com/d", Secrets: trust.Secrets{secret}, Files: files})
		if err == nil || !strings.Contains(err.Error(), "not for n4.example.com") {
			t.Errorf("%s: %v", what, err)
		}
	}
}

// TestFiles ensures that files that cannot work are refused when they are read, with the reason, and that a node with such files
// and any other node refuse each other.
func TestFiles(t *testing.T) {
	ca, secret := testkit.NewCA(t), trust.NewSecret()
	others := []*trust.Identity{identity(t, "n2/b", ca.Issue("n2", nil), secret), identity(t, "n3/c", trust.Files{}, secret)}
	good := ca.Issue("n1", nil)
	other := testkit.NewCA(t).Issue("n1", nil)
	open := ca.Issue("open", func(c *x509.Certificate) { c.DNSNames = []string{"n1"} })
	if err := os.Chmod(open.Key, 0o644); err != nil {
		t.Fatal(err)
	}
	for what, c := range map[string]struct {
		files trust.Files
		want  string
	}{
		"two of three":    {trust.Files{Cert: good.Cert, Key: good.Key}, "must be set together"},
		"wrong CA":        {trust.Files{Cert: good.Cert, Key: good.Key, CA: other.CA}, "unknown authority"},
		"wrong key":       {trust.Files{Cert: good.Cert, Key: other.Key, CA: good.CA}, "key"},
		"no such file":    {trust.Files{Cert: good.Cert + "x", Key: good.Key, CA: good.CA}, "no such file"},
		"CA is a key":     {trust.Files{Cert: good.Cert, Key: good.Key, CA: good.Key}, "no PEM certificate"},
		"others may read": {open, "chmod o="},
		"for clients only": {ca.Issue("n1c", func(c *x509.Certificate) {
			c.DNSNames, c.ExtKeyUsage = []string{"n1"}, []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
		}), "key usage"},
		"for servers only": {ca.Issue("n1s", func(c *x509.Certificate) {
			c.DNSNames, c.ExtKeyUsage = []string{"n1"}, []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
		}), "key usage"},
		"another name": {ca.Issue("n2", nil), "not for n1"},
	} {
		n1, err := trust.New(trust.Config{ID: "n1/a", Protocols: []string{protocol}, Secrets: trust.Secrets{secret}, Files: c.files})
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", what, err, c.want)
		}
		for _, other := range others {
			mustRefuse(t, n1, other, "certificate")
		}
	}
}

// TestIdentity_Expiry ensures that a node warns from 14 days before its certificate expires. With an expired one it starts, but
// other nodes refuse it. Reload accepts a renewed certificate, and no expired one.
func TestIdentity_Expiry(t *testing.T) {
	secret, ca := trust.NewSecret(), testkit.NewCA(t)
	lasts := func(d time.Duration) func(*x509.Certificate) {
		return func(c *x509.Certificate) { c.NotBefore, c.NotAfter = time.Now().Add(-48*time.Hour), time.Now().Add(d) }
	}
	n1 := identity(t, "n1/a", ca.Issue("n1", lasts(-time.Hour)), secret)
	n2 := identity(t, "n2/b", ca.Issue("n2", lasts(15*24*time.Hour)), secret)
	if w := n2.Warnings(); w != nil {
		t.Errorf("15 days before: %q", w)
	}
	if w := n1.Warnings(); len(w) != 1 || !strings.Contains(w[0], "expired on") || !strings.Contains(w[0], "n1.pem") {
		t.Errorf("expired: %q", w)
	}
	if _, _, err, _ := handshake(t, n2, n1); err == nil || !strings.Contains(err.Error(), "expired") {
		t.Errorf("a node with an expired certificate: %v", err)
	}
	ca.Issue("n1", lasts(13*24*time.Hour+time.Hour))
	if err := n1.Reload(); err != nil {
		t.Fatal(err)
	}
	if w := n1.Warnings(); len(w) != 1 || !strings.Contains(w[0], "in 13 days") {
		t.Errorf("13 days before: %q", w)
	}
	mustMeet(t, n1, n2, "n1/a", "n2/b")
	ca.Issue("n1", lasts(-time.Hour))
	if err := n1.Reload(); err == nil || !strings.Contains(err.Error(), "expired") {
		t.Errorf("reload of an expired one: %v", err)
	}
	mustMeet(t, n2, n1, "n2/b", "n1/a")
	files := ca.Issue("n1", func(c *x509.Certificate) {
		c.NotBefore, c.NotAfter = time.Now().Add(time.Hour), time.Now().Add(2*time.Hour)
	})
	if early := identity(t, "n1/a", files, secret); len(early.Warnings()) != 1 || !strings.Contains(early.Warnings()[0], "clock") {
		t.Errorf("not yet valid: %q", early.Warnings())
	}
}
