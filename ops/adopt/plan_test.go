package adopt

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"postraft/ops/api"
)

// TestPlan_Outcomes ensures that each table is judged by its type and by the parameters that come to it.
func TestPlan_Outcomes(t *testing.T) {
	for _, test := range []struct {
		lines   []string
		options Options
		want    []string // table: raft table, or the beginning of why it stays
	}{
		{[]string{"virtual_alias_maps = hash:$config_directory/virtual, proxy:lmdb:/etc/postfix/people"}, Options{},
			[]string{"hash:/etc/postfix/virtual: virtual", "lmdb:/etc/postfix/people: people"}},
		{[]string{"transport_maps = hash:/x/t proxy:hash:/x/t", "relocated_maps = hash:/x/t"}, Options{Prefix: "mx-"},
			[]string{"hash:/x/t: mx-t"}},
		{[]string{"virtual_alias_maps = hash:/x/a, ldap:/l, nis:n, static:y, regexp:{{/a/ b}}, raft:r, proxy:raft:s, " +
			"proxy:unix:passwd.byname, sqlite:/q"}, Options{},
			[]string{"hash:/x/a: a", "ldap:/l: l", "nis:n: queried from a server", "static:y: defined inline",
				"regexp:{{/a/ b}}: defined inline", "raft:r: already a raft table",
				"raft:s: already a raft table", "unix:passwd.byname: the accounts", "sqlite:/q: an unsupported database type"}},
		{[]string{"alias_maps = hash:/etc/aliases", "local_recipient_maps = $alias_maps"}, Options{},
			[]string{"hash:/etc/aliases: local(8) refuses"}},
		{[]string{"alias_maps = $mine", "mine = hash:/a"}, Options{}, []string{"hash:/a: alias_maps uses it: local(8) refuses"}},
		{[]string{"alias_maps = hash:/a", "virtual_alias_maps = hash:/a"}, Options{}, []string{"hash:/a: a"}},
		{[]string{"virtual_mailbox_maps = hash:/m", "virtual_uid_maps = hash:/u"}, Options{},
			[]string{"hash:/m: virtual(8) refuses", "hash:/u: virtual(8) refuses"}},
		{[]string{"virtual_mailbox_maps = hash:/m", "virtual_transport = lmtp:unix:/d", "service lmtp unix - - n - - lmtp"},
			Options{}, []string{"hash:/m: m"}},
		{[]string{"virtual_mailbox_maps = hash:/m", "virtual_transport = nobody-knows"}, Options{},
			[]string{"hash:/m: virtual(8) refuses"}},
		{[]string{"mailbox_command_maps = hash:/m", "authorized_flush_users = hash:/f",
			"smtp_tls_session_cache_database = btree:/s"}, Options{},
			[]string{"hash:/f: read by commands", "hash:/m: local(8) refuses", "btree:/s: a per-host cache"}},
		{[]string{"default address_verify_map = btree:/var/v", "default authorized_mailq_users = static:anyone"}, Options{},
			[]string{"btree:/var/v: a per-host cache"}},
		{[]string{"default address_verify_map = btree:/var/v"}, Options{Caches: true}, []string{"btree:/var/v: v"}},
		{[]string{"virtual_alias_maps = hash:/a", "relocated_maps = hash:/b", "transport_maps = $more", "more = hash:/c"},
			Options{Only: []string{"transport_maps", "hash:/a"}},
			[]string{"hash:/c: c", "hash:/b: not selected", "hash:/a: a"}},
		{[]string{"virtual_alias_maps = hash:/a", "submission/inet/smtpd_client_restrictions = check_client_access,cidr:/nets"},
			Options{Only: []string{"smtpd_client_restrictions"}},
			[]string{"hash:/a: not selected", "cidr:/nets: nets"}},
		{[]string{"virtual_alias_maps = proxy:unionmap:{hash:/v,pipemap:{lmdb:/w inline:{a=b}}}", "relocated_maps = hash:/v"},
			Options{}, []string{"hash:/v: v", "lmdb:/w: inside a table that is proxied", "inline:{a=b}: defined inline"}},
		{[]string{"a = debug:hash:/a debug:proxy:raft:x proxy:debug:hash:/b", "non_bdb_custom_mapping = texthash:/n"}, Options{},
			[]string{"hash:/a: a", "raft:x: already a raft table", "hash:/b: inside a table", "texthash:/n: Postfix opens it before"}},
		{[]string{"type = lmdb", "default address_verify_map = $type:/var/v"}, Options{Caches: true}, []string{"lmdb:/var/v: v"}},
		{[]string{"sql = proxy:mysql:/sql/", "a = unionmap:{${sql}a.cf,${sql}b.cf}"}, Options{},
			[]string{"mysql:/sql/a.cf: a", "mysql:/sql/b.cf: b"}},
		{[]string{"base = hash:/v", "a = $base ${base}2", "alias_maps = ${base}3"}, Options{},
			[]string{"hash:/v: v", "hash:/v2: v2", "hash:/v3: local(8) refuses"}},
		{[]string{"proxy_read_maps = proxy:hash:/elsewhere", "alias_database = hash:/etc/aliases"}, Options{}, nil},
		{[]string{"virtual_alias_maps = hash:/a"}, Options{Names: map[string]string{"hash:/a": "other"}}, []string{"hash:/a: other"}},
	} {
		p := plan(t, test.options, test.lines...)
		var got []string
		for _, table := range p.Tables {
			got = append(got, table.Name.String()+": "+table.Raft+table.StaysBecause)
		}
		ok := len(got) == len(test.want)
		for i := 0; ok && i < len(got); i++ {
			ok = strings.HasPrefix(sorted(got)[i], sorted(test.want)[i])
		}
		if !ok {
			t.Errorf("%q:\n%s\nwant\n%s", test.lines, strings.Join(sorted(got), "\n"), strings.Join(sorted(test.want), "\n"))
		}
	}
}

