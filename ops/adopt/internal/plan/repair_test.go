package plan

import (
	"fmt"
	"maps"
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/verify"
	"postraft/ops/api"
	"postraft/ops/internal/relay/adopted"
)

// TestForApply_Reversion ensures that an original which a template has restored is imported again only if its raft table is gone, or
// if the operator asks for that.
func TestForApply_Reversion(t *testing.T) {
	const putBack = "stays: already a raft table"
	for name, test := range map[string]struct {
		options   Options
		isDropped bool
		want      []string
	}{
		"by default":    {want: []string{putBack, "becomes new"}},
		"--repair":      {options: Options{Repair: true}, want: []string{putBack, "no further tables"}},
		"dropped":       {options: Options{Repair: true}, isDropped: true, want: []string{"becomes t", "no further tables"}},
		"--replace":     {options: Options{Replace: true}, want: []string{"becomes t", "becomes new"}},
		"--except":      {options: Options{Except: []string{"hash:/v"}}, want: []string{"kept local", "becomes new"}},
		"--only again":  {options: Options{Only: []string{"hash:/v"}}, want: []string{putBack, "not selected"}},
		"the same name": {options: Options{Names: map[string]string{"hash:/v": "t"}}, want: []string{putBack, "becomes new"}},
		"another name":  {options: Options{Names: map[string]string{"hash:/v": "u"}}, want: []string{"becomes u", "becomes new"}},
	} {
		host := migratedHost(t, "virtual_alias_maps hash:/v=t\nmigrated\n", "virtual_alias_maps = hash:/v hash:/new")
		if test.isDropped {
			host.Agent.Status.Tables = nil
		}
		adopttest.WantLines(t, name, outcomes(mustPlanForApply(t, host, test.options)), test.want...)
	}
}

// TestForApply_Except ensures that an exception lasts until --only selects the table, and that a useless one is refused.
func TestForApply_Except(t *testing.T) {
	host := migratedHost(t, "virtual_alias_maps hash:/v=t\nmigrated\n", "transport_maps = hash:/own", "virtual_alias_maps = proxy:raft:t")
	host.Record = mustPlanForApply(t, host, Options{Except: []string{"transport_maps"}}).Wanted(nil).Record
	adopttest.WantLines(t, "a later run", outcomes(mustPlanForApply(t, host, Options{})), "kept local", "already")
	adopttest.WantLines(t, "--only", outcomes(mustPlanForApply(t, host, Options{Only: []string{"own"}})), "becomes own", "already")

	for word, want := range map[string]string{"typo": "no table", "hash:/v": "already migrated", "virtual_alias_maps": "already migrated"} {
		_, err := ForApply(host, Options{Except: []string{word}})
		adopttest.WantError(t, word, err, want)
	}
}

// TestPlan_CheckTablesExist ensures that Postfix is not connected to a missing table, unless the plan or Postfix creates it.
func TestPlan_CheckTablesExist(t *testing.T) {
	for line, want := range map[string]string{
		"virtual_alias_maps = proxy:raft:t":                "",
		"virtual_alias_maps = proxy:raft:gone hash:/other": "raft table gone",
		"virtual_alias_maps = proxy:raft:new hash:/new":    "",
		"address_verify_map = proxy:raft:cache":            "",
	} {
		adopttest.WantError(t, line, mustPlanForApply(t, migratedHost(t, "", line), Options{}).CheckTablesExist(), want)
	}
}

// TestPlan_AddLostSettings ensures that only the settings of earlier migrations return, and only those that their file lacks.
func TestPlan_AddLostSettings(t *testing.T) {
	host := migratedHost(t, "mirror lmdb:/m/t=t\nmigrated\n")
	host.Record.Aliases = map[string]string{"hash:/lost": "t", "hash:/present": "t"}
	host.Agent.Status.Mirrors = []api.MirrorState{{Table: "t", Target: "lmdb:/m/t"}, {Table: "t", Target: "lmdb:/own"}}
	host.Files = map[string][]byte{
		host.Agent.ConfigFile: []byte("mirror = t=lmdb:/m/t, t=lmdb:/own\n"),
		host.Agent.AdoptFile:  []byte("alias = hash:/present=t\n"),
	}
	var wanted Wanted
	adopttest.Must(t, mustPlanForApply(t, host, Options{}).AddLostSettings(t.Context(), nil, &wanted))
	if got := fmt.Sprint(wanted.NewSettings); got != "[{alias hash:/lost=t} {mirror t=lmdb:/m/t}]" {
		t.Errorf("the new settings are %s", got)
	}
}

// TestBack_FromTemplates ensures that a relay without a record is asked for its destinations, and then loses all parts of the migration.
func TestBack_FromTemplates(t *testing.T) {
	host := migratedHost(t, "",
		"service proxymap unix - - n - 1 postraft_proxymap",
		"alias_database = hash:/etc/t",
		"alias_maps = proxy:raft:t",
		"service local unix - n n - - local -o alias_maps=hash:/var/lib/postraft-mirrors/t")
	_, err := Back(host, Options{})
	adopttest.WantError(t, "without --name", err, "--name hash:/etc/t=t")

	p, err := Back(host, Options{Names: map[string]string{"hash:/etc/t": "t"}})
	adopttest.Must(t, err)
	values := p.WantedBack().Values
	if _, hasOverride := values["local/unix/alias_maps"]; hasOverride || values["alias_maps"] != "hash:/etc/t" {
		t.Errorf("the values are %q", values)
	}
	if len(p.ObsoleteMirrors()) != 1 || !p.Tables[0].IsAliasFile {
		t.Errorf("the obsolete mirrors are %v, and the table is %+v", p.ObsoleteMirrors(), p.Tables[0])
	}
}

