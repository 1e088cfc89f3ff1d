package plan

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/observe"
)

// listHost returns a migrated relay with the raft table t and the watched file hash:/lists.
func listHost(t *testing.T, lines ...string) *observe.Host {
	const record = "relay_recipient_maps hash:/t=t\npublished \"lists\" \"hash:/lists\"\nmigrated\n"
	services := []string{
		"service smtp inet n - n - - smtpd",
		"service cleanup unix n - n - 0 cleanup",
		"service rewrite unix - - n - - trivial-rewrite",
		"default rewrite_service_name = rewrite",
		"default cleanup_service_name = cleanup",
		"relay_domains = relay.test",
		"virtual_mailbox_domains = boxes.test",
		"virtual_alias_domains = aliases.test",
	}
	return migratedHost(t, record, append(services, lines...)...)
}

// wantWithLastTables returns what a run of adopt wants, which plans its steps twice.
func wantWithLastTables(t *testing.T, host *observe.Host, options Options) (*Plan, *Wanted) {
	t.Helper()
	p := mustPlanForApply(t, host, options)
	p.AddLastTables(nil)
	p.AddLastTables(nil)
	return p, p.Wanted(nil)
}

// TestAddLastTables ensures that a parameter gets an empty table only if it ends with a watched file, and if that table helps.
func TestAddLastTables(t *testing.T) {
	const recipients = "relay_recipient_maps = proxy:raft:t hash:/lists"
	for name, test := range map[string]struct {
		lines   []string
		options Options
		want    []string
	}{
		"after a watched file": {lines: []string{recipients}, want: []string{"last_relay_recipient"}},
		"in a repair":          {lines: []string{recipients}, options: Options{Repair: true}, want: []string{"last_relay_recipient"}},
		"behind a name":        {lines: []string{"mine = hash:/lists", "relay_recipient_maps = proxy:raft:t $mine"}, want: []string{"last_relay_recipient"}},
		"in two parameters": {
			lines: []string{"virtual_alias_maps = proxy:raft:t hash:/lists", "relay_recipient_maps = $virtual_alias_maps"},
			want:  []string{"last_relay_recipient", "last_virtual_alias"},
		},
		"before a raft table":    {lines: []string{"relay_recipient_maps = hash:/lists proxy:raft:t"}},
		"without any raft table": {lines: []string{"relay_recipient_maps = hash:/lists"}},
		"without domains":        {lines: []string{recipients, "relay_domains ="}},
		"after another file":     {lines: []string{recipients + " hash:/own"}},
		"if it would not help":   {lines: []string{recipients, "canonical_maps = $relay_recipient_maps"}},
		"if virtual(8) cannot have its mirror": {
			lines:   []string{"virtual_alias_maps = proxy:raft:t", "virtual_mailbox_maps = hash:/lists"},
			options: Options{NoMirrors: true},
		},
	} {
		t.Run(name, func(t *testing.T) {
			p, wanted := wantWithLastTables(t, listHost(t, test.lines...), test.options)
			adopttest.WantList(t, "the tables to create", slices.Sorted(slices.Values(p.MissingLastTables())), test.want)
			values := strings.Join(slices.Collect(maps.Values(wanted.Values)), "\n")
			adopttest.WantEqual(t, "the number of last tables in main.cf", strings.Count(values, "proxy:raft:last_"), len(test.want))
			adopttest.WantEqual(t, "the number of reasons", len(wanted.Reasons), len(test.want))
			adopttest.Must(t, p.CheckTablesExist())
		})
	}
}

// TestAddLastTables_NameIsTaken ensures that a table with entries is never appended, because Postfix would accept their addresses.
func TestAddLastTables_NameIsTaken(t *testing.T) {
	host := listHost(t, "relay_recipient_maps = proxy:raft:t hash:/lists")
	host.Agent.Status.Tables = append(host.Agent.Status.Tables, fsm.TableInfo{Name: "last_relay_recipient", Type: dict.TypeHash, Entries: 1})
	_, wanted := wantWithLastTables(t, host, Options{})
	adopttest.WantEqual(t, "the value", wanted.Values["relay_recipient_maps"], "proxy:raft:t hash:/lists, proxy:raft:last_relay_recipient_2")
}

// TestAddLastTables_Mirror ensures that virtual(8), which cannot open a raft table, gets a mirror of the last table.
func TestAddLastTables_Mirror(t *testing.T) {
	_, wanted := wantWithLastTables(t, listHost(t, "virtual_alias_maps = proxy:raft:t", "virtual_mailbox_maps = hash:/lists"), Options{})
	adopttest.WantEqual(t, "the option", wanted.Values["virtual/unix/virtual_mailbox_maps"], "hash:/lists,lmdb:/m/last_virtual_mailbox")
	adopttest.WantList(t, "the agent's settings", wanted.NewSettings,
		[]observe.AgentSetting{{Name: "mirror", Value: "last_virtual_mailbox=lmdb:/m/last_virtual_mailbox"}})
}

// TestRevert_LastTable ensures that a revert removes a last table without a trace, unless the operator names a file for its entries.
func TestRevert_LastTable(t *testing.T) {
	const param = "relay_recipient_maps"
	for _, list := range []string{"hash:/lists", "hash:/a, hash:/lists,"} {
		revert, err := ForRevert(listHost(t, param+" = "+withLastTable(list, "last_relay_recipient")), Options{})
		adopttest.Must(t, err)
		adopttest.WantEqual(t, param, revert.Wanted().Values[param], list)
		adopttest.WantList(t, "the last tables", revert.LastTables, []string{"last_relay_recipient"})
		adopttest.WantError(t, "with entries", revert.CheckLastTableEmpty("last_relay_recipient", 1), "has entries")
	}

	host := listHost(t, param+" = hash:/lists, proxy:raft:last_relay_recipient")
	revert, err := ForRevert(host, Options{Names: map[string]string{"hash:/kept": "last_relay_recipient"}})
	adopttest.Must(t, err)
	adopttest.WantEqual(t, param, revert.Wanted().Values[param], "hash:/lists, hash:/kept")
}