// TestPlan_Expressions ensures that a table which only a conditional expression makes up is shown and left alone.
func TestPlan_Expressions(t *testing.T) {
	s := parse(map[string]string{
		"":   "a = ${x?{hash:/a}:{hash:/b}} hash:/c$nothing\nx = 1\nring = hash:$ring\n",
		"-x": "a = hash:/a hash:/c\nx = 1\nring = hash:hash:\n",
		"-n": "a = 1\n",
	})
	p, err := NewPlan(s, Options{})
	if err != nil {
		t.Fatal(err)
	}
	for _, table := range p.Tables {
		if by := table.Name.String(); by == "hash:/c" != (table.Raft == "c") ||
			by == "hash:/a" && !strings.Contains(table.StaysBecause, "expression") {
			t.Errorf("%s: %q, %q", by, table.Raft, table.StaysBecause)
		}
	}
	if len(p.Tables) < 2 {
		t.Errorf("%d tables", len(p.Tables))
	}
}

// TestPlan_Names ensures that names are valid, differ, and depend on nothing but the tables.
func TestPlan_Names(t *testing.T) {
	for tables, want := range map[string]string{
		"hash:/etc/postfix/virtual":               "virtual",
		"hash:/a/virtual hash:/b/virtual":         "a_virtual b_virtual",
		"hash:/x/a/virtual hash:/y/a/virtual":     "x_a_virtual y_a_virtual",
		"hash:/x/virtual lmdb:/x/virtual cidr:/c": "x_virtual.hash x_virtual.lmdb c",
		"hash:/x/v;ä.cidr":                        "v__.cidr",
		"mysql:/etc/postfix/mysql-v.cf":           "mysql-v",
	} {
		seen := map[string]bool{}
		var got []string
		for _, table := range plan(t, Options{}, "virtual_alias_maps = "+tables).Tables {
			got = append(got, table.Raft)
			seen[table.Raft] = true
		}
		if len(seen) != len(got) || strings.Join(got, " ") != want {
			t.Errorf("%s: %q, want %s", tables, got, want)
		}
	}
}

// TestPlan_Refused ensures that wishes that cannot be met are errors.
func TestPlan_Refused(t *testing.T) {
	for want, o := range map[string]Options{
		"no table or table parameter":      {Only: []string{"hash:/nowhere"}},
		"it cannot be shared: local(8)":    {Only: []string{"hash:/etc/aliases"}},
		"no shareable table":               {Names: map[string]string{"hash:/etc/aliases": "x"}},
		"only A-Z":                         {Names: map[string]string{"hash:/v": "a/b"}},
		"hash:/v and hash:/w would both":   {Names: map[string]string{"hash:/w": "v"}},
		"/: only A-Z a-z 0-9 . _ - are al": {Prefix: "a/"},
	} {
		_, err := NewPlan(site(t, "alias_maps = hash:/etc/aliases", "virtual_alias_maps = hash:/v hash:/w"), o)
		if err == nil || !strings.Contains(strings.ReplaceAll(err.Error(), `"a/v"`, "/"), want) {
			t.Errorf("%+v: %v, want %q", o, err, want)
		}
	}
}

