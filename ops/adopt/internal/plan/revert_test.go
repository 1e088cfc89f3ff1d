package plan

import (
	"strings"
	"testing"

	"postraft/dict"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/migration"
)

// TestForRevert_Unknown ensures that a raft table of which nobody knows what it was is an error that says what to do, and that the
// operator's choice counts.
func TestForRevert_Unknown(t *testing.T) {
	for _, test := range []struct {
		line, want string
		names      map[string]string
	}{
		{"virtual_alias_maps = proxy:raft:v", "--name lmdb:/etc/postfix/v=v", nil},
		{"virtual_alias_maps = proxy:raft:v", "", map[string]string{"lmdb:/x": "v"}},
		{"virtual_alias_maps = proxy:raft:v", "want lmdb, hash", map[string]string{"sqlite:/x": "v"}},
		{"virtual_alias_maps = proxy:raft:v proxy:raft:known", "both be exported to hash:/k", map[string]string{"hash:/k": "v"}},
		{"virtual_alias_maps = ${mail_name?{proxy:raft:v}}", "expression with $", map[string]string{"lmdb:/x": "v"}},
	} {
		host := adopttest.Host(t, "virtual_alias_maps hash:/k=known\n", "mail_name = Postfix", "default_database_type = lmdb", test.line)
		p, err := ForRevert(host, Options{Names: test.names})
		if err != nil && (test.want == "" || !strings.Contains(err.Error(), test.want)) || err == nil && test.want != "" {
			t.Errorf("%s, %v: %v, want %q", test.line, test.names, err, test.want)
		}
		if err == nil && p.Tables[0].Name.String() != "lmdb:/x" {
			t.Errorf("%+v", p.Tables[0])
		}
	}
}

// TestMustKeepCFCopy_Repeated ensures that a forced revert keeps a .cf copy also when it is repeated to finish.
func TestMustKeepCFCopy_Repeated(t *testing.T) {
	host := adopttest.Host(t, "virtual_alias_maps mysql:/v.cf=v\nleft\n", "virtual_alias_maps = mysql:/v.cf")
	file := CFCopy{RaftTable: "v", Name: dict.Name{Type: "mysql", Map: "/v.cf.postraft"}}
	for _, isForced := range []bool{false, true} {
		p, err := ForRevert(host, Options{Force: isForced})
		if err != nil {
			t.Fatal(err)
		}
		if isKept := p.MustKeepCFCopy(file); isKept != isForced {
			t.Errorf("forced %v: kept %v", isForced, isKept)
		}
	}
}

// TestForRevert_LagQueries ensures that a revert removes the approval of a lag query, unless a filter of the operator still has it.
func TestForRevert_LagQueries(t *testing.T) {
	const approvals = "$mynetworks proxy:static:postraft-lag-boxes"
	for filter, want := range map[string]string{"": "$mynetworks", "pipemap:{proxy:static:postraft-lag-boxes,static:x}": approvals} {
		host := adopttest.Host(t, "", "mynetworks = 127.0.0.1", "proxy_read_maps = "+approvals, "virtual_delivery_status_filter = "+filter)
		p, err := ForRevert(host, Options{})
		adopttest.Must(t, err)
		adopttest.WantEqual(t, "proxy_read_maps", p.Wanted().Values["proxy_read_maps"], want)
	}
}

// TestRevert_SkipsEntries ensures that every file gets the entries of its raft table, with or without proxy:, and that nothing else does.
func TestRevert_SkipsEntries(t *testing.T) {
	for _, test := range []struct {
		parameter string
		original  string
		want      bool
	}{
		{parameter: "transport_maps", original: "hash:/t", want: false},
		{parameter: "transport_maps", original: "proxy:hash:/t", want: false},
		{parameter: "transport_maps", original: "mysql:/t", want: true},
		{parameter: "address_verify_map", original: "btree:/t", want: true},
	} {
		host := testRelay{
			config: []string{test.parameter + " = proxy:raft:t"},
			record: recordOf(migration.Replacement{Parameter: test.parameter, Original: test.original, RaftTable: "t"}),
		}.host(t)
		revert, err := ForRevert(host, Options{})
		adopttest.Must(t, err)

		table := revert.Tables[0]
		adopttest.WantEqual(t, test.original+": SkipsEntries", table.SkipsEntries, test.want)
		adopttest.WantEqual(t, test.original+": IsProxied", table.IsProxied(), strings.HasPrefix(test.original, "proxy:"))
		adopttest.WantEqual(t, test.parameter, revert.Wanted().Values[test.parameter], test.original)
	}
}
