package apply

// These tests compare whole runs of a migration or a revert with the files in testdata/runs. Each file lists, in their order, the stages, the
// changes of files, the commands for Postfix and the requests that change something in the agent. It ends with the outcome. After a
// deliberate change, run the tests with UPDATE_GOLDEN=1, and read the difference.
//
// The name of a case is the name of its file. "first" is a first migration, "later" a repeated one with other options, and "leave" a revert.
// In "first-unfillable", the agent cannot fill a fallback copy, which is the raft table that answers while an SQL server is down.

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"postraft/dict/base/testkit"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/diff"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/opstest"
)

// lastStageReload is the number of the "postfix reload" in the last stage. Before it, the stage "switch" reloads twice, "prepare" once,
// and either "add" or "release" once. A failure at this point makes the rollback undo every stage.
const lastStageReload = 5

// TestRelay_RecordedMigrations ensures that migrations, repairs and their failures take the recorded steps in the recorded order.
func TestRelay_RecordedMigrations(t *testing.T) {
	scriptPath := installFakePostfixScript(t)
	for name, test := range map[string]struct {
		site    adopttest.Site
		options plan.Options
		faults  faults
		isShort bool // make test runs only these
	}{
		"first":            {site: adopttest.PlainSite(), isShort: true},
		"first-stopped":    {site: adopttest.PlainSite(), faults: faults{isPostfixStopped: true}},
		"first-fails":      {site: adopttest.PlainSite(), faults: faults{failingReload: lastStageReload}},
		"first-busy":       {site: adopttest.PlainSite(), faults: faults{hasLongSession: true}},
		"first-unfillable": {site: adopttest.PlainSite(), faults: faults{cannotFillFallback: true}, isShort: true},
		"first-detached":   {site: adopttest.PlainSite(), faults: faults{isFrontEndDetached: true}},
		"first-watch": {
			site:    adopttest.PlainSite(),
			options: plan.Options{Watch: []string{"virtual"}, Except: []string{"alias_maps"}},
			isShort: true,
		},
		"again":        {site: adopttest.MigratedSite()},
		"drift":        {site: adopttest.DriftedSite(), options: plan.Options{Repair: true}},
		"new-type":     {site: adopttest.SiteChangedToLMDB(), options: plan.Options{Repair: true}},
		"later-watch":  {site: adopttest.MigratedSite(), options: plan.Options{Watch: []string{"nets"}, Keep: true}, isShort: true},
		"later-except": {site: adopttest.MigratedSite(), options: plan.Options{Except: []string{"relocated_maps"}}},
		"mistyped":     {site: mistypedSite(), options: plan.Options{Repair: true}},
	} {
		t.Run(name, func(t *testing.T) {
			if !test.isShort {
				testkit.Long(t)
			}
			t.Parallel()
			recorder := newRecorder(t, scriptPath, test.site, test.faults)
			relay := recorder.openRelay()
			p, err := plan.ForApply(relay.Host, test.options)
			adopttest.Must(t, err)
			adopttest.Must(t, p.Load(t.Context(), relay.postfix))
			steps, err := diff.ForApply(t.Context(), p, relay.config.Agent, relay.config.Steps)
			adopttest.Must(t, err)

			recorder.transcript.start()
			outcome, err := relay.Migrate(t.Context(), p, steps)
			adopttest.WantRecorded(t, filepath.Join("testdata", "runs", name+".txt"), recorder.transcript.finish(outcome, err))
		})
	}
}

