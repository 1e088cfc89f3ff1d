package source

import (
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"postraft/dict"
	"postraft/ops/source/internal/duplicate"
)

// TestDuplicate_DeriveDump ensures that a query for one key becomes one for all entries, and that a query which then could miss some is
// refused.
func TestDuplicate_DeriveDump(t *testing.T) {
	path := filepath.Join(t.TempDir(), "x.cf")
	for _, c := range []struct{ kind, settings, want string }{
		{"mysql", "query = SELECT goto FROM alias WHERE address = '%s' AND active = '1'",
			"dump_query = SELECT address, goto FROM alias WHERE active = '1'"},
		{"mysql", "query = select distinct a.goto, 'x%%'\n" +
			"  from alias a join d on a.d = d.id where d.on=1 and `a`.`key`=\"%s\" order by 2",
			"dump_query = select distinct `a`.`key`, a.goto, 'x%'  from alias a join d on a.d = d.id where d.on=1 order by 3"},
		{"pgsql", "query = SELECT a, b FROM t WHERE k = '%s' ORDER BY 2 DESC, substr(a, 1, 2), c + 1, 1;",
			"dump_query = SELECT k, a, b FROM t ORDER BY 3 DESC, substr(a, 1, 2), c + 1, 2;"},
		{"pgsql", "query = SELECT 1 FROM domain WHERE domain='%s'", "dump_query = SELECT domain, 1 FROM domain"},
		{"ldap", "query_filter = (&(objectClass=x)(mail=%s))", "dump_filter = (&(objectClass=x)(mail=*))\nkey_attribute = mail"},
		{"ldap", "query_filter = (proxyAddresses=smtp:%s)",
			"dump_filter = (proxyAddresses=smtp:*)\nkey_attribute = proxyAddresses\nkey_prefix = smtp:"},
		{"ldap", "bind = no", "dump_filter = (mailacceptinggeneralid=*)\nkey_attribute = mailacceptinggeneralid"},

		{"mysql", "query = SELECT goto FROM alias, d WHERE d.name = '%d' AND address = CONCAT('%u', '@', d.to)",
			"ERROR %d, a part of the key"},
		{"mysql", "query = SELECT a FROM t WHERE b = '%s' UNION SELECT c FROM u", "ERROR its query has UNION"},
		{"mysql", "query = SELECT a FROM t WHERE b = '%s' LIMIT 1", "ERROR its query has LIMIT"},
		{"mysql", "query = SELECT a FROM t WHERE b = '%s' || c = 1", "ERROR its query has || in a condition"},
		{"pgsql", "query = SELECT a || '/' FROM t WHERE b = '%s'", "dump_query = SELECT b, a || '/' FROM t"},
		{"mysql", "query = SELECT a FROM t WHERE b IN (SELECT c FROM u WHERE d = '%s')", "ERROR its query has SELECT"},
		{"mysql", "query = SELECT a FROM t WHERE '%s' LIKE b", "ERROR no condition"},
		{"mysql", "query = SELECT a FROM t WHERE b = '%s'\ndomain = example.com", "ERROR domain limits the keys"},
		{"mysql", "table = alias", "ERROR neither query, nor"},
		{"pgsql", "select_function = f\ntable = t\nselect_field = a\nwhere_field = b", "ERROR select_function"},
		{"pgsql", "table = t\nselect_field = a\nwhere_field = b", "dump_query = SELECT b, a FROM t"},
		{"mysql", "table = t\nselect_field = a\nwhere_field = b\nadditional_conditions = and active = 'y'",
			"dump_query = SELECT b, a FROM t WHERE active = 'y'"},
		{"ldap", "query_filter = (&\n  (cn=a b)\n  (! (o=x) )\n  ( mail=%s)\n  )",
			"dump_filter = (&(cn=a b)(!(o=x))(mail=*))\nkey_attribute = mail"},
		{"ldap", "query_filter = mail=%s", "dump_filter = (mail=*)\nkey_attribute = mail"},
		{"ldap", "query_filter = (|(mail=%s)(other=%s))", "# Without dump_filter, postraft lists the keys that query_filter finds."},
		{"ldap", "query_filter = (mail=%s@example.com)", "# Without dump_filter, postraft lists the keys that query_filter finds."},
		{"ldap", "query_filter = (mail=*%s)", "ERROR not of the form (attribute=%s)"},
		{"ldap", "query_filter = (|(mail=%s)(uid=%u))", "ERROR %u, a part of the key"},
		{"ldap", "query_filter = (|(mail=%s)(cn=catchall))", "ERROR regardless of the key"},
		{"ldap", "query_filter = (!(mail=%s))", "ERROR regardless of the key"},
		{"ldap", "query_filter = (&(mail=%s)", "ERROR unbalanced"},
	} {
		text := "# ours\n" + c.settings + "\npassword = x"
		if err := os.WriteFile(path, []byte(text+"\n\n"), 0o644); err != nil {
			t.Fatal(err)
		}
		d := Duplicate{Pair: duplicate.Pair{Original: dict.Name{Type: c.kind, Map: path}, Path: path + ".copy"}}
		derived, err := d.Derive()
		s := d.Source(derived)
		_, withoutStamp, _ := strings.Cut(s.Text, "\n")
		if why, bad := strings.CutPrefix(c.want, "ERROR "); bad {
			if err == nil || !strings.Contains(err.Error(), why) || !strings.Contains(err.Error(), path+".copy") {
				t.Errorf("%s: %v, %s", c.settings, err, s.Text)
			}
		} else if err != nil || withoutStamp != text+"\n"+c.want+"\n" || s.Check() != nil || s.String() != c.kind+":"+path+".copy" {
			t.Errorf("%s: %v, %s", c.settings, err, s.Text)
		}
	}
}

