package adopt

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestPlan_PrivateTables ensures that a table stays local if other users cannot reach it or if it holds passwords, and that the
// operator can still choose it by name.
func TestPlan_PrivateTables(t *testing.T) {
	t.Parallel()
	g := newGenuine(t)
	path := func(name string) string { return filepath.Join(g.dir, name) }
	err := errors.Join(
		os.MkdirAll(path("closed/deep"), 0o755),
		os.Mkdir(path("unlisted"), 0o711),
		os.Chmod(path("closed"), 0o750),
		os.Symlink(path("closed/deep/table"), path("link-in")),
		os.Symlink(path("public"), path("closed/link-out")),
	)
	for _, name := range []string{"public", "text", "database", "closed/deep/table", "unlisted/table"} {
		g.write(name, "relay.example user:secret\n")
	}
	g.postmap("postmap", "hash:"+path("text"))
	g.postmap("postmap", "hash:"+path("database"))
	if err := errors.Join(err, os.Chmod(path("text"), 0o600), os.Chmod(path("database.db"), 0o640)); err != nil {
		t.Fatal(err)
	}

	const closed, passwords = "other users cannot access", "passwords"
	for _, c := range []struct{ setting, table, want string }{
		{"virtual_alias_maps", "texthash:public", ""},
		{"virtual_alias_maps", "texthash:unlisted/table", ""},
		{"virtual_alias_maps", "hash:text", "other users cannot read " + path("text")},
		{"virtual_alias_maps", "hash:database", "other users cannot read " + path("database.db")},
		{"virtual_alias_maps", "texthash:closed/deep/table", closed},
		{"virtual_alias_maps", "texthash:link-in", closed},
		{"virtual_alias_maps", "texthash:closed/link-out", closed},
		{"smtp_sasl_password_maps", "texthash:public", passwords},
		{"relay/unix/lmtp_sasl_password_maps", "texthash:public", passwords},
		{"logins", "texthash:public", passwords},
	} {
		table := strings.Replace(c.table, ":", ":"+g.dir+"/", 1)
		lines := []string{"config_directory = " + g.dir, c.setting + " = " + table}
		if c.setting == "logins" {
			lines = append(lines, "smtp_sasl_password_maps = $logins")
		}
		for _, only := range [][]string{nil, {table}} {
			p := plan(t, Options{Only: only}, lines...)
			if err := p.Load(t.Context(), g.postfix); err != nil {
				t.Fatal(err)
			}
			got := p.Tables[0]
			wantShared := c.want == "" || only != nil
			hasReason := wantShared || strings.Contains(got.StaysBecause, c.want)
			if (got.Raft != "") != wantShared || got.Private != (c.want != "") || !hasReason {
				t.Errorf("%s = %s, only %v: raft table %q, stays because %q", c.setting, c.table, only, got.Raft, got.StaysBecause)
			}
		}
	}
}