// TestForApply_LostRecord ensures that the agent's knowledge replaces a deleted record, so that no outdated file is imported.
func TestForApply_LostRecord(t *testing.T) {
	host := migratedHost(t, "migrated\n", "debug_peer_list = hash:/v", "virtual_alias_maps = hash:/v")
	host.HasLostRecord = true
	host.Agent.Status.Mirrors = []api.MirrorState{{Table: "t", Target: "hash:/m/t"}, {Table: "t", Target: "hash:/by-hand/t"}}
	host.Files = map[string][]byte{host.Agent.AdoptFile: []byte("mirror = t=hash:/m/t\n")}
	adopttest.TrackOriginals(t, host, adopted.Original{AdoptedFile: api.AdoptedFile{Table: "t", Path: "/v"}})

	wanted := mustWant(t, host)
	if wanted.Values["debug_peer_list"] != "hash:/m/t" || wanted.Values["virtual_alias_maps"] != "proxy:raft:t" || len(wanted.NewSettings) > 0 {
		t.Errorf("the values are %q, and the new settings %q", wanted.Values, wanted.NewSettings)
	}
}

// TestBack_Mirrors ensures that the way back removes the migration's mirrors with their stamps, but none that the operator has set up.
func TestBack_Mirrors(t *testing.T) {
	host := migratedHost(t, "mirror pcre:/m/t=t\nheader_checks pcre:/checks=t\nmigrated\n",
		"header_checks = static:DUNNO, pipemap:{inline:{stamp=stamp},lmdb:/m/t.stamp},pcre:/m/t", "body_checks = pcre:/own")
	host.Agent.Status.Mirrors = []api.MirrorState{{Table: "t", Target: "pcre:/own"}}
	p, err := Back(host, Options{Apply: true})
	adopttest.Must(t, err)
	wanted := p.WantedBack()
	if wanted.Values["header_checks"] != "static:DUNNO, pcre:/checks" || wanted.Values["body_checks"] != "pcre:/own" {
		t.Errorf("the values are %q", wanted.Values)
	}
	adopttest.WantLines(t, "notes", wanted.Notes, "the mirror pcre:/m/t is removed")
}

// TestPlan_Redirect ensures that the plan describes a redirected table as main.cf will name it. A use that still counted as proxied would
// be verified through proxymap(8), which does not approve the new file.
func TestPlan_Redirect(t *testing.T) {
	p, err := Back(migratedHost(t, "virtual_alias_maps proxy:hash:/a=t\nmigrated\n", "virtual_alias_maps = proxy:raft:t"), Options{})
	adopttest.Must(t, err)
	table := p.Tables[0]
	p.Redirect(table, "/a.raft")
	if value := p.WantedBack().Values["virtual_alias_maps"]; value != "hash:/a.raft" || table.IsProxied() {
		t.Errorf("main.cf gets %s, which counts as proxied: %v", value, table.IsProxied())
	}
	if !maps.Equal(p.byName, map[string]*Table{"hash:/a.raft": table}) {
		t.Errorf("the tables by name are %v", p.byName)
	}
}

// TestPlan_FailedOriginal ensures that an original which fails its verification stops the way back, and with --force causes a warning.
func TestPlan_FailedOriginal(t *testing.T) {
	record := "transport_maps hash:/good=t\ntransport_maps hash:/bad=u\nmigrated\n"
	p, err := Back(migratedHost(t, record, "transport_maps = proxy:raft:t proxy:raft:u"), Options{})
	adopttest.Must(t, err)
	p.byName["hash:/bad"].Check = &verify.Check{Error: "it cannot be read"}
	adopttest.WantError(t, "by default", p.CheckOriginals(), "hash:/bad does not work")
	p.Options.Force = true
	adopttest.WantError(t, "--force", p.CheckOriginals(), "")
	adopttest.WantLines(t, "warnings", p.WantedBack().Warnings, "switched to hash:/bad")
}

// TestPlan_WantedFrontEnd ensures that the standby is turned on for every agent that supports it.
func TestPlan_WantedFrontEnd(t *testing.T) {
	for agent, want := range map[adopted.AgentPaths]FrontEnd{
		{AdoptFile: "/a", DataDir: observe.PackagedDataDir}: {HasStandby: true},
		{AdoptFile: "/a", DataDir: "/d"}:                    {HasStandby: true, DataDir: "/d"},
		{DataDir: "/d"}:                                     {},
	} {
		p := &Plan{Observed: &observe.Host{}, Options: Options{Apply: true}, Record: &adopted.Record{Agent: agent}}
		if got := *p.wantedFrontEnd(); got != want {
			t.Errorf("%+v: got %+v", agent, got)
		}
	}
}