// TestSource_Check ensures that a source that cannot be read is refused with what to do, and that no name shows arguments.
func TestSource_Check(t *testing.T) {
	path := filepath.Join(t.TempDir(), "my.cf")
	for _, c := range []struct {
		text string
		mode os.FileMode
		want string
	}{
		{"dump_query = SELECT 1", 0o640, ""}, {"dump_query = SELECT 1", 0o644, "chmod o= " + path},
		{"query = SELECT 1", 0o600, "has no dump_query"},
		{"dump_query = SELECT 1\nresult_format = %9%x", 0o600, "%x cannot be used"},
	} {
		if err := errors.Join(os.WriteFile(path, []byte(c.text+"\n"), 0o600), os.Chmod(path, c.mode)); err != nil {
			t.Fatal(err)
		}
		s, err := Parse("mysql:" + path)
		if err != nil {
			t.Fatal(err)
		}
		err = s.Check()
		if (err == nil) != (c.want == "") || err != nil && (!errors.Is(err, ErrConfig) || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%q with mode %o: %v", c.text, c.mode, err)
		}
	}
	for _, bad := range []string{"", "mysql", "mysql:my.cf", "oracle:/x", "command:true"} {
		if _, err := Parse(bad); err == nil {
			t.Errorf("%q is accepted", bad)
		}
	}
	if s, err := Parse("command:/bin/true secret"); err != nil || s.String() != "command:/bin/true" {
		t.Errorf("%v, %v", s, err)
	}
}

// TestSource_CommandLeavesChild ensures that a command which leaves a process behind is an error, and does not block its table.
func TestSource_CommandLeavesChild(t *testing.T) {
	script := filepath.Join(t.TempDir(), "script")
	if err := os.WriteFile(script, []byte("#!/bin/sh\necho 'a b'\nsleep 600 &\necho $! >\"$0.pid\"\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	defer exec.Command("sh", "-c", "kill $(cat "+script+".pid)").Run()
	s, err := Parse("command:" + script)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.Read(t.Context(), dict.TypeHash, new(atomic.Int64), nil); !errors.Is(err, exec.ErrWaitDelay) {
		t.Error(err)
	}
}

// TestSource_CommandFailsSilently ensures that the error says so if a failed command has given no reason.
func TestSource_CommandFailsSilently(t *testing.T) {
	s, err := Parse("command:/bin/false")
	if err != nil {
		t.Fatal(err)
	}
	_, err = s.Read(t.Context(), dict.TypeHash, new(atomic.Int64), nil)
	if err == nil || !strings.HasSuffix(err.Error(), "exit status 1: no message on standard error") {
		t.Error(err)
	}
}

// TestSource_SilentServer ensures that a server which accepts connections and never answers does not keep the next one from being
// asked, nor block its table permanently.
func TestSource_SilentServer(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0") // the kernel accepts
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { silent.Close() })
	closed, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	closed.Close()
	hosts := silent.Addr().String() + " " + closed.Addr().String()
	for kind, text := range map[string]string{
		"mysql": "hosts = " + hosts + "\nuser = x\ndump_query = SELECT 1, 2",
		"pgsql": "hosts = " + hosts + "\nuser = x\ndump_query = SELECT 1, 2",
		"ldap":  "server_host = " + hosts + "\nbind_dn = cn=x\nbind_pw = y\ndump_filter = (mail=*)\nkey_attribute = mail",
	} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			_, err := Source{kind: kind, what: "/x", Text: text + "\n"}.Read(t.Context(), dict.TypeHash, new(atomic.Int64), nil)
			if !strings.Contains(err.Error(), "refused") {
				t.Errorf("the second server was not asked: %v", err)
			}
		})
	}
}