// TestSteps_Values ensures that only the words of shared tables change, in the form that Postfix and the agent
// understand there.
func TestSteps_Values(t *testing.T) {
	for _, test := range []struct{ before, after string }{
		{"hash:$config_directory/v,  texthash:/t", "proxy:raft:v,  proxy:raft:t"},
		{"proxy:hash:/v", "proxy:raft:v"},
		{"permit, check_client_access !cidr:/c, reject", "permit, check_client_access !proxy:raft:c, reject"},
		{"check_x { hash:/v, a = b }, pcre:/p", "check_x { proxy:raft:v, a = b }, proxy:raft:p"},
		{"pipemap:{hash:/v, inline:{a=b}}", "pipemap:{proxy:raft:v, inline:{a=b}}"},
		{"unionmap:{hash:/v,proxy:nis:m}", "unionmap:{proxy:raft:v,proxy:nis:m}"},
		{"ldap:/l hash:/v $relocated_maps it's", "proxy:raft:l proxy:raft:v $relocated_maps it's"},
	} {
		p := plan(t, Options{}, "virtual_alias_maps = "+test.before)
		s, err := p.Steps(t.Context(), p.Shared(), StepsConfig{Approved: approveAll})
		if err != nil {
			t.Fatal(err)
		}
		want := "postconf -e " + Quote("virtual_alias_maps = "+test.after)
		back := "postconf -e " + Quote("virtual_alias_maps = "+test.before)
		if len(s.Change) != 2 || s.Change[1] != want || s.Back[0] != back {
			t.Errorf("%s:\n%q, want\n%q; back: %s", test.before, s.Change, want, s.Back[0])
		}
	}
}

// TestSteps_Alias ensures that with aliases only what is not proxied changes in main.cf.
func TestSteps_Alias(t *testing.T) {
	p := plan(t, Options{Alias: true}, "virtual_alias_maps = proxy:hash:/v hash:/w")
	s, err := p.Steps(t.Context(), p.Shared(), StepsConfig{Approved: approveAll})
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
	if v := p.byName["hash:/v"]; v.Raft != "" || !strings.Contains(v.StaysBecause, "raft table there already") {
		t.Errorf("%+v", v)
	}
}

// TestSteps_Approval ensures that what proxymap would deny is added to its list, and taken from it on the way back.
func TestSteps_Approval(t *testing.T) {
	p := plan(t, Options{Caches: true}, "smtpd_data_restrictions = check_sender_access hash:/s",
		"address_verify_map = btree:/var/cache", "smtpd_etrn_restrictions = cidr:/c")
	var asked []string
	s, err := p.Steps(t.Context(), p.Shared(), StepsConfig{RunDir: "/r", ConfigDir: "/c d",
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
	p := plan(t, Options{}, "submission/inet/smtpd_client_restrictions = check_client_access cidr:/c",
		"a-b/unix/virtual_alias_maps = pipemap:{hash:/v,inline:{a=b}}",
		"a-b/unix/relocated_maps = pipemap:{hash:/r inline:{{a = b c}}}",
		"service local-x unix - - n - - proxymap",
		"service proxymap-local unix - - n - - proxymap -n proxymap")
	s, err := p.Steps(t.Context(), p.Shared(), StepsConfig{Approved: approveAll, RunDir: "/run/x"})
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
		{s.FrontEnd, `postconf -Me 'proxymap/unix=proxymap unix - - n - 1 ` + program + ` -n proxymap --passthrough proxymap-local'
postconf -Me 'proxywrite-local/unix=proxywrite-local unix - - n - 1 proxymap -n proxywrite'
postconf -Me 'proxywrite/unix=proxywrite unix - - n - 1 ` + program + ` -n proxywrite --passthrough proxywrite-local'`},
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
		if s, err := p.Steps(t.Context(), p.Shared(), StepsConfig{Approved: approveAll, RunDir: dir}); err == nil {
			t.Errorf("%q: %q", dir, s.FrontEnd)
		}
	}
	done := plan(t, Options{}, "virtual_alias_maps = hash:/v", "service x unix - - n - - x", "default proxymap_service_name = x")
	done.Settings.services = []service{{"x/unix", strings.Fields("x unix - - n - 1 postraft-proxymap")},
		{"proxywrite/unix", strings.Fields("proxywrite unix - - n - 1 /usr/lib/postraft1proxymap")}}
	if s, err := done.Steps(t.Context(), done.Shared(), StepsConfig{Approved: approveAll}); err != nil || len(s.FrontEnd) != 0 {
		t.Errorf("with the front end there: %q, %v", s.FrontEnd, err)
	}
	if notes := done.Settings.FrontEndNotes(newSteps()); len(notes) != 3 ||
		!strings.Contains(notes[0], "has postraft-proxymap: replace it with postraft_proxymap") || !strings.Contains(notes[1], "postraft1") {
		t.Errorf("with former names: %q", notes)
	}
}

func sorted(s []string) []string { return slices.Sorted(slices.Values(s)) }
