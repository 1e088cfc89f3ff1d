package sources

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
	"postraft/cmd/internal/kit/sqlkit"
	"postraft/dict/base/testkit"
	"postraft/proxy/postcmd"
)

// newSite makes the configuration of a Postfix instance that nobody runs, with tables.
func newSite(t *testing.T) string {
	t.Helper()
	kit.NeedPostfixCommands(t)
	dir := kit.ShortDir(t)
	for name, text := range map[string]string{
		"main.cf": `compatibility_level = 3.6
myhostname = mx.test
mynetworks = 127.0.0.0/8
virtual_alias_maps = hash:$config_directory/virtual
transport_maps = proxy:texthash:$config_directory/transport
smtpd_client_restrictions = check_client_access cidr:$config_directory/nets
alias_maps = hash:$config_directory/aliases
address_verify_map = btree:$data_directory/verify
header_checks = pcre:$config_directory/odd
`,
		"master.cf": "smtp inet n - n - - smtpd\nproxymap unix - - n - - proxymap\nproxywrite unix - - n - 1 proxymap\n",
		"virtual":   "Info@Example.com a@x\nnone\n", "transport": "x.test smtp:[y.test]\n", "nets": "10.0.0.0/8 OK\n",
		"odd": "/a(*COMMIT)/ b\n", "aliases": "root: me\n",
	} {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		past := time.Now().Add(-time.Hour) // Postfix waits for files that are being written to
		if err := os.Chtimes(path, past, past); err != nil {
			t.Fatal(err)
		}
	}
	for _, table := range [][2]string{{"postmap", "virtual"}, {"postalias", "aliases"}} {
		if out, err := exec.Command(postcmd.PostfixCommand(table[0]), "-c", dir,
			"hash:"+filepath.Join(dir, table[1])).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v", out, err)
		}
	}
	return dir
}

