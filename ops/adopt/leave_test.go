package adopt

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"postraft/ops/api"
)

// adoptedSite makes settings whose postraft.adopted has these lines.
func adoptedSite(t *testing.T, adopted string, lines ...string) *Settings {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "postraft.adopted"), []byte(adopted), 0o600); err != nil {
		t.Fatal(err)
	}
	s := site(t, lines...)
	s.params["config_directory"].expanded = dir
	return s
}

// TestLeave_Steps ensures that main.cf and master.cf become what they were before the steps of an adoption, also where main.cf
// has changed since.
func TestLeave_Steps(t *testing.T) {
	s := adoptedSite(t, `virtual_alias_maps hash:$config_directory/old=v
virtual_alias_maps proxy:hash:/v=v
address_verify_map btree:/cache=cache
submission/inet/relocated_maps cidr:/c=c
relocated_maps proxy:mysql:/m=m
`,
		"virtual_alias_maps = ldap:/new, proxy:raft:v",
		"transport_maps = pipemap:{proxy:raft:v,inline:{a=b}}",
		"address_verify_map = proxy:raft:cache",
		"relocated_maps = proxy:raft:m",
		"relay_domains = proxy:hash:/aliased",
		"submission/inet/relocated_maps = proxy:raft:c",
		"proxy_read_maps = $virtual_alias_maps proxy:raft:c",
		"proxy_write_maps = proxy:raft:cache proxy:btree:/more")
	s.params["proxy_read_maps"].standard = "$virtual_alias_maps"
	s.services = []service{
		{"proxymap/unix", strings.Fields("proxymap unix - - n - 1 postraft-proxymap --run-dir /run/x -n proxymap " +
			"--passthrough proxymap-local")},
		{"proxywrite/unix", strings.Fields("proxywrite unix - - n - 1 /usr/lib/postraft-proxymap")},
		{"proxymap-local/unix", strings.Fields("proxymap-local unix - - y - 7 proxymap -v -n proxymap")},
	}
	p, err := NewLeave(s, nil, []api.Alias{{Name: "hash:/aliased", Table: "a"}, {Name: "hash:/unused", Table: "u"}})
	if err != nil {
		t.Fatal(err)
	}
	var tables []string
	for _, table := range p.Tables {
		tables = append(tables, table.Raft+"="+table.Name.String())
	}
	if got := strings.Join(sorted(tables), " "); got != "a=hash:/aliased c=cidr:/c cache=btree:/cache m=mysql:/m v=hash:/v" {
		t.Errorf("tables: %s", got)
	}
	steps := p.LeaveSteps(StepsConfig{})
	change := "printf '%s\\n' left >>" + s.file("postraft.adopted") + `
postconf -X proxy_read_maps
postconf -Me 'proxymap/unix=proxymap unix - - y - 7 proxymap -v'
postconf -Me 'proxywrite/unix=proxywrite unix - - n - 1 proxymap'
postconf -MX proxymap-local/unix
postconf -Pe submission/inet/relocated_maps=cidr:/c
postconf -e 'address_verify_map = btree:/cache'
postconf -e 'proxy_write_maps = proxy:btree:/more'
postconf -e 'relocated_maps = proxy:mysql:/m'
postconf -e 'transport_maps = pipemap:{proxy:hash:/v,inline:{a=b}}'
postconf -e 'virtual_alias_maps = ldap:/new, proxy:hash:/v'`
	if got := strings.Join(sorted(steps.Change), "\n"); got != strings.Join(sorted(strings.Split(change, "\n")), "\n") {
		t.Errorf("change:\n%s\nwant\n%s", got, change)
	}
	rank := func(line string) int {
		switch {
		case strings.HasPrefix(line, "postconf -M"):
			return 2
		case strings.Contains(line, "proxy_"):
			return 1
		}
		return 0
	}
	if !slices.IsSortedFunc(steps.Change, func(a, b string) int { return rank(a) - rank(b) }) {
		t.Errorf("the front end or an approval goes before the last table: %q", steps.Change)
	}
}

// TestLeave_Unknown ensures that a raft table of which nobody knows what it was is an error that says what to do, and that the
// operator's choice counts.
func TestLeave_Unknown(t *testing.T) {
	for _, test := range []struct {
		line, want string
		names      map[string]string
	}{
		{"virtual_alias_maps = proxy:raft:v", "--name hash:/etc/postfix/v=v", nil},
		{"virtual_alias_maps = proxy:raft:v", "", map[string]string{"lmdb:/x": "v"}},
		{"virtual_alias_maps = proxy:raft:v", "want lmdb, hash", map[string]string{"sqlite:/x": "v"}},
		{"virtual_alias_maps = proxy:raft:v proxy:raft:known", "both be exported to hash:/k", map[string]string{"hash:/k": "v"}},
		{"virtual_alias_maps = ${mail_name?{proxy:raft:v}}", "expression with $", nil},
	} {
		s := adoptedSite(t, "virtual_alias_maps hash:/k=known\n", test.line)
		if strings.Contains(test.line, "${") {
			s.params["virtual_alias_maps"].expanded = "proxy:raft:v"
		}
		p, err := NewLeave(s, test.names, nil)
		if err != nil && (test.want == "" || !strings.Contains(err.Error(), test.want)) || err == nil && test.want != "" {
			t.Errorf("%s, %v: %v, want %q", test.line, test.names, err, test.want)
		}
		if err == nil && p.Tables[0].Name.String() != "lmdb:/x" {
			t.Errorf("%+v", p.Tables[0])
		}
	}
}
