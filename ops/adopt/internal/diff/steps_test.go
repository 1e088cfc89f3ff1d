package diff

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"postraft/dict/tablefile"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/api"
)

// mustPlan plans a migration by hand; see adopttest.Settings for the lines.
func mustPlan(t *testing.T, o plan.Options, lines ...string) *plan.Plan {
	t.Helper()
	p, err := plan.New(adopttest.Host(t, "", lines...), o)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// TestSteps_Values ensures that only the words of shared tables change, in the form that Postfix and the agent
// understand there.
func TestSteps_Values(t *testing.T) {
	for _, test := range []struct{ before, after string }{
		{"hash:$config_directory/v, texthash:/t", "proxy:raft:v, proxy:raft:t"},
		{"proxy:hash:/v", "proxy:raft:v"},
		{"permit, check_client_access !cidr:/c, reject", "permit, check_client_access !proxy:raft:c, reject"},
		{"check_x { hash:/v, a = b }, pcre:/p", "check_x { proxy:raft:v, a = b }, proxy:raft:p"},
		{"pipemap:{hash:/v, inline:{a=b}}", "pipemap:{proxy:raft:v, inline:{a=b}}"},
		{"unionmap:{hash:/v,proxy:nis:m}", "unionmap:{proxy:raft:v,proxy:nis:m}"},
		{"ldap:/l hash:/v $relocated_maps it's", "proxy:raft:l proxy:raft:v $relocated_maps it's"},
	} {
		p := mustPlan(t, plan.Options{}, "virtual_alias_maps = "+test.before)
		s, err := ByHand(t.Context(), p, p.Shared(), StepsConfig{Approved: adopttest.ApproveAll})
		if err != nil {
			t.Fatal(err)
		}
		want := "postconf -e " + tablefile.ShellQuote("virtual_alias_maps = "+test.after)
		back := "postconf -e " + tablefile.ShellQuote("virtual_alias_maps = "+test.before)
		if len(s.Change) != 2 || s.Change[1] != want || s.Back[0] != back {
			t.Errorf("%s:\n%q, want\n%q; back: %s", test.before, s.Change, want, s.Back[0])
		}
	}
}

// TestSteps_Alias ensures that with aliases only what is not proxied changes in main.cf.
func TestSteps_Alias(t *testing.T) {
	p := mustPlan(t, plan.Options{Alias: true}, "virtual_alias_maps = proxy:hash:/v hash:/w")
	s, err := ByHand(t.Context(), p, p.Shared(), StepsConfig{Approved: adopttest.ApproveAll})
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct{ got, want string }{
		{strings.Join(s.Change, "\n"), `printf '%s\n' 'virtual_alias_maps hash:/w=w' >>/etc/postfix/postraft.adopted
postconf -e 'virtual_alias_maps = proxy:hash:/v proxy:raft:w'`},
		{fmt.Sprint(s.PostraftCF), "[alias =     hash:/v=v]"},
		{s.Verify, "postraft adopt --verify 'hash:/v=>proxy:hash:/v' hash:/w=w"},
	} {
		if test.got != test.want {
			t.Errorf("%s\nwant\n%s", test.got, test.want)
		}
	}
	p.ExcludeAliased([]api.Alias{{Name: "hash:/v", Table: "there"}, {Name: "hash:/none", Table: "x"}})
	if v := p.Tables[0]; v.RaftTable != "" || !strings.Contains(v.StaysBecause, "raft table there already") {
		t.Errorf("%+v", v)
	}
}

// TestSteps_Approval ensures that what proxymap would deny is added to its list, and taken from it in a revert.
func TestSteps_Approval(t *testing.T) {
	p := mustPlan(t, plan.Options{Caches: true}, "smtpd_data_restrictions = check_sender_access hash:/s",
		"address_verify_map = btree:/var/cache", "smtpd_etrn_restrictions = cidr:/c")
	var asked []string
	s, err := ByHand(t.Context(), p, p.Shared(), StepsConfig{RunDir: "/r", ConfigDir: "/c d",
		Approved: func(_ context.Context, overrides []string) (read, write func(string) bool, err error) {
			asked = overrides
			no := func(string) bool { return false }
			return no, no, nil
		}})
	if err != nil {
		t.Fatal(err)
	}
	all := strings.Join(s.Change, "\n")
	for _, want := range []string{
		"postconf -c '/c d' -e 'proxy_read_maps = $virtual_alias_maps proxy:raft:c proxy:raft:s'",
		"postconf -c '/c d' -e 'proxy_write_maps = $address_verify_map proxy:raft:cache'",
		"postconf -c '/c d' -e 'address_verify_map = proxy:raft:cache'",
	} {
		if !strings.Contains(all, want) {
			t.Errorf("no line %s in\n%s", want, all)
		}
	}
	if !strings.Contains(strings.Join(s.Back, "\n"), "postconf -c '/c d' -X proxy_read_maps\n") {
		t.Errorf("back: %q", s.Back)
	}
	if len(asked) != 3 || !strings.Contains(fmt.Sprint(asked), "smtpd_data_restrictions=check_sender_access proxy:raft:s") {
		t.Errorf("asked with %q", asked)
	}
	if s.Verify != "postraft adopt --verify --run-dir /r --config-dir '/c d' hash:/s=s cidr:/c=c" {
		t.Errorf("check: %s", s.Verify)
	}
}

// TestSteps_Master ensures that values and services of master.cf are changed and brought back by what postconf takes
// there, which is no white space in a value.
func TestSteps_Master(t *testing.T) {
	p := mustPlan(t, plan.Options{}, "submission/inet/smtpd_client_restrictions = check_client_access cidr:/c",
		"a-b/unix/virtual_alias_maps = pipemap:{hash:/v,inline:{a=b}}",
		"a-b/unix/relocated_maps = pipemap:{hash:/r inline:{{a = b c}}}",
		"service local-x unix - - n - - proxymap",
		"service proxymap-local unix - - n - - proxymap -n proxymap")
	s, err := ByHand(t.Context(), p, p.Shared(), StepsConfig{Approved: adopttest.ApproveAll, RunDir: "/run/x"})
	if err != nil {
		t.Fatal(err)
	}
	const program = "postraft_proxymap --run-dir /run/x"
	for _, test := range []struct {
		got  []string
		want string
	}{
		{s.Change[1:], `postconf -Pe submission/inet/smtpd_client_restrictions=check_client_access,proxy:raft:c
postconf -Pe 'a-b/unix/virtual_alias_maps=pipemap:{proxy:raft:v,inline:{a=b}}'`},
		{s.FrontEnd, `postconf -Me 'proxymap/unix=proxymap unix - - n - 1 ` + program + ` -n proxymap --passthrough proxymap-local --standby'
postconf -Me 'proxywrite-local/unix=proxywrite-local unix - - n - 1 proxymap -n proxywrite'
postconf -Me 'proxywrite/unix=proxywrite unix - - n - 1 ` + program + ` -n proxywrite --passthrough proxywrite-local --standby'`},
		{s.Back, `postconf -Pe submission/inet/smtpd_client_restrictions=check_client_access,cidr:/c
postconf -Pe 'a-b/unix/virtual_alias_maps=pipemap:{hash:/v,inline:{a=b}}'
postconf -Me 'proxymap/unix=proxymap unix - - n - - proxymap'
postconf -Me 'proxywrite/unix=proxywrite unix - - n - 1 proxymap'
postconf -MX proxywrite-local/unix
printf '%s\n' left >>/etc/postfix/postraft.adopted`},
	} {
		if strings.Join(test.got, "\n") != test.want {
			t.Errorf("\n%s\nwant\n%s", strings.Join(test.got, "\n"), test.want)
		}
	}
	for _, dir := range []string{"/run/x y", "/run/x}", "/run/x\ny"} {
		if s, err := ByHand(t.Context(), p, p.Shared(), StepsConfig{Approved: adopttest.ApproveAll, RunDir: dir}); err == nil {
			t.Errorf("%q: %q", dir, s.FrontEnd)
		}
	}
	done := mustPlan(t, plan.Options{}, "virtual_alias_maps = hash:/v", "default proxymap_service_name = x",
		"service x unix - - n - 1 postraft-proxymap --standby", "service proxywrite unix - - n - 1 /usr/lib/postraft1proxymap --standby")
	if s, err := ByHand(t.Context(), done, done.Shared(), StepsConfig{Approved: adopttest.ApproveAll}); err != nil || len(s.FrontEnd) != 0 {
		t.Errorf("with the front end there: %q, %v", s.FrontEnd, err)
	}
	if notes := FrontEndNotes(done.Observed.Settings, newSteps()); len(notes) != 3 ||
		!strings.Contains(notes[0], "has postraft-proxymap: replace it with postraft_proxymap") || !strings.Contains(notes[1], "postraft1") {
		t.Errorf("with former names: %q", notes)
	}
}

// TestSteps_FormerName ensures that the lines name a front end that is installed.
func TestSteps_FormerName(t *testing.T) {
	t.Parallel()
	g := adopttest.NewPostfix(t)
	for _, name := range []string{"postraft-proxymap", "postraft_proxymap"} {
		g.Write(name, "")
		p := mustPlan(t, plan.Options{}, "virtual_alias_maps = hash:/v", "daemon_directory = "+g.Dir)
		s, err := ByHand(t.Context(), p, p.Shared(), StepsConfig{Approved: adopttest.ApproveAll})
		if err != nil || strings.Count(fmt.Sprint(s.FrontEnd), name) != 2 {
			t.Fatalf("%s: %+v, %v", name, s, err)
		}
		if notes := fmt.Sprint(FrontEndNotes(p.Observed.Settings, s)); strings.Contains(notes, "ln -s") != strings.Contains(name, "-") {
			t.Errorf("%s: %s", name, notes)
		}
	}
}

// TestForRevert ensures that main.cf and master.cf become what they were before the steps of an adoption, also where main.cf
// has changed since.
func TestForRevert(t *testing.T) {
	host := adopttest.Host(t, `virtual_alias_maps hash:$config_directory/old=v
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
		"proxy_write_maps = proxy:raft:cache proxy:btree:/more",
		"service proxymap unix - - n - 1 postraft-proxymap --run-dir /run/x -n proxymap --passthrough proxymap-local",
		"service proxywrite unix - - n - 1 /usr/lib/postraft-proxymap",
		"service proxymap-local unix - - y - 7 proxymap -v -n proxymap")
	host.Agent.Status.Aliases = []api.Alias{{Name: "hash:/aliased", Table: "a"}, {Name: "hash:/unused", Table: "u"}}
	p, err := plan.ForRevert(host, plan.Options{})
	if err != nil {
		t.Fatal(err)
	}
	var tables []string
	for _, table := range p.Tables {
		tables = append(tables, table.RaftTable+"="+table.Name.String())
	}
	if got := strings.Join(sorted(tables), " "); got != "a=hash:/aliased c=cidr:/c cache=btree:/cache m=mysql:/m v=hash:/v" {
		t.Errorf("tables: %s", got)
	}
	steps := ForRevert(p, StepsConfig{})
	change := "printf '%s\\n' left >>" + host.RecordPath() + `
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

func sorted(s []string) []string { return slices.Sorted(slices.Values(s)) }
