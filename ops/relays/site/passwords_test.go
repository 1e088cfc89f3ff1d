package site_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"postraft/ops/opstest"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/postfix/catalog"
	"postraft/ops/relays/mta"
	"postraft/ops/relays/site"
	"postraft/ops/route/conf"
)

// TestUses_Passwords ensures that a raft table counts as one of passwords however Postfix gets at its entries, and only then.
func TestUses_Passwords(t *testing.T) {
	t.Parallel()
	files := t.TempDir()
	if err := os.Symlink(files, filepath.Join(files, "link")); err != nil {
		t.Fatal(err)
	}
	const parameter = "smtp_sasl_password_maps = "
	tests := map[string]struct {
		mainCF   string
		masterCF string
		want     bool
	}{
		"unionmap":           {mainCF: parameter + "unionmap:{static:u:p, proxy:raft:logins}", want: true},
		"nested":             {mainCF: parameter + "proxy:pipemap:{inline:{a=b}, unionmap:{raft:logins}}", want: true},
		"watched file":       {mainCF: parameter + "hash:FILES/watched", want: true},
		"through a link":     {mainCF: parameter + "proxy:texthash:FILES/link//watched", want: true},
		"file in a unionmap": {mainCF: "lmtp_sasl_password_maps = unionmap:{hash:FILES/watched}", want: true},
		"behind debug":       {mainCF: parameter + "debug:hash:FILES/watched", want: true},
		"debug and proxy":    {mainCF: parameter + "debug:proxy:hash:FILES/watched", want: true},
		"proxy and debug":    {mainCF: parameter + "proxy:debug:hash:FILES/watched", want: true},
		"debug and raft":     {mainCF: parameter + "proxy:debug:raft:logins", want: true},
		"variable":           {mainCF: "mine = hash:FILES/watched\n" + parameter + "$mine", want: true},
		"master.cf":          {masterCF: "out unix - - n - - smtp -o smtp_sasl_password_maps=hash:FILES/watched", want: true},
		"mirror of keys":     {mainCF: "tls_server_sni_maps = hash:FILES/mirror", want: true},
		"another file":       {mainCF: parameter + "hash:FILES/other"},
		"another purpose":    {mainCF: "transport_maps = hash:FILES/watched"},
	}
	node := opstest.NewNode(t, nil).Node
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			expand := strings.NewReplacer("FILES", files).Replace
			host := &mta.Host{}
			dir := hosttest.PostfixConfig(t, expand(test.mainCF)+"\n", hosttest.SiteMasterCF+expand(test.masterCF)+"\n")
			host.Configure(mta.Settings{ConfigDir: dir})
			relays := site.New(site.Config{
				Node:    node,
				Postfix: host,
				Mirrors: func() map[string]string { return map[string]string{expand("hash:FILES/mirror"): "logins"} },
				ImportedFiles: func() []site.ImportedFile {
					return []site.ImportedFile{{RaftTable: "logins", Path: expand("FILES/watched")}}
				},
			})
			users := catalog.Users(relays.View(t.Context()).Uses("logins"))
			if got := conf.HoldsPasswords("logins", users); got != test.want {
				t.Errorf("the table holds passwords: %v, want %v; its users are %q", got, test.want, users)
			}
		})
	}
}

// TestUses_PasswordsOfUnmigratedInstance ensures that a file counts as soon as it is watched, even if its Postfix does not use postraft.
func TestUses_PasswordsOfUnmigratedInstance(t *testing.T) {
	t.Parallel()
	stock := strings.Replace(hosttest.SiteMasterCF, "postraft_proxymap", "proxymap", 1)
	unmigrated := hosttest.PostfixConfig(t, "smtp_sasl_password_maps = hash:/srv/logins\n", stock)
	host := &mta.Host{}
	host.Configure(mta.Settings{ConfigDir: hosttest.PostfixConfig(t, "multi_instance_directories = "+unmigrated+"\n", hosttest.SiteMasterCF)})
	var imported []site.ImportedFile
	relays := site.New(site.Config{
		Node:          opstest.NewNode(t, nil).Node,
		Postfix:       host,
		ImportedFiles: func() []site.ImportedFile { return imported },
	})
	if uses := relays.View(t.Context()).Uses("logins"); len(uses) > 0 {
		t.Errorf("before the file is watched, the table has the uses %v", uses)
	}

	imported = []site.ImportedFile{{RaftTable: "logins", Path: "/srv/logins"}}
	if users := catalog.Users(relays.View(t.Context()).Uses("logins")); !slices.Equal(users, []string{"smtp_sasl_password_maps"}) {
		t.Errorf("the users are %q", users)
	}
}
