package plan

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"postraft/ops/adopt/internal/adopttest"
)

// mustPlan plans a migration by hand; see adopttest.Settings for the lines.
func mustPlan(t *testing.T, o Options, lines ...string) *Plan {
	t.Helper()
	p, err := New(adopttest.Host(t, "", lines...), o)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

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
		p := mustPlan(t, test.options, test.lines...)
		var got []string
		for _, table := range p.Tables {
			got = append(got, table.Name.String()+": "+table.RaftTable+table.StaysBecause)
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

// TestPlan_AdviceFollowsSelection ensures that a cache which stays local gets no advice to end its cleanup.
func TestPlan_AdviceFollowsSelection(t *testing.T) {
	for _, options := range []Options{
		{Caches: true, Only: []string{"postscreen_cache_map"}},
		{Caches: true, Except: []string{"address_verify_map"}},
	} {
		p := mustPlan(t, options, "address_verify_map = btree:/var/v", "postscreen_cache_map = btree:/var/p")
		var notes []string
		for _, table := range p.Tables {
			notes = append(notes, table.Notes...)
		}
		if len(notes) != 1 || !strings.Contains(notes[0], "postscreen_cache_cleanup_interval") {
			t.Errorf("with %+v, the notes are %q", options, notes)
		}
	}
}

// TestPlan_Expressions ensures that a table which only a conditional expression makes up is shown and left alone.
func TestPlan_Expressions(t *testing.T) {
	p := mustPlan(t, Options{}, "a = ${x?{hash:/a}:{hash:/b}} hash:/c$nothing", "x = 1")
	for _, table := range p.Tables {
		if by := table.Name.String(); by == "hash:/c" != (table.RaftTable == "c") ||
			by == "hash:/a" && !strings.Contains(table.StaysBecause, "expression") {
			t.Errorf("%s: %q, %q", by, table.RaftTable, table.StaysBecause)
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
		for _, table := range mustPlan(t, Options{}, "virtual_alias_maps = "+tables).Tables {
			got = append(got, table.RaftTable)
			seen[table.RaftTable] = true
		}
		if len(seen) != len(got) || strings.Join(got, " ") != want {
			t.Errorf("%s: %q, want %s", tables, got, want)
		}
	}
}

// TestPlan_Refused ensures that wishes that cannot be met are errors.
func TestPlan_Refused(t *testing.T) {
	for want, o := range map[string]Options{
		"no table or table parameter":     {Only: []string{"hash:/nowhere"}},
		"it cannot be shared: local(8)":   {Only: []string{"hash:/etc/aliases"}},
		"no shareable table":              {Names: map[string]string{"hash:/etc/aliases": "x"}},
		"only A-Z":                        {Names: map[string]string{"hash:/v": "a/b"}},
		"hash:/v and hash:/w would both":  {Names: map[string]string{"hash:/w": "v"}},
		"are allowed in the table name /": {Prefix: "a/"},
	} {
		_, err := New(adopttest.Host(t, "", "alias_maps = hash:/etc/aliases", "virtual_alias_maps = hash:/v hash:/w"), o)
		if err == nil || !strings.Contains(strings.ReplaceAll(err.Error(), `"a/v"`, "/"), want) {
			t.Errorf("%+v: %v, want %q", o, err, want)
		}
	}
}

func sorted(s []string) []string { return slices.Sorted(slices.Values(s)) }

// TestOptions_OnlyInput ensures that no plan stores the mirrors or the directory that it has found in its options.
func TestOptions_OnlyInput(t *testing.T) {
	host := hostWithHashMirror(t, "debug_peer_list = hash:/m/peers", "mynetworks = cidr:/nets")
	wantUnchanged := func(name string, got, given Options) {
		if !reflect.DeepEqual(got, given) {
			t.Errorf("%s: the options are %+v, want %+v", name, got, given)
		}
	}

	given := Options{Apply: true}
	migration, err := ForApply(host, given)
	adopttest.Must(t, err)
	wantUnchanged("a migration", migration.Options, given)

	revert, err := ForRevert(host, given)
	adopttest.Must(t, err)
	wantUnchanged("a revert", revert.Options, given)

	given = Options{MirrorDir: "/own"}
	byHand, err := New(host, given)
	adopttest.Must(t, err)
	wantUnchanged("a migration by hand", byHand.Options, given)
}
