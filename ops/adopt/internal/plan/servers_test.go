package plan

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/migration"
	"postraft/ops/opstest/hosttest"
)

// An SQL table that no raft table replaces can get a fallback copy, which answers while the server is down. The table then also gets the
// prefix proxy:, so that its lookups pass through the agent.

// sqlTable returns the name of a table, mysql:DIR/users.cf, whose file exists. No test contacts its server.
func sqlTable(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "users.cf")
	hosttest.WriteOldFile(t, path, "hosts = unix:"+path+".socket\ndbname = mail\nquery = SELECT v FROM users WHERE k = '%s'\n", 0o644)
	return "mysql:" + path
}

// unmigratedHost returns a host with these lines in main.cf, whose agent supports fallback copies.
func unmigratedHost(t *testing.T, mainCF ...string) *observe.Host {
	const noRecord = ""
	host := adopttest.Host(t, noRecord, mainCF...)
	adopttest.AddAgent(t, host)
	return host
}

// TestFallback_SelectedByOptions ensures that the options select fallback copies as they select tables to import.
func TestFallback_SelectedByOptions(t *testing.T) {
	table := sqlTable(t)
	for name, test := range map[string]struct {
		options      Options
		wantFallback bool
	}{
		"by default":                 {options: Options{}, wantFallback: true},
		"--only names it":            {options: Options{Only: []string{table}}, wantFallback: true},
		"--only names another table": {options: Options{Only: []string{"other"}}, wantFallback: false},
		"--except names it":          {options: Options{Except: []string{table}}, wantFallback: false},
		"--repair adds nothing new":  {options: Options{Repair: true}, wantFallback: false},
	} {
		t.Run(name, func(t *testing.T) {
			host := unmigratedHost(t, "virtual_mailbox_maps = "+table, "transport_maps = hash:/other")
			wanted := wantedWithoutImports(mustPlanForApply(t, host, test.options))
			adopttest.WantEqual(t, "has a fallback copy", wanted.Record.Fallbacks[table] != "", test.wantFallback)
			adopttest.WantEqual(t, "has the prefix", wanted.Values["virtual_mailbox_maps"] == "proxy:"+table, test.wantFallback)
		})
	}
}

// TestFallback_UselessInParameter ensures that a table gets no fallback copy where Postfix would never ask it.
func TestFallback_UselessInParameter(t *testing.T) {
	table := sqlTable(t)
	for name, test := range map[string]struct{ parameter string }{
		"a raft table is going to replace it": {parameter: "virtual_alias_maps"},
		"commands read it without proxymap":   {parameter: "debug_peer_list"},
		"its only reader refuses proxymap":    {parameter: "virtual_uid_maps"},
	} {
		t.Run(name, func(t *testing.T) {
			host := unmigratedHost(t, test.parameter+" = "+table, "transport_maps = hash:/other")
			wanted := wantedWithoutImports(mustPlanForApply(t, host, Options{}))
			adopttest.WantEqual(t, "the fallback copy", wanted.Record.Fallbacks[table], "")
			adopttest.WantEqual(t, test.parameter, wanted.Values[test.parameter], table)
		})
	}
}

