package plan

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"postraft/ops/adopt/internal/adopttest"
)

// TestPlan_PrivateTables ensures that a table stays local if other users cannot reach it or if it holds passwords, and that the
// operator can still choose it by name.
func TestPlan_PrivateTables(t *testing.T) {
	t.Parallel()
	g := adopttest.NewPostfix(t)
	path := func(name string) string { return filepath.Join(g.Dir, name) }
	err := errors.Join(
		os.MkdirAll(path("closed/deep"), 0o755),
		os.Mkdir(path("unlisted"), 0o711),
		os.Chmod(path("closed"), 0o750),
		os.Symlink(path("closed/deep/table"), path("link-in")),
		os.Symlink(path("public"), path("closed/link-out")),
	)
	for _, name := range []string{"public", "text", "database", "closed/deep/table", "unlisted/table"} {
		g.Write(name, "relay.example user:secret\n")
	}
	g.Postmap("hash:" + path("text"))
	g.Postmap("hash:" + path("database"))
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
		table := strings.Replace(c.table, ":", ":"+g.Dir+"/", 1)
		lines := []string{"config_directory = " + g.Dir, c.setting + " = " + table}
		if c.setting == "logins" {
			lines = append(lines, "smtp_sasl_password_maps = $logins")
		}
		for _, only := range [][]string{nil, {table}} {
			p := mustPlan(t, Options{Only: only}, lines...)
			if err := p.Load(t.Context(), g.Run); err != nil {
				t.Fatal(err)
			}
			got := p.Tables[0]
			wantShared := c.want == "" || only != nil
			hasReason := wantShared || strings.Contains(got.StaysBecause, c.want)
			if (got.RaftTable != "") != wantShared || got.Source.Private != (c.want != "") || !hasReason {
				t.Errorf("%s = %s, only %v: raft table %q, stays because %q", c.setting, c.table, only, got.RaftTable, got.StaysBecause)
			}
		}
	}
}

// TestPlan_TextMismatch ensures that the operator is advised of each key in which a text differs from the database that is imported.
func TestPlan_TextMismatch(t *testing.T) {
	t.Parallel()
	postfix := adopttest.NewPostfix(t)
	table := "hash:" + postfix.Write("virtual", "same 1\nchanged 1\ndeleted 1\n")
	postfix.Postmap(table)
	postfix.Write("virtual", "same 1\nchanged 2\nadded 1\n")
	p := mustPlan(t, Options{}, "config_directory = "+postfix.Dir, "virtual_alias_maps = "+table)

	adopttest.Must(t, p.Load(t.Context(), postfix.Run))

	adopttest.WantLines(t, "the advice", p.Tables[0].Advice,
		`(only in the text: "added"; only in the database: "deleted"; with different values: "changed")`)
}
