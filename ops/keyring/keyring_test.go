package keyring

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/clustertest"
	"postraft/cluster/trust"
)

// newCluster starts n nodes. Each has a Ring with a secret file of this name, which begins with a comment.
func newCluster(t *testing.T, n int, name string, edit func(*cluster.Config)) (c *clustertest.Cluster, files []string) {
	c = clustertest.New(t, n, func(cfg *cluster.Config) {
		if edit != nil {
			edit(cfg)
		}
		ring := &Ring{File: filepath.Join(t.TempDir(), name), Logger: cfg.Logger}
		if err := os.WriteFile(ring.File, []byte("# in use\n"+cfg.Secrets[0]+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		cfg.Answerers, files = map[cluster.Topic]cluster.Answerer{cluster.TopicKeyring: ring.Answer}, append(files, ring.File)
	})
	return c, files
}

// addSecret brings one more secret to the files of the nodes.
func addSecret(t *testing.T, secret string, files []string) {
	t.Helper()
	for _, file := range files {
		before, err := os.ReadFile(file)
		if err == nil {
			err = os.WriteFile(file, append(before, []byte(secret+"\n")...), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// TestOrder replaces the secret of a cluster. The files must follow.
func TestOrder(t *testing.T) {
	t.Parallel()
	c, files := newCluster(t, 3, "secret", nil)
	ctx, n1, next := t.Context(), c.Nodes[0], trust.NewSecret()
	oldKey, newKey := trust.Fingerprint(c.Secret), trust.Fingerprint(next)
	agree := func(what string, keys ...string) {
		t.Helper()
		members := Order(ctx, n1.Node, List, "")
		if len(members) != 3 {
			t.Fatalf("%s: %+v", what, members)
		}
		for _, m := range members {
			if m.Uses != keys[0] || !slices.Equal(m.Accepts, keys) || !slices.Equal(m.InFile, keys) || m.Warning+m.Refused+m.Silent != "" {
				t.Errorf("%s: %+v", what, m)
			}
		}
	}
	agree("at first", oldKey)

	addSecret(t, next, files)
	for _, m := range Order(ctx, n1.Node, List, "") {
		if !slices.Equal(m.InFile, []string{oldKey, newKey}) || !slices.Equal(m.Lines, []int{2, 3}) || m.OldFile {
			t.Errorf("a new key in the file: %+v", m)
		}
	}
	Order(ctx, n1.Node, Reload, "")
	agree("added", oldKey, newKey)
	for _, m := range Order(ctx, n1.Node, Remove, oldKey) {
		if m.Refused == "" {
			t.Errorf("remove the one in use: %+v", m)
		}
	}
	Order(ctx, n1.Node, Use, newKey)
	agree("used", newKey, oldKey)

	Order(ctx, n1.Node, Remove, oldKey)
	agree("removed", newKey)
}

// TestOrder_FileReadOnly ensures that an agent which may not write its secret file switches nevertheless and
// says that the file is old.
func TestOrder_FileReadOnly(t *testing.T) {
	t.Parallel()
	// There is no room in a directory for the longer name of the temporary file, not even for root.
	c, files := newCluster(t, 1, strings.Repeat("s", 250), nil)
	n := c.Nodes[0]
	next := trust.NewSecret()
	addSecret(t, next, files)
	Order(t.Context(), n.Node, Reload, "")
	members := Order(t.Context(), n.Node, Use, trust.Fingerprint(next))
	if len(members) != 1 || members[0].Uses != trust.Fingerprint(next) || !members[0].OldFile ||
		!slices.Equal(members[0].Lines, []int{2, 3}) {
		t.Errorf("%+v", members)
	}
	if m := Order(t.Context(), n.Node, Use, "0123456789abcdef")[0]; m.Refused == "" {
		t.Errorf("unknown key: %+v", m)
	}
}

// A diary keeps the whole log, debug and all.
type diary struct {
	mu   sync.Mutex
	text strings.Builder
}

func (d *diary) Write(b []byte) (int, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.text.Write(b)
}

// TestOrder_LogTellsNothing ensures that no secret is in the log at any level, and no key or value of a table above
// debug; and that the data directory is closed to others, whoever made it.
func TestOrder_LogTellsNothing(t *testing.T) {
	t.Parallel()
	d := &diary{}
	c, files := newCluster(t, 3, "secret", func(cfg *cluster.Config) {
		cfg.Logger = slog.New(slog.NewTextHandler(d, &slog.HandlerOptions{Level: slog.LevelDebug}))
		if err := os.Mkdir(cfg.DataDir, 0o755); err != nil {
			t.Fatal(err)
		}
	})
	next := trust.NewSecret()
	n := c.Followers()[0]
	n.Create("t")
	n.Put("t", "alice@example.com", "bob@example.org")
	n.TryPut("none", "alice@example.com", "bob@example.org", time.Second)
	addSecret(t, next, files)
	Order(t.Context(), n.Node, Reload, "")
	Order(t.Context(), n.Node, Use, trust.Fingerprint(next))
	Order(t.Context(), n.Node, Remove, trust.Fingerprint(c.Secret))
	os.WriteFile(files[0], []byte(next+" # not so\n"), 0o600)
	if Order(t.Context(), n.Node, Reload, "")[0].Refused == "" {
		t.Error("a bad file was taken over")
	}
	c.Leader().Close()
	c.Leader()
	for _, n := range c.Nodes {
		if info, err := os.Stat(n.Config.DataDir); err != nil || info.Mode().Perm() != 0o750 {
			t.Errorf("data directory: %v %v", info.Mode(), err)
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for line := range strings.Lines(d.text.String()) {
		if strings.Contains(line, c.Secret) || strings.Contains(line, next) {
			t.Error("a secret is in the log")
		}
		if !strings.Contains(line, "level=DEBUG") && (strings.Contains(line, "alice") || strings.Contains(line, "bob")) {
			t.Errorf("an entry is in the log: %s", line)
		}
	}
	if !strings.Contains(d.text.String(), trust.Fingerprint(next)) {
		t.Error("the change is not in the log")
	}
}
