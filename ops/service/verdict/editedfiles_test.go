package verdict_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"postraft/ops/api"
	"postraft/ops/service/verdict"
)

func editedFile(relay, path string, impact api.Impact) api.Warning {
	return api.Warning{
		Kind:   api.WarnAdoptedFile,
		Nodes:  []string{relay},
		Table:  path,
		Impact: impact,
		Mail:   "the effect of " + path,
		Edit:   api.FileEdit{Path: path, Changes: "1 added", Command: "REPAIR", NeedsCommand: true},
	}
}

// TestIncidents_EditedFiles ensures that the edited files of a relay are one incident, whose remedy runs postmap before it merges.
func TestIncidents_EditedFiles(t *testing.T) {
	unbuilt := editedFile("mx1", "/recipients", api.ImpactOutdated)
	unbuilt.Edit.FirstStep = "run postmap"
	unbuilt.Edit.NeedsCommand = false
	var status api.Status
	status.Ready = true
	status.SetWarnings([]api.Warning{
		editedFile("mx1", "/senders", api.ImpactOutdated),
		editedFile("mx2", "/transport", api.ImpactOutdated),
		editedFile("mx1", "/virtual", api.ImpactNewDeferred),
		unbuilt,
	})

	incidents := verdict.Incidents(status)
	if len(incidents) != 2 {
		t.Fatalf("want one incident for each relay: %+v", incidents)
	}
	got := incidents[0]
	want := `run postmap; then, to review and merge the changes, run "REPAIR" on mx1; ` +
		"to discard the changes of a file, rename it"
	if got.Action != want {
		t.Errorf("the action is %q, want %q", got.Action, want)
	}
	if got.Mail != "the effect of /virtual" || strings.Count(got.Cause, "(1 added)") != 3 {
		t.Errorf("the incident is %+v", got)
	}
}

// TestIncidents_EditedFileWithUnknownStep ensures that a node of another version still gets its advice shown, if its remedy has a step
// that this version does not know.
func TestIncidents_EditedFileWithUnknownStep(t *testing.T) {
	deployed := api.Warning{Kind: api.WarnAdoptedFile, Nodes: []string{"mx1"}, Table: "deployed", Advice: "deploy the edited lines"}
	if err := json.Unmarshal([]byte(`{"path":"/deployed","command":"REPAIR","needs_deployment":true}`), &deployed.Edit); err != nil {
		t.Fatal(err)
	}
	var status api.Status
	status.Ready = true
	status.SetWarnings([]api.Warning{editedFile("mx1", "/virtual", api.ImpactOutdated), deployed})

	incidents := verdict.Incidents(status)
	if !slices.ContainsFunc(incidents, func(incident api.Incident) bool { return incident.Action == deployed.Advice }) {
		t.Errorf("no incident has the advice of the other node: %+v", incidents)
	}
}