// TestRelay_RecordedReverts ensures that reverts and their failures take the recorded steps in the recorded order.
func TestRelay_RecordedReverts(t *testing.T) {
	scriptPath := installFakePostfixScript(t)
	for name, test := range map[string]struct {
		site    adopttest.Site
		faults  faults
		isShort bool // make test runs only these
	}{
		"leave":            {site: adopttest.MigratedSite(), isShort: true},
		"leave-stopped":    {site: adopttest.MigratedSite(), faults: faults{isPostfixStopped: true}},
		"leave-agent-down": {site: adopttest.MigratedSite(), faults: faults{isAgentDown: true}},
		"leave-fails":      {site: adopttest.MigratedSite(), faults: faults{failingReload: lastStageReload}},
		"leave-busy":       {site: adopttest.MigratedSite(), faults: faults{hasLongSession: true}},
		"leave-detached":   {site: adopttest.MigratedSite(), faults: faults{isFrontEndDetached: true}},
		"leave-damaged":    {site: adopttest.MigratedSite(), faults: faults{isFrontEndDamaged: true}},
		"leave-drift":      {site: adopttest.DriftedSite()},
		"leave-new-type":   {site: adopttest.SiteChangedToLMDB()},
		"leave-mistyped":   {site: mistypedSite()},
		"leave-watched":    {site: watchedSite()},
		"leave-unmigrated": {site: adopttest.PlainSite()},
	} {
		t.Run(name, func(t *testing.T) {
			if !test.isShort {
				testkit.Long(t)
			}
			t.Parallel()
			recorder := newRecorder(t, scriptPath, test.site, test.faults)
			relay := recorder.openRelay()
			revert, err := plan.ForRevert(relay.Host, plan.Options{Apply: true})
			adopttest.Must(t, err)
			simulateExport(revert)
			steps := diff.ForRevert(revert, relay.config.Steps)

			recorder.transcript.start()
			outcome, err := relay.Revert(t.Context(), revert, steps)
			adopttest.WantRecorded(t, filepath.Join("testdata", "runs", name+".txt"), recorder.transcript.finish(outcome, err))
		})
	}
}

// TestRelay_MigrateKeepsMirrorForOldSessions ensures that an obsolete mirror stays for as long as an old process of Postfix may open it.
func TestRelay_MigrateKeepsMirrorForOldSessions(t *testing.T) {
	recorder := newRecorder(t, installFakePostfixScript(t), adopttest.MigratedSite(), faults{hasLongSession: true})
	relay := recorder.openRelay()
	p, err := plan.ForApply(relay.Host, plan.Options{Watch: []string{"nets"}, Keep: true})
	adopttest.Must(t, err)
	adopttest.Must(t, p.Load(t.Context(), relay.postfix))
	steps, err := diff.ForApply(t.Context(), p, relay.config.Agent, relay.config.Steps)
	adopttest.Must(t, err)
	adopttest.WantEqual(t, "the number of obsolete mirrors", len(p.ObsoleteMirrors()), 1)

	recorder.transcript.start()
	_, err = relay.Migrate(t.Context(), p, steps)

	adopttest.Must(t, err)
	for _, name := range []string{"data-mirrors/nets", "data-mirrors/nets.stamp.db"} {
		_, err := os.Stat(recorder.files.path(name))
		adopttest.Must(t, err)
	}
}

// mistypedSite is a migrated site whose front end cannot start, because master.cf gives it an unknown option.
func mistypedSite() adopttest.Site {
	site := adopttest.MigratedSite()
	site.MasterCF = strings.ReplaceAll(site.MasterCF, "--standby", "--stand-by")
	return site
}

// watchedSite is a migrated site whose agent also imports a file that Postfix reads.
func watchedSite() adopttest.Site {
	site := adopttest.MigratedSite()
	site.MainCF += "relay_recipient_maps = texthash:DIR/lists\n"
	site.Record.WatchedFiles = map[string]string{"lists": "texthash:DIR/lists"}
	site.AgentSettings += "watch_file = lists=DIR/lists\n"
	return site
}

// simulateExport stands in for package exporter, which runs before a real revert. Each file gets an empty content. Each SQL table gets a test
// key and the prefix "proxy:", so that the revert tests the table through proxymap(8).
func simulateExport(revert *plan.Revert) {
	for _, table := range revert.Tables {
		if load.IsServerTable(table.Name) {
			table.ProbeKeys = []string{"example.com"}
			table.Uses[0].Proxied = true
		} else {
			table.Source = &load.Source{All: opstest.Pairs()}
		}
	}
}
