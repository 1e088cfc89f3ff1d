package adopt

// These tests compare whole plans with the files in testdata/plans. Each file has what "adopt --json" and "adopt --lines" print for one
// relay, and the record that the run would write. After a deliberate change, run the tests with UPDATE_GOLDEN=1, and read the difference.

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/baseline"
	"postraft/ops/adopt/internal/diff"
)

// TestRelay_RecordedMigrations ensures that first migrations and repairs are planned as recorded.
func TestRelay_RecordedMigrations(t *testing.T) {
	agent := adopttest.Agent(t) // It has no tables. Only --watch asks it for one.
	for name, test := range map[string]struct {
		site    adopttest.Site
		options Options
	}{
		"first":       {site: adopttest.PlainSite()},
		"first-alias": {site: adopttest.PlainSite(), options: Options{Alias: true, NoMirrors: true}},
		"first-watch": {site: adopttest.PlainSite(), options: Options{Watch: []string{"virtual"}, Except: []string{"alias_maps"}}},
		"drift":       {site: adopttest.DriftedSite(), options: Options{Repair: true}},
		"lost-record": {site: adopttest.DriftedSite().WithoutRecord()},
		"retyped":     {site: adopttest.SiteChangedToLMDB(), options: Options{Repair: true}},
		"later-watch": {site: adopttest.MigratedSite(), options: Options{Watch: []string{"nets"}}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			relay := inspect(t, test.site)
			relay.config.Agent = agent
			p, err := relay.NewMigration(test.options)
			adopttest.Must(t, err)
			adopttest.Must(t, p.Load(t.Context(), silentPostfix()))
			steps, err := p.Steps(t.Context())
			adopttest.Must(t, err)
			wantRecorded(t, name, describePlan(t, &p.Plan.Baseline, p.Tables(), steps))
		})
	}
}

// TestRelay_RecordedByHand ensures that the commands for a migration by hand are as recorded.
func TestRelay_RecordedByHand(t *testing.T) {
	for name, site := range map[string]adopttest.Site{"by-hand": adopttest.PlainSite(), "by-hand-drift": adopttest.DriftedSite()} {
		t.Run(name, func(t *testing.T) {
			relay := inspect(t, site)
			p, err := relay.NewMigrationByHand(Options{Only: []string{"virtual_alias_maps", "mynetworks"}})
			adopttest.Must(t, err)
			adopttest.Must(t, p.Load(t.Context(), silentPostfix()))
			steps, err := p.StepsByHand(t.Context())
			adopttest.Must(t, err)
			wantRecorded(t, name, describePlan(t, &p.Plan.Baseline, p.Tables(), steps))
		})
	}
}

// TestRelay_RecordedReverts ensures that reverts are planned as recorded.
func TestRelay_RecordedReverts(t *testing.T) {
	for name, test := range map[string]struct {
		site  adopttest.Site
		names map[string]string
	}{
		"leave":         {site: adopttest.MigratedSite()},
		"leave-drift":   {site: adopttest.DriftedSite()},
		"leave-retyped": {site: adopttest.SiteChangedToLMDB()},
		"leave-lost-record": {
			site:  adopttest.DriftedSite().WithoutRecord(),
			names: map[string]string{"hash:/new/aliases": "aliases", "mysql:/new/routes.cf": "routes"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			relay := inspect(t, test.site)
			p, err := relay.NewRevert(Options{Names: test.names})
			adopttest.Must(t, err)
			wantRecorded(t, name, describePlan(t, &p.Plan.Baseline, p.Tables(), p.StepsByHand()))
		})
	}
}

// describePlan returns all that a plan shows to the operator or changes on the host.
func describePlan(t *testing.T, base *baseline.Baseline, tables []*Table, steps *Steps) string {
	var text strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)

	fmt.Fprintf(&text, "== mirrors\nnew ones in %q\n", base.MirrorDir)
	for _, mirror := range base.Mirrors {
		fmt.Fprintf(&text, "%s=%s\n", mirror.Table, mirror.Target)
	}
	fmt.Fprintln(&text, "== tables")
	for _, table := range tables {
		adopttest.Must(t, encoder.Encode(table))
	}
	fmt.Fprintln(&text, "== steps")
	encoder.SetIndent("", "  ")
	adopttest.Must(t, encoder.Encode(steps))
	fmt.Fprintf(&text, "== template\n%s\n", strings.Join(diff.TemplateLines(base, steps), "\n"))

	if change := steps.Edits; change != nil {
		fmt.Fprintln(&text, "== settings that the agent loses")
		for _, setting := range change.RemovedSettings {
			fmt.Fprintf(&text, "%s = %s\n", setting.Name, setting.Value)
		}
		fmt.Fprintf(&text, "== record\n%s", change.Record.Bytes())
	}
	return adopttest.WithPlaceholders(text.String(), base.Settings.Value("config_directory"))
}

// wantRecorded compares a text with its file in testdata/plans.
func wantRecorded(t *testing.T, name, text string) {
	t.Helper()
	adopttest.WantRecorded(t, filepath.Join("testdata", "plans", name+".txt"), text)
}
