package cluster_test

import (
	"context"
	"crypto/x509"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/clustertest"
	"postraft/cluster/trust"
	"postraft/dict/base/testkit"
)

// install puts an operator's files, and the CAs that a node shall accept, where the node looks for them.
func install(t *testing.T, to, from trust.Files, cas ...string) {
	t.Helper()
	for path, parts := range map[string][]string{to.Cert: {from.Cert}, to.Key: {from.Key}, to.CA: cas} {
		var all []byte
		for _, part := range parts {
			b, err := os.ReadFile(part)
			if err != nil {
				t.Fatal(err)
			}
			all = append(all, b...)
		}
		if err := os.WriteFile(path, all, 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// TestNode_OperatorCertificates ensures that a cluster works with the operator's certificates, that it takes
// neither the secret nor a certificate alone, and that the CA can be replaced under load.
func TestNode_OperatorCertificates(t *testing.T) {
	t.Parallel()
	oldCA, newCA := testkit.NewCA(t), testkit.NewCA(t)
	oldRoot := oldCA.Issue("x", nil).CA
	c := clustertest.New(t, 3, func(cfg *cluster.Config) {
		cfg.HeartbeatTimeout = 5 * time.Second // On a busy machine, the load can delay a heartbeat by two seconds.
		dir := t.TempDir()
		cfg.Certificates = trust.Files{Cert: filepath.Join(dir, "cert"), Key: filepath.Join(dir, "key"), CA: filepath.Join(dir, "ca")}
		issued := oldCA.Issue(cfg.Name, func(c *x509.Certificate) { c.NotAfter = time.Now().Add(10 * 24 * time.Hour) })
		install(t, cfg.Certificates, issued, issued.CA)
	})
	for _, n := range c.Nodes {
		if w := strings.Join(n.Status().Warnings, "\n"); !strings.Contains(w, "expires on") {
			t.Errorf("%s does not warn: %q", n.Config.Name, w)
		}
	}
	l := startLoad(t, c)
	l.more(c)
	term := c.Leader().Status().Term

	newRoot := newCA.Issue("x", nil).CA
	step := func(issue func(name string) trust.Files, cas ...string) {
		t.Helper()
		for _, n := range c.Nodes {
			install(t, n.Config.Certificates, issue(n.Config.Name), cas...)
		}
		for _, n := range c.Nodes {
			if err := n.ReloadCertificates(); err != nil {
				t.Fatal(err)
			}
		}
		l.more(c)
	}
	byOld := func(name string) trust.Files { return oldCA.Issue(name, nil) }
	byNew := func(name string) trust.Files { return newCA.Issue(name, nil) }
	step(byOld, oldRoot, newRoot) // accept both
	step(byNew, oldRoot, newRoot) // show the new one
	step(byNew, newRoot)          // forget the old one
	l.end(t)
	if s := c.Leader().Status(); s.Term != term {
		t.Errorf("term %d, at first %d", s.Term, term)
	}
	if w := troubles(c.Nodes[0]); len(w) > 0 {
		t.Errorf("after the renewal: %q", w)
	}

	for what, edit := range map[string]func(*cluster.Config){
		"the secret alone":               func(*cluster.Config) {},
		"a certificate of the former CA": func(cfg *cluster.Config) { cfg.Certificates = oldCA.Issue(cfg.Name, nil) },
		"a certificate alone": func(cfg *cluster.Config) {
			cfg.Certificates = newCA.Issue(cfg.Name, nil)
			cfg.Secrets = trust.Secrets{trust.NewSecret()}
		},
	} {
		stranger := c.Add(edit)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		stranger.Join(ctx, []string{c.Nodes[0].Config.Gossip})
		cancel()
		for _, m := range mustMembers(t, c.Nodes[0]) {
			if m.Name == stranger.Config.Name && (m.AppliedIndex > 0 || m.Role == cluster.RoleVoter) {
				t.Errorf("%s: %+v", what, m)
			}
		}
		if stranger.Status().Ready {
			t.Errorf("%s: it is ready", what)
		}
		stranger.Kill()
	}
	fourth := c.Add(func(cfg *cluster.Config) { cfg.Certificates = newCA.Issue(cfg.Name, nil) })
	fourth.WaitReady()
	fourth.Put("t", "k", "v")
}

func mustMembers(t *testing.T, n *clustertest.Node) []cluster.Member {
	t.Helper()
	m, err := n.Members(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// TestNode_RemovedCAEndsConnections ensures that a node whose CA the others no longer accept loses its open connections, and with them
// its access to the tables.
func TestNode_RemovedCAEndsConnections(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		keptCA, removedCA := testkit.NewCA(t), testkit.NewCA(t)
		keptRoot, removedRoot := keptCA.Issue("x", nil).CA, removedCA.Issue("x", nil).CA
		certifiedBy := func(ca *testkit.CA) func(*cluster.Config) {
			return func(cfg *cluster.Config) {
				dir := t.TempDir()
				cfg.Certificates = trust.Files{Cert: filepath.Join(dir, "cert"), Key: filepath.Join(dir, "key"), CA: filepath.Join(dir, "ca")}
				install(t, cfg.Certificates, ca.Issue(cfg.Name, nil), keptRoot, removedRoot)
			}
		}
		c := clustertest.New(t, 3, certifiedBy(keptCA))
		members := slices.Clone(c.Nodes)
		outcast := c.Add(certifiedBy(removedCA))
		outcast.WaitReady()
		c.Leader().Create("t")
		outcast.Put("t", "before", "v")

		for _, n := range members {
			install(t, n.Config.Certificates, keptCA.Issue(n.Config.Name, nil), keptRoot)
			if err := n.ReloadCertificates(); err != nil {
				t.Fatal(err)
			}
		}
		applied := outcast.Status().AppliedIndex
		members[0].Put("t", "after", "v")
		if err := outcast.TryPut("t", "from the outcast", "v", 10*time.Second); err == nil {
			t.Error("a node with a certificate of the removed CA can write")
		}
		if now := outcast.Status().AppliedIndex; now != applied {
			t.Errorf("that node has received the log entries %d to %d", applied+1, now)
		}
	})
}