// TestAdopt_Plan ensures that a plan is shown without an agent and changes nothing, and that what needs the agent
// says so.
func TestAdopt_Plan(t *testing.T) {
	t.Parallel()
	site := newSite(t)
	c := clitest.NewCLI(t, filepath.Join(t.TempDir(), "run")) // no agent was ever there
	before, err := os.ReadDir(site)
	if err != nil {
		t.Fatal(err)
	}
	out := c.OK("adopt", "--config-dir", site)
	clitest.Has(t, out, "the raft tables were not checked: no agent at "+c.RunDir, "hash:"+site+"/virtual", "proxy:raft:virtual",
		"proxy:raft:aliases and its mirror",
		"(*COMMIT) is not supported", "line 2: expected a key, white space and a value", "--caches shares it", "Nothing was changed",
		"postconf -c "+site+" -e 'virtual_alias_maps = proxy:raft:virtual'",
		"postconf -c "+site+" -e 'virtual_alias_maps = hash:$config_directory/virtual'",
		"postraft adopt --verify --run-dir "+c.RunDir+" --config-dir "+site,
		"watch_file = nets="+site+"/nets, transport="+site+"/transport")
	after, err := os.ReadDir(site)
	if err != nil || len(after) != len(before) {
		t.Errorf("%d files, there were %d: %v", len(after), len(before), err)
	}
	out = c.OK("adopt", "--config-dir", site, "--alias", "--only", "transport_maps", "--caches", "--prefix", "s.")
	clitest.Has(t, out, "alias =\n    texthash:"+site+"/transport=s.transport",
		"--verify --run-dir "+c.RunDir+" --config-dir "+site+" 'texthash:"+site+"/transport=>proxy:texthash:"+site+"/transport'")
	if strings.Contains(out, "-e 'transport_maps") || strings.Contains(out, "-e 'virtual_alias_maps") {
		t.Errorf("a line too many:\n%s", out)
	}
	clitest.Has(t, c.OK("adopt", "--config-dir", site, "--caches", "--only", "address_verify_map"), "proxy:raft:verify",
		"address_verify_map = proxy:raft:verify", "address_verify_cache_cleanup_interval = 0")

	c.Fails(cli.ExitNoAgent, []string{"no agent at"}, "adopt", "--config-dir", site, "--yes")
	c.Fails(cli.ExitNoAgent, []string{"no agent at"}, "adopt", "--config-dir", site, "--lines", "change")
	c.Fails(cli.ExitNoAgent, []string{"no agent at"}, "adopt", "--config-dir", site, "--leave")
	c.Fails(cli.ExitUsage, []string{"postraft adopt"}, "adopt", "--config-dir", site, "--leave", "--lines", "back")
	c.Fails(cli.ExitUsage, []string{"cannot combine --leave with --only"}, "adopt", "--config-dir", site, "--leave", "--only", "x")
	c.Fails(cli.ExitNotFound, []string{"nothing to revert"}, "adopt", "--config-dir", site, "--lines", "back", "--only", "alias_maps")
	c.Fails(cli.ExitUsage, []string{"main.cf"}, "adopt", "--config-dir", "/nowhere")
	c.Fails(cli.ExitUsage, []string{"want change, back or template"}, "adopt", "--config-dir", site, "--lines", "x")
	c.Fails(cli.ExitUsage, []string{"has this name"}, "adopt", "--config-dir", site, "--only", "nothing")
	c.Fails(cli.ExitUsage, []string{"TYPE:NAME=TABLE"}, "adopt", "--config-dir", site, "--name", "x")
	c.Fails(cli.ExitUsage, []string{"usage: postraft adopt"}, "adopt", "x")
	c.Fails(cli.ExitUsage, []string{"usage: postraft adopt"}, "adopt", "--verify")
	c.Fails(cli.ExitUsage, []string{"is not a table"}, "adopt", "--verify", "x=y")
	c.Fails(cli.ExitTempFail, []string{"read the entries of texthash:/nowhere"},
		"adopt", "--config-dir", site, "--verify", "texthash:/nowhere=x")
	if err := os.WriteFile(site+"/main.cf", []byte("# ours\nno sign\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	c.Fails(cli.ExitConfig, []string{"main.cf:2"}, "adopt", "--config-dir", site)
}

// TestAdopt_Import ensures that tables are imported and verified, again without harm, and that neither another table
// of that name nor different answers go unnoticed.
func TestAdopt_Import(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	site := newSite(t)
	n := clitest.StartAgent(t)
	adopt := func(args ...string) string {
		t.Helper()
		return n.OK(append([]string{"adopt", "--config-dir", site}, args...)...)
	}
	clitest.Has(t, adopt(), "agent n1 with 0 raft tables", "proxy:raft:virtual: to be made")
	n.Fails(cli.ExitData, []string{"does not have the expected entries", "--yes"}, "adopt", "--config-dir", site, "--lines", "change")
	if got := n.OK("table", "list", "--json"); got != "[]\n" {
		t.Errorf("a plan has made %s", got)
	}
	out := adopt("--yes")
	clitest.Has(t, out, "virtual: 1 added, 0 changed, 0 removed, 0 unchanged", "all answers are equal", "proxy:raft:nets: imported")
	if got := n.OK("get", "virtual", "INFO@example.com"); got != "a@x\n" {
		t.Errorf("get: %q", got)
	}
	clitest.Has(t, adopt("--yes"), "virtual: 0 added, 0 changed, 0 removed, 1 unchanged")
	clitest.Has(t, adopt(), "proxy:raft:virtual: there, equal")
	for line := range strings.Lines(adopt("--lines", "change") + adopt("--lines", "back")) {
		if word, _, _ := strings.Cut(line, " "); word != "postconf" && word != "postfix" && word != "printf" {
			t.Errorf("not for the shell: %s", line)
		}
	}
	var document struct {
		Imported bool
		Agent    string
		Tables   []struct {
			Raft, State string
			Check       *struct{ Keys, Absent, Differ int }
		}
	}
	n.Document(&document, "adopt", "--config-dir", site, "--yes")
	checked := 0
	for _, table := range document.Tables {
		if c := table.Check; c != nil && c.Keys > c.Absent && c.Absent >= 1000 && c.Differ == 0 && table.State == "equal" {
			checked++
		}
	}
	if !document.Imported || document.Agent != "n1" || checked != 3 {
		t.Errorf("%d tables checked in %+v", checked, document)
	}

	n.OK("put", "virtual", "more@example.com", "x")
	clitest.Has(t, adopt("--yes"), "there and kept", `"more@example.com" has nothing here, "x" in the cluster`,
		"--replace would undo 1 change made by others", "virtual_alias_maps = proxy:raft:virtual")
	clitest.Has(t, adopt("--replace"), "CONFLICT, there with other entries: 0 would be added, 0 changed, 1 removed", "will undo 1 change")

	// The cluster has never had this entry of the second relay.
	if err := os.WriteFile(site+"/transport", []byte("x.test smtp:[y.test]\nown.test local:\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	for _, flag := range []string{"--yes", "--lines=change"} {
		n.Fails(cli.ExitData, []string{`"own.test" has "local:" here, nothing in the cluster`, "--keep"},
			"adopt", "--config-dir", site, flag)
	}
	clitest.Has(t, adopt("--yes", "--keep"), "transport: there and kept", "transport_maps = proxy:raft:transport")
	clitest.Has(t, adopt("--yes", "--name", "hash:"+site+"/virtual=mx2.virtual", "--only", "mx2.virtual"), "mx2.virtual: 1 added",
		"virtual_alias_maps = proxy:raft:mx2.virtual")
	clitest.Has(t, adopt("--yes", "--replace"), "virtual: 0 added, 0 changed, 1 removed, 1 unchanged")
	n.OK("table", "drop", "virtual")
	n.OK("table", "create", "virtual", "--type", "pcre")
	n.Fails(cli.ExitData, []string{"with a different type"}, "adopt", "--config-dir", site, "--yes", "--replace")
	clitest.Has(t, adopt(), "CONFLICT, there as another type")
}

// TestAdopt_ByHandLeavesAliases ensures that the script for a migration by hand comes with a warning if other relays share the alias file.
func TestAdopt_ByHandLeavesAliases(t *testing.T) {
	t.Parallel()
	site := newSite(t)
	n := clitest.StartAgent(t)
	n.OK("table", "create", "aliases")
	result := n.Run("adopt", "--config-dir", site, "--yes", "--keep", "--lines", "change")
	clitest.Has(t, result.Out, "virtual_alias_maps = proxy:raft:virtual")
	clitest.Has(t, result.Err, "Postfix keeps reading hash:"+site+"/aliases")
}

// TestAdopt_Verify ensures that answers that differ are shown with their key and exit 1, and that aliases have to be
// in effect.
func TestAdopt_Verify(t *testing.T) {
	t.Parallel()
	site := newSite(t)
	n := clitest.StartAgent(t)
	text := "texthash:" + filepath.Join(site, "transport")
	other := filepath.Join(site, "other")
	if err := os.WriteFile(other, []byte("x.test smtp:[z.test]\n0x.test more\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	clitest.Has(t, n.OK("adopt", "--config-dir", site, "--verify", text+"=>"+text), "all answers are equal")
	r := n.Run("adopt", "--config-dir", site, "--verify", text+"=>texthash:"+other)
	if r.Code != cli.ExitNotFound || r.Err != "" {
		t.Errorf("exit %d, %s", r.Code, r.Err)
	}
	clitest.Has(t, r.Out, "DIFFER", `"x.test": `+text+` says "smtp:[y.test]", texthash:`+other+` says "smtp:[z.test]"`, `"X.TEST"`,
		`"0x.test": `+text+` says nothing`)
	r = n.Run("adopt", "--json", "--config-dir", site, "--verify", text+"=>texthash:"+other)
	if r.Code != cli.ExitNotFound {
		t.Errorf("exit %d, %s", r.Code, r.Err)
	}
	clitest.Has(t, r.Out, `"differ": 3`, `"postfix": null`)
	n.Fails(cli.ExitConfig, []string{"the agent has no alias for " + text, "postraft.cf"}, "adopt", "--config-dir", site,
		"--verify", text+"=>proxy:"+text)
}

// TestAdopt_Server ensures that a table on a server becomes a raft table that can follow it, with the same answers. A table
// stays as it is if its query does not say how to ask for all entries, until the operator does.
func TestAdopt_Server(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	site := newSite(t)
	pg := sqlkit.StartPostgreSQL(t)
	pg.Exec("CREATE TABLE alias (address text, goto text, active bool)",
		"INSERT INTO alias SELECT 'user' || n || '@example.com', 'box' || n || '@example.org', true FROM generate_series(1, 1000) n",
		"INSERT INTO alias VALUES ('two@example.com', 'b@x', true), ('two@example.com', 'a@x', true), ('off@example.com', 'x', false)")
	file := func(name, query string) string {
		t.Helper()
		path := filepath.Join(site, name)
		if err := os.WriteFile(path, []byte("hosts = "+pg.Address+"\nuser = mail\npassword = "+clitest.ServerPassword+"\ndbname = postgres\n"+
			query+"\n"), 0o640); err != nil {
			t.Fatal(err)
		}
		return path
	}
	whole := file("alias.cf", "query = SELECT goto FROM alias WHERE address = '%s' AND active")
	parts := file("parts.cf", "query = SELECT goto FROM alias WHERE address = '%u' || '@' || '%d'")
	main, err := os.ReadFile(filepath.Join(site, "main.cf"))
	if err != nil {
		t.Fatal(err)
	}
	main = append(main, "relocated_maps = proxy:pgsql:"+whole+" pgsql:"+parts+"\n"...)
	if err := os.WriteFile(filepath.Join(site, "main.cf"), main, 0o644); err != nil {
		t.Fatal(err)
	}
	n := clitest.StartAgent(t)
	out := n.OK("adopt", "--config-dir", site)
	clitest.Has(t, out, "proxy:raft:alias: to be made", "relocated_maps = proxy:raft:alias pgsql:"+parts, "stays: queried from a server",
		parts+" cannot be turned into a query for all entries: its query has %u, a part of the key; write a copy with dump_query to "+
			parts+".postraft", "source =\n    alias=pgsql:"+whole+".postraft\n")
	if _, err := os.Stat(whole + ".postraft"); err == nil {
		t.Error("a plan has written a file")
	}
	clitest.Has(t, n.OK("adopt", "--config-dir", site, "--yes"), "alias: 1001 added",
		"all answers are equal, 2001 of them a value")
	text, err := os.ReadFile(whole + ".postraft")
	if err != nil {
		t.Fatal(err)
	}
	clitest.Has(t, string(text), clitest.ServerPassword, "\ndump_query = SELECT address, goto FROM alias WHERE active\n")

	file("parts.cf.postraft", "dump_query = SELECT address, goto FROM alias")
	clitest.Has(t, n.OK("adopt", "--config-dir", site, "--yes"), "alias: 0 added, 0 changed, 0 removed, 1001 unchanged", "parts: 1002 added",
		"relocated_maps = proxy:raft:alias proxy:raft:parts")

	follower := clitest.StartAgent(t, "--source", "alias=pgsql:"+whole+".postraft")
	follower.Finds("alias", "two@example.com", "b@x,a@x")
	clitest.Has(t, follower.OK("adopt", "--config-dir", site), "    alias=pgsql:"+whole, "with the next sync", "s for alias")

	// Another relay has a query that returns the same rows today.
	elsewhere := newSite(t)
	own := filepath.Join(elsewhere, "alias.cf")
	clitest.WriteFile(t, own, append(clitest.ReadFile(t, whole), "query = SELECT goto FROM alias WHERE address = '%s' AND active AND 2 = 2\n"...))
	mainCF := filepath.Join(elsewhere, "main.cf")
	clitest.WriteFile(t, mainCF, append(clitest.ReadFile(t, mainCF), "relocated_maps = pgsql:"+own+"\n"...))
	adopt := []string{"adopt", "--config-dir", elsewhere, "--only", "pgsql:" + own}
	for _, flags := range [][]string{{"--yes"}, {"--yes", "--replace"}} {
		if r := follower.Run(append(adopt, flags...)...); r.Code == cli.ExitOK || !strings.Contains(r.Err, "selects its entries differently") {
			t.Errorf("%s: %+v", flags, r)
		}
	}
	if out := follower.OK(append(adopt, "--keep")...); strings.Contains(out, "source =") || !strings.Contains(out, "= proxy:raft:alias") {
		t.Errorf("with --keep: %s", out)
	}
	clitest.Has(t, follower.OK(append(adopt, "--name", "pgsql:"+own+"=own")...), "    own=pgsql:"+own)
}

// TestAdopt_ServerBlanks ensures that the answers are compared for keys as Postfix asks for them: without the blanks with which
// the server fills them. So a dump_query is noticed that keeps these blanks, and its table stays out of the lines. A value
// may have line breaks.
func TestAdopt_ServerBlanks(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	site := newSite(t)
	pg := sqlkit.StartPostgreSQL(t)
	pg.Exec("CREATE TABLE alias (address char(40), goto text)",
		"INSERT INTO alias VALUES ('a@example.com', 'x'), ('b@example.com', E'y\\r\\n\\nz\\n')")
	write := func(name, text string) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(site, name), []byte(text), 0o640); err != nil {
			t.Fatal(err)
		}
	}
	file := "hosts = " + pg.Address + "\nuser = mail\npassword = " + clitest.ServerPassword + "\ndbname = postgres\n" +
		"query = SELECT goto FROM alias WHERE address = '%s'\n"
	write("alias.cf", file)
	write("filled.cf", file)
	write("filled.cf.postraft", file+"dump_query = SELECT concat(address), goto FROM alias\n")
	write("main.cf", "relocated_maps = pgsql:"+site+"/alias.cf\ntransport_maps = pgsql:"+site+"/filled.cf\n")
	n := clitest.StartAgent(t)
	r := n.Run("adopt", "--config-dir", site, "--yes")
	if r.Code != cli.ExitNotFound || r.Err != "" {
		t.Errorf("exit %d, %s", r.Code, r.Err)
	}
	clitest.Has(t, r.Out, "all answers are equal, 4 of them a value", "filled: 4 of ", `"a@example.com": pgsql:`+site+`/filled.cf says "x"`)
	for flag, code := range map[string]int{"--lines=change": cli.ExitNotFound, "--lines=": 0} {
		r = n.Run("adopt", "--config-dir", site, flag)
		if r.Code != code || strings.Contains(r.Out, "= proxy:raft:filled") {
			t.Errorf("%s: exit %d, %s", flag, r.Code, r.Out)
		}
		clitest.Has(t, r.Out+r.Err, "relocated_maps = proxy:raft:alias", "left out", `"a@example.com"`)
	}
}

// TestAdopt_Empty ensures that a table that is empty in Postfix becomes an empty raft table, and not a missing one.
func TestAdopt_Empty(t *testing.T) {
	t.Parallel()
	site := newSite(t)
	if err := os.WriteFile(filepath.Join(site, "transport"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	n := clitest.StartAgent(t)
	clitest.Has(t, n.OK("adopt", "--config-dir", site, "--yes", "--only", "transport_maps"), "proxy:raft:transport: imported")
	if got := n.Object("table", "info", "transport")["entries"]; got != 0.0 {
		t.Errorf("the raft table has %v entries", got)
	}
}
