package verdict_test

import (
	"slices"
	"strings"
	"testing"

	"postraft/ops/api"
	"postraft/ops/service/verdict"
)

func statusOfMX1(warnings ...api.Warning) api.Status {
	var status api.Status
	status.Name = "mx1"
	status.Ready = true
	status.SetWarnings(warnings)
	return status
}

func waitingTable(name string, impact api.Impact) api.Warning {
	return api.Warning{Kind: api.WarnTables, Table: name, Origin: api.Origin{Kind: api.OriginLeader}, Impact: impact}
}

// hasPromise reports whether an incident tells the operator that mail is safe. TestIncidents_DiskOfOtherNode shows that it can be true.
func hasPromise(incident api.Incident) bool {
	text := incident.Mail + incident.Impact.Risk()
	return strings.Contains(text, "existing recipients is accepted") || strings.Contains(text, "not affected")
}

// TestIncidents_NoPromise takes each failure that may also affect Postfix, and adds one further warning of each kind in turn. None of the
// resulting incidents may say that mail is safe.
func TestIncidents_NoPromise(t *testing.T) {
	for name, cause := range map[string]api.Warning{
		"disk":           {Kind: api.WarnDisk},
		"full backups":   {Kind: api.WarnTask, Setting: "snapshot_dir", Origin: api.Origin{Kind: api.OriginDisk}},
		"read-only data": {Kind: api.WarnTask, Setting: "data_dir"},
		"seen by leader": {Kind: api.WarnFault, Nodes: []string{"mx1"}, Origin: api.Origin{Kind: api.OriginDisk, Name: "mx1"}},
		"lost address":   {Kind: api.WarnTask, Setting: "advertise"},
		"refused login":  {Kind: api.WarnFallback, Table: "alias", Origin: api.Origin{Kind: api.OriginDatabase}, Impact: api.ImpactDeferred},
		"refused sync":   {Kind: api.WarnTask, Table: "alias", Origin: api.Origin{Kind: api.OriginDatabase}, Impact: api.ImpactUnknown},
		"waiting table":  waitingTable("clients", api.ImpactUnknown),
		"disconnected":   {Kind: api.WarnDisconnected, Impact: api.ImpactDeferred},
	} {
		const firstKind, lastKind = api.WarnCluster, api.WarnDisconnected
		for kind := firstKind; kind <= lastKind; kind++ {
			status := statusOfMX1(cause, api.Warning{Kind: kind, Nodes: []string{"mx2"}})
			if cause.Kind == api.WarnDisconnected {
				status.Postfix = []api.PostfixState{{Connection: api.PostfixDisconnected}}
			}
			if incidents := verdict.Incidents(status); slices.ContainsFunc(incidents, hasPromise) {
				t.Errorf("%s beside the kind %d: %+v", name, kind, incidents)
			}
		}
	}
}

// TestIncidents_DiskOfOtherNode ensures that the disk of another node casts no doubt on this relay.
func TestIncidents_DiskOfOtherNode(t *testing.T) {
	fault := api.Warning{Kind: api.WarnFault, Nodes: []string{"mx2"}, Origin: api.Origin{Kind: api.OriginDisk, Name: "mx2"}}
	if got := verdict.Incidents(statusOfMX1(fault)); !hasPromise(got[0]) {
		t.Errorf("got %+v", got)
	}
}

// TestIncidents_RestoredMasterCF ensures that a migrated relay which has lost its front end has one problem, with both remedies.
func TestIncidents_RestoredMasterCF(t *testing.T) {
	got := verdict.Incidents(statusOfMX1(
		api.Warning{Kind: api.WarnAdoptedFile, Nodes: []string{"mx1"}, Advice: "repair", Impact: api.ImpactDeferred},
		api.Warning{Kind: api.WarnDisconnected, Nodes: []string{"mx1"}, Advice: "edit", Impact: api.ImpactDeferred}))
	if len(got) != 1 || got[0].Action != "repair; or, edit" {
		t.Errorf("got %+v", got)
	}
}

// TestIncidents_NoPassthrough ensures that the advice for a faulty line in master.cf replaces that for the lookups which fail because of it.
func TestIncidents_NoPassthrough(t *testing.T) {
	got := verdict.Incidents(statusOfMX1(
		api.Warning{Kind: api.WarnDeniedTable},
		api.Warning{Kind: api.WarnFallback, Table: "unix:passwd.byname", Impact: api.ImpactDeferred},
		api.Warning{Kind: api.WarnDisconnected, LacksPassthrough: true, Advice: "edit", Impact: api.ImpactUnknown}))
	if len(got) != 1 || got[0].Action != "edit" || got[0].Impact != api.ImpactDeferred {
		t.Errorf("got %+v", got)
	}
}

// TestIncidents_UnrelatedToConnection ensures that a fault in master.cf does not hide failing lookups that it cannot have caused.
func TestIncidents_UnrelatedToConnection(t *testing.T) {
	got := verdict.Incidents(statusOfMX1(
		api.Warning{Kind: api.WarnFallback, Table: "hash:/missing", Impact: api.ImpactDeferred},
		api.Warning{Kind: api.WarnDisconnected, Advice: "edit", Impact: api.ImpactUnknown}))
	if len(got) != 2 {
		t.Errorf("got %+v, want two incidents", got)
	}
}

// TestIncidents_WaitingTables ensures that the problem of a missing leader names the tables whose lookups wait for one, and promises that
// mail flows only if all of them are caches.
func TestIncidents_WaitingTables(t *testing.T) {
	noLeader := api.Warning{Kind: api.WarnNoLeader, Text: "no leader"}
	cache := waitingTable("verify", api.ImpactNone)
	incidents := verdict.Incidents(statusOfMX1(noLeader, cache))
	if len(incidents) != 1 || !strings.Contains(incidents[0].Summary, "verify") || !hasPromise(incidents[0]) {
		t.Errorf("with a cache: %+v", incidents)
	}

	reload := api.Warning{Kind: api.WarnDeferred} // A reload of Postfix cannot help yet, so it is no problem of its own.
	incidents = verdict.Incidents(statusOfMX1(noLeader, waitingTable("clients", api.ImpactUnknown), cache, reload))
	if len(incidents) != 1 || !strings.Contains(incidents[0].Summary, "clients, verify") || !strings.Contains(incidents[0].Mail, "affected") {
		t.Errorf("with another table: %+v", incidents)
	}
}
