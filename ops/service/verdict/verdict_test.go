package verdict_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"postraft/ops/api"
	"postraft/ops/service/verdict"
)

// failingTable returns the two warnings about a table whose database has been failing for some time.
func failingTable(table, database string, age time.Duration) []api.Warning {
	origin := api.Origin{Kind: api.OriginDatabase, Name: database}
	return []api.Warning{
		{Kind: api.WarnTask, Setting: "source", Table: table, Origin: origin, Since: time.Now().Add(-age)},
		{Kind: api.WarnStaleTable, Table: table, Impact: api.ImpactNewDeferred},
	}
}

// TestIncidents ensures that each cause is one incident with the worst impact of its warnings, and that the worst comes first.
func TestIncidents(t *testing.T) {
	noLeader := []api.Warning{{Kind: api.WarnNoLeader}, {Kind: api.WarnUnreachable, Nodes: []string{"mx2"}}}
	reload := []api.Warning{{Kind: api.WarnDeferred}}
	for name, test := range map[string]struct {
		warnings   []api.Warning
		obstacleIn string // a database
		isNotReady bool
		want       []api.Impact
	}{
		"healthy": {},
		"two databases, of which mail needs the second": {
			warnings:   slices.Concat(failingTable("a", "one", 0), failingTable("b", "one", 0), failingTable("c", "two", 0)),
			obstacleIn: "two",
			want:       []api.Impact{api.ImpactDeferred, api.ImpactNewDeferred},
		},
		"a stale table that rejects": {
			warnings: append(failingTable("a", "one", 0), api.Warning{Kind: api.WarnStaleRejects}),
			want:     []api.Impact{api.ImpactRejected},
		},
		"a sync that fails for lack of a leader": {
			warnings: slices.Concat(noLeader, failingTable("a", "one", 0)),
			want:     []api.Impact{api.ImpactNewDeferred},
		},
		"a database that has failed before the leader": {
			warnings: slices.Concat(noLeader, failingTable("a", "one", time.Hour)),
			want:     []api.Impact{api.ImpactNewDeferred, api.ImpactOutdated},
		},
		"no answers without a leader":  {warnings: noLeader, isNotReady: true, want: []api.Impact{api.ImpactDeferred}},
		"no answers without a warning": {isNotReady: true, want: []api.Impact{api.ImpactDeferred}},
		"a reload that must wait": {
			warnings: append([]api.Warning{{Kind: api.WarnMissingTable}}, reload...),
			want:     []api.Impact{api.ImpactDeferred},
		},
		"a reload that is due": {warnings: reload, want: []api.Impact{api.ImpactUnknown}},
	} {
		var status api.Status
		status.Ready = !test.isNotReady
		status.Staleness = time.Minute
		status.Dependencies = []api.Dependency{{Without: test.obstacleIn, Obstacles: []api.Obstacle{{Table: "mysql:/etc/a.cf"}}}}
		status.SetWarnings(test.warnings)

		var got []api.Impact
		for _, incident := range verdict.Incidents(status) {
			got = append(got, incident.Impact)
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

// TestIncidents_MailWaitsInQueue ensures that the verdict does not say that mail to existing recipients is accepted if its delivery needs
// the database.
func TestIncidents_MailWaitsInQueue(t *testing.T) {
	delays := api.Obstacle{Table: "mysql:/boxes.cf", DelaysOnly: true}
	defers := api.Obstacle{Table: "mysql:/alias.cf"}
	for want, obstacles := range map[string][]api.Obstacle{
		"may wait in the queue because of mysql:/boxes.cf": {delays},
		"mail is deferred because of mysql:/alias.cf":      {delays, defers},
	} {
		var status api.Status
		status.Ready = true
		status.Dependencies = []api.Dependency{{Without: "one", Obstacles: obstacles}}
		status.SetWarnings(failingTable("a", "one", 0))

		got := verdict.Incidents(status)[0]
		if got.Impact != api.ImpactDeferred || !strings.Contains(got.Mail, want) {
			t.Errorf("got %+v, want %q", got, want)
		}
	}
}

// TestIncidents_FullDisk ensures that a disk is one incident with everything that follows from it, on its own node and on the others.
func TestIncidents_FullDisk(t *testing.T) {
	readByMX3 := failingTable("a", "one", time.Hour)
	readByMX3[0].Nodes = []string{"mx3"}
	readByMX3[0].Origin = api.Origin{Kind: api.OriginOther, Name: "mx3/1"} // The reader has failed, and not its database.
	fault := api.Warning{Kind: api.WarnFault, Nodes: []string{"mx3"}, Origin: api.Origin{Kind: api.OriginDisk, Name: "mx3"}}
	for node, warnings := range map[string][]api.Warning{
		"mx1": append([]api.Warning{fault}, readByMX3...),
		"mx3": append([]api.Warning{
			{Kind: api.WarnNoLeader},
			{Kind: api.WarnDisk},
			{Kind: api.WarnTask, Setting: "data_dir"},
			{Kind: api.WarnStaleTable, Origin: api.Origin{Kind: api.OriginLeader}},
		}, readByMX3...),
	} {
		var status api.Status
		status.Name = node
		status.Ready = node == "mx1"
		status.SetWarnings(warnings)
		if got := verdict.Incidents(status); len(got) != 1 || !strings.HasPrefix(got[0].Action, "free some space on mx3") {
			t.Errorf("%s: got %+v", node, got)
		}

		for _, reader := range []string{"mx2", "mx3"} {
			outage := failingTable("b", "two", time.Hour)
			outage[0].Nodes = []string{reader}
			status.SetWarnings(slices.Concat(warnings, outage))
			if got := verdict.Incidents(status); len(got) != 2 {
				t.Errorf("%s: a database that %s cannot read is not a problem of its own: %+v", node, reader, got)
			}
		}
	}
}

// TestIncidents_Consequences ensures that the mirror of a missing table, and the lookups in a database that is down, add no incident.
func TestIncidents_Consequences(t *testing.T) {
	var status api.Status
	status.Ready = true
	status.Missing = []string{"aliases"}
	status.Dependencies = []api.Dependency{{Without: "one", Obstacles: []api.Obstacle{{Table: "mysql:/a.cf"}}}}
	mirror := api.Warning{Kind: api.WarnTask, Setting: "mirror", Table: "aliases"}
	lookups := api.Warning{Kind: api.WarnFallback, Table: "mysql:/a.cf", Impact: api.ImpactDeferred}
	for want, warnings := range map[api.WarningKind][]api.Warning{
		api.WarnMissingTable: {mirror, {Kind: api.WarnMissingTable, Table: "aliases"}},
		api.WarnTask:         append(failingTable("b", "one", 0), lookups),
		api.WarnFallback:     {lookups},
	} {
		status.SetWarnings(warnings)
		if got := verdict.Incidents(status); len(got) != 1 || got[0].Kind != want || got[0].Impact != api.ImpactDeferred {
			t.Errorf("got %+v, want one incident of kind %d", got, want)
		}
	}
}

// TestIncidents_UnusableCopy ensures that a relay whose fallback copy cannot answer does not call its mail unaffected.
func TestIncidents_UnusableCopy(t *testing.T) {
	for state, want := range map[api.FallbackState]api.Impact{
		{Copy: "copy"}:  api.ImpactUnknown,
		{Copy: "other"}: api.ImpactNone,

		{Copy: "copy", Ready: true}:                   api.ImpactNone,
		{Copy: "copy", Ready: true, Distrusted: true}: api.ImpactUnknown,
	} {
		var status api.Status
		status.Ready = true
		status.Fallbacks = []api.FallbackState{state}
		status.SetWarnings([]api.Warning{{Kind: api.WarnTask, Setting: "source", Table: "copy"}})
		if got := verdict.Incidents(status)[0]; got.Impact != want {
			t.Errorf("%+v: got %+v", state, got)
		}
	}
}

// TestIncidents_BlockedPort ensures that a firewall is one incident on each node, and that a lost quorum is called that.
func TestIncidents_BlockedPort(t *testing.T) {
	noLeader := api.Warning{Kind: api.WarnNoLeader, Text: "no leader"}
	stale := api.Warning{Kind: api.WarnStaleTable, Origin: api.Origin{Kind: api.OriginLeader}}
	fault := api.Warning{Kind: api.WarnFault, Text: "port blocked", Advice: "check the firewall", Nodes: []string{"mx3"}}
	for name, test := range map[string]struct {
		node        string
		warnings    []api.Warning
		failed      []string
		wantSummary string
		wantAction  string
	}{
		"another node":   {node: "mx1", warnings: []api.Warning{fault}, wantSummary: "port blocked", wantAction: "check the firewall"},
		"its own node":   {node: "mx3", warnings: []api.Warning{noLeader, fault, stale}, wantSummary: "port blocked", wantAction: "check the firewall"},
		"with a leader":  {node: "mx3", warnings: []api.Warning{fault, stale}, wantSummary: "port blocked", wantAction: "check the firewall"},
		"all nodes":      {warnings: []api.Warning{noLeader}, wantSummary: "no leader", wantAction: "all nodes seem to run"},
		"nodes are down": {warnings: []api.Warning{noLeader}, failed: []string{"2", "3"}, wantSummary: "quorum is lost", wantAction: "start"},
	} {
		var status api.Status
		status.Name = test.node
		status.Ready = true
		status.Voters = []string{"1", "2", "3"}
		status.VoterIDs = status.Voters
		status.Failed = test.failed
		status.FailedIDs = test.failed
		status.SetWarnings(test.warnings)
		got := verdict.Incidents(status)
		if len(got) != 1 || !strings.HasPrefix(got[0].Summary, test.wantSummary) || !strings.HasPrefix(got[0].Action, test.wantAction) {
			t.Fatalf("%s: got %+v", name, got)
		}
		if len(test.failed) == 0 && (strings.Contains(got[0].Action, "systemctl start") || strings.Contains(got[0].Action, "quorum is lost")) {
			t.Errorf("%s: all nodes run, but the step is %q", name, got[0].Action)
		}
	}
}

// TestIncidents_AfterStart ensures that the network is not blamed in the first seconds of a node, and that a real fault is not hidden then.
func TestIncidents_AfterStart(t *testing.T) {
	standby := api.Warning{Kind: api.WarnFrontEnd, Origin: api.Origin{Kind: api.OriginLeader}, Impact: api.ImpactNewDeferred}
	for name, test := range map[string]struct {
		warning      api.Warning
		uptime       time.Duration
		failed       []string
		isCatchingUp bool
	}{
		"the standby still answers": {warning: standby, isCatchingUp: true},
		"no leader yet":             {warning: api.Warning{Kind: api.WarnNoLeader}, isCatchingUp: true},
		"a minute later":            {warning: standby, uptime: time.Minute},
		"a member is down":          {warning: api.Warning{Kind: api.WarnNoLeader}, failed: []string{"b"}},
		"a wrong secret":            {warning: api.Warning{Kind: api.WarnRefused, Nodes: []string{"b"}}},
		"a full disk":               {warning: api.Warning{Kind: api.WarnDisk}},
	} {
		synctest.Test(t, func(t *testing.T) {
			var status api.Status
			status.Ready = true
			status.Started = time.Now().Add(-test.uptime)
			status.VoterIDs = []string{"a", "b", "c"}
			status.FailedIDs = test.failed
			status.AddWarning(test.warning)

			incident := verdict.Incidents(status)[0]
			saysCatchingUp := strings.Contains(incident.Summary, "catching up")
			blamesNetwork := strings.Contains(incident.Action+incident.Mail, "network")
			if saysCatchingUp != test.isCatchingUp || saysCatchingUp && blamesNetwork {
				t.Errorf("%s: got %+v", name, incident)
			}
		})
	}
}
