package plan

import (
	"maps"
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/migration"
)

// TestPlan_WantedForManualEdits ensures that a preview, whose plan has mirrors, prints the same changes as "adopt --yes", which has none.
func TestPlan_WantedForManualEdits(t *testing.T) {
	for name, test := range map[string]struct {
		relay testRelay
		want  map[string]string // the parameters that change
	}{
		"a table stays where it requires a mirror": {
			relay: testRelay{config: []string{"alias_maps = hash:/aliases hash:/both", "virtual_alias_maps = hash:/both"}},
			want:  map[string]string{"virtual_alias_maps": "proxy:raft:both"},
		},
		"a table gets the name that --apply gives it": {
			relay: testRelay{config: []string{"alias_maps = hash:/etc/aliases", "virtual_alias_maps = hash:/etc/postfix/aliases"}},
			want:  map[string]string{"virtual_alias_maps": "proxy:raft:postfix_aliases"},
		},
		"a template has restored an original": {
			relay: testRelay{
				config:     []string{"virtual_alias_maps = hash:/virtual", "relocated_maps = proxy:raft:moved"},
				record:     recordOf(migration.Replacement{Parameter: "virtual_alias_maps", Original: "hash:/virtual", RaftTable: "people"}),
				raftTables: []string{"people", "moved"},
			},
			want: map[string]string{"virtual_alias_maps": "proxy:raft:people"},
		},
		"the prefix of a fallback copy stays": {
			relay: testRelay{
				config: []string{"virtual_alias_maps = proxy:mysql:/alias.cf hash:/virtual"},
				record: migration.Record{
					State:     migration.Migrated,
					Fallbacks: map[string]string{"mysql:/alias.cf": "fallback.alias"},
					Prefixes:  []migration.Prefix{{Parameter: "virtual_alias_maps", Table: "mysql:/alias.cf"}},
				},
			},
			want: map[string]string{"virtual_alias_maps": "proxy:mysql:/alias.cf proxy:raft:virtual"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			host := test.relay.host(t)
			for _, options := range []Options{{Apply: true}, {Apply: false}} {
				p, err := New(host, options)
				adopttest.Must(t, err)
				var files []*Table
				for _, table := range p.Shared() {
					if table.Name.Type == "hash" {
						files = append(files, table)
					}
				}

				changed := p.WantedForManualEdits(files).Values
				maps.DeleteFunc(changed, func(name, value string) bool { return host.Settings.ByName[name].Raw == value })
				if !maps.Equal(changed, test.want) {
					t.Errorf("with Apply = %t, the changes are %v, want %v", options.Apply, changed, test.want)
				}
			}
		})
	}
}

// TestPlan_Unsyncable ensures that a table whose source only the operator can configure is in the commands, but not in what --apply does.
func TestPlan_Unsyncable(t *testing.T) {
	host := testRelay{config: []string{"virtual_alias_maps = mysql:/alias.cf"}}.host(t)
	host.Agent.ConfigFile = "/dev/null"
	p := mustPlanForApply(t, host, Options{})

	adopttest.WantEqual(t, "by hand", p.WantedForManualEdits(p.Verified()).Values["virtual_alias_maps"], "proxy:raft:alias")
	adopttest.WantEqual(t, "with --apply", p.Wanted(p.Applicable()).Values["virtual_alias_maps"], "mysql:/alias.cf")
	adopttest.WantLines(t, "the advice", p.Tables[0].Advice, "only by hand")

	p.ExcludeUnsyncable()
	wantFates(t, p, fate{table: "mysql:/alias.cf", skippedBecause: "the agent needs a source for it, but the agent has no configuration file"})
}

// TestPlan_FilesLeftByHand ensures that the operator learns of shared files that the commands leave local for lack of a mirror.
func TestPlan_FilesLeftByHand(t *testing.T) {
	host := testRelay{
		config: []string{
			"alias_maps = hash:/aliases hash:/own",
			"virtual_mailbox_maps = hash:/boxes",
			"virtual_alias_maps = hash:/virtual",
		},
		raftTables: []string{"aliases", "mx_boxes", "virtual"},
	}.host(t)
	for _, options := range []Options{{Apply: true}, {Apply: false}} {
		p, err := New(host, options)
		adopttest.Must(t, err)
		adopttest.WantLines(t, "the advice", p.WantedForManualEdits(p.Shared()).Advice, "keeps reading hash:/aliases, hash:/boxes, which")
	}
}
