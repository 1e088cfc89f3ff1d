package plan

import (
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/migration"
)

// partlyMigratedHost returns a host on which hash:/virtual has become a raft table, while hash:/routes is still a local file.
func partlyMigratedHost(t *testing.T) *observe.Host {
	return testRelay{
		config:     []string{"transport_maps = hash:/routes", "virtual_alias_maps = proxy:raft:users"},
		record:     recordOf(migration.Replacement{Parameter: "virtual_alias_maps", Original: "hash:/virtual", RaftTable: "users"}),
		raftTables: []string{"users"},
	}.host(t)
}

// TestForApply_ExceptLasts ensures that later runs remember --except, until --only selects the table.
func TestForApply_ExceptLasts(t *testing.T) {
	host := partlyMigratedHost(t)
	firstRun := mustPlanForApply(t, host, Options{Except: []string{"transport_maps"}})
	host.Record = wantedWithoutImports(firstRun).Record
	users := fate{table: "raft:users", skippedBecause: "already a raft table"}

	withoutOptions := mustPlanForApply(t, host, Options{})
	wantFates(t, withoutOptions, fate{table: "hash:/routes", skippedBecause: "kept local by --except"}, users)

	withOnly := mustPlanForApply(t, host, Options{Only: []string{"routes"}})
	wantFates(t, withOnly, fate{table: "hash:/routes", importedAs: "routes"}, users)
}

// TestForApply_UselessExcept ensures that an --except which can keep no table local is refused.
func TestForApply_UselessExcept(t *testing.T) {
	const tooLate = "it is already migrated; migrate back with --leave, which writes the current entries to its file, " +
		"and then repeat this command"
	for name, test := range map[string]struct {
		except    string
		wantError string
	}{
		"an unknown name":      {except: "typo", wantError: "--except typo: no table or table parameter has this name"},
		"a migrated table":     {except: "hash:/virtual", wantError: "--except hash:/virtual: " + tooLate},
		"a migrated parameter": {except: "virtual_alias_maps", wantError: "--except virtual_alias_maps: " + tooLate},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := ForApply(partlyMigratedHost(t), Options{Except: []string{test.except}})
			adopttest.WantFailure(t, err, test.wantError)
		})
	}
}

// TestPlan_SelectionWarnings ensures that --only causes a warning exactly if it is accepted, but has no effect.
func TestPlan_SelectionWarnings(t *testing.T) {
	for only, want := range map[string][]string{
		"transport_maps":          nil,
		"virtual_alias_maps":      nil,
		"users":                   nil,
		"hash:/virtual":           nil,
		"smtp_sasl_password_maps": {"--only smtp_sasl_password_maps selects no table to migrate; static:(hidden) stays local: "},
		"moved":                   {"--only moved selects no table to migrate; Postfix no longer uses that table"},
	} {
		host := testRelay{
			config: []string{"transport_maps = hash:/routes", "virtual_alias_maps = proxy:raft:users", "smtp_sasl_password_maps = static:a:b"},
			record: recordOf(
				migration.Replacement{Parameter: "virtual_alias_maps", Original: "hash:/virtual", RaftTable: "users"},
				migration.Replacement{Parameter: "relocated_maps", Original: "hash:/moved", RaftTable: "moved"}),
			raftTables: []string{"users", "moved"},
		}.host(t)

		p := mustPlanForApply(t, host, Options{Only: []string{only}})

		adopttest.WantLines(t, only, p.SelectionWarnings(), want...)
	}
}