// TestFallback_LaterRuns ensures that a fallback copy lasts until the operator ends it, and that its prefix and settings then go too.
func TestFallback_LaterRuns(t *testing.T) {
	table := sqlTable(t)
	host := unmigratedHost(t, "virtual_mailbox_maps = "+table)
	firstRun := wantedWithoutImports(mustPlanForApply(t, host, Options{}))

	// The host is now as the first run leaves it.
	host.Record = firstRun.Record
	host.Settings = adopttest.Settings(t, "virtual_mailbox_maps = proxy:"+table)

	wantRemoved := func(t *testing.T, wanted *Wanted) {
		t.Helper()
		adopttest.WantEqual(t, "virtual_mailbox_maps", wanted.Values["virtual_mailbox_maps"], table)
		adopttest.WantList(t, "the agent's obsolete settings", wanted.ObsoleteSettings, firstRun.NewSettings)
	}
	t.Run("--repair keeps it", func(t *testing.T) {
		p := mustPlanForApply(t, host, Options{Repair: true})
		adopttest.WantEqual(t, "the record", string(wantedWithoutImports(p).Record.Bytes()), string(firstRun.Record.Bytes()))
		adopttest.WantEqual(t, "loses the prefix", p.LosesPrefix(), false)
		adopttest.WantEqual(t, "the number of obsolete copies", len(p.ObsoleteFallbacks()), 0)
	})
	t.Run("--except removes it", func(t *testing.T) {
		p := mustPlanForApply(t, host, Options{Except: []string{table}})
		adopttest.WantEqual(t, "loses the prefix", p.LosesPrefix(), true)
		wantRemoved(t, wantedWithoutImports(p))
	})
	t.Run("undoing the migration removes it", func(t *testing.T) {
		p, err := ForRevert(host, Options{})
		adopttest.Must(t, err)
		wantRemoved(t, p.Wanted())
	})
}

// TestFallback_RecordsApproval ensures that the record claims an approval, which a revert removes, unless the operator has written it.
func TestFallback_RecordsApproval(t *testing.T) {
	table := sqlTable(t)
	for approved, wantRecorded := range map[string]bool{
		table:                 false,
		"mysql:$dir/users.cf": false,
		table + ".old":        true,
	} {
		dir := filepath.Dir(strings.TrimPrefix(table, "mysql:"))
		host := unmigratedHost(t, "virtual_mailbox_maps = "+table, "dir = "+dir, "proxy_read_maps = proxy:"+approved)
		record := wantedWithoutImports(mustPlanForApply(t, host, Options{})).Record
		isRecorded := slices.Contains(record.Prefixes, migration.Prefix{Parameter: "proxy_read_maps", Table: table})
		adopttest.WantEqual(t, "is recorded beside "+approved, isRecorded, wantRecorded)
	}
}

// scriptedDaemon stands for trivial-rewrite(8). It notes each refused login in a file beside itself.
const scriptedDaemon = `#!/bin/sh
PATH=/usr/bin:/bin
file=$(echo "$@" | sed 's/.*relocated_maps=mysql:\([^,]*\),.*/\1/')
if grep -q 'password = wrong' "$file"; then echo refused >>"$0.log"; exit 1; fi
if grep -q 'FROM missing' "$file"; then exit 1; fi
printf 'flags\0000\000\000'
`

// TestPlan_TryServers ensures that a refused login is not repeated, and that a failing query does not count against other tables.
func TestPlan_TryServers(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	dir := t.TempDir()
	daemon := filepath.Join(dir, "trivial-rewrite")
	hosttest.WriteOldFile(t, daemon, scriptedDaemon, 0o755)
	var names []string
	wantAnswers := map[string]bool{}
	for i, table := range []struct {
		password, from string
		answers        bool
	}{
		{password: "wrong", from: "users"},
		{password: "right", from: "missing"},
		{password: "wrong", from: "aliases"},
		{password: "right", from: "users", answers: true},
		{password: "wrong", from: "domains"},
	} {
		path := filepath.Join(dir, fmt.Sprintf("table%d.cf", i))
		const format = "hosts = unix:%s/socket\ndbname = mail\npassword = %s\nquery = SELECT v FROM %s WHERE k = '%%s'\n"
		hosttest.WriteOldFile(t, path, fmt.Sprintf(format, dir, table.password, table.from), 0o644)
		names = append(names, "mysql:"+path)
		wantAnswers["mysql:"+path] = table.answers
	}

	host := unmigratedHost(t, "daemon_directory = "+dir, "virtual_mailbox_maps = "+strings.Join(names, " "))
	p := mustPlanForApply(t, host, Options{})
	p.tryServers(t.Context())
	for name, want := range wantAnswers {
		adopttest.WantEqual(t, "the server answers for "+name, findTable(p.Tables, name).ServerAnswers, want)
	}
	refusals, err := os.ReadFile(daemon + ".log")
	adopttest.Must(t, err)
	adopttest.WantEqual(t, "the refused logins", string(refusals), "refused\n")
}
