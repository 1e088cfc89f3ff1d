package verdict

import (
	"strings"
	"testing"
	"time"

	"postraft/ops/api"
)

// sampleWarnings returns warnings in the status of the node mx1, which has had no contact with a leader for a minute.
func sampleWarnings() map[string]api.Warning {
	mx1 := []string{"mx1"}
	mx2 := []string{"mx2"}
	mysql := api.Origin{Kind: api.OriginDatabase, Name: "mysql"}
	lagging := api.Origin{Kind: api.OriginCopiesBehind}
	return map[string]api.Warning{
		"disk":        {Kind: api.WarnDisk},
		"dataDir":     {Kind: api.WarnTask, Setting: "data_dir"},
		"noLeader":    {Kind: api.WarnNoLeader},
		"lostContact": {Kind: api.WarnStaleTable, Origin: api.Origin{Kind: api.OriginLeader}},
		"refused":     {Kind: api.WarnRefused},
		"rejected":    {Kind: api.WarnRejectedPeer},
		"rejoining":   {Kind: api.WarnRejoining},
		"discarded":   {Kind: api.WarnDiscarded},
		"unreachable": {Kind: api.WarnUnreachable, Nodes: mx2},
		"fewVoters":   {Kind: api.WarnFewVoters},
		"memory":      {Kind: api.WarnMemory},

		"ownFault":       {Kind: api.WarnFault, Nodes: mx1},
		"ownDiskFault":   {Kind: api.WarnFault, Nodes: mx1, Origin: api.Origin{Kind: api.OriginDisk, Name: "mx1"}},
		"otherFault":     {Kind: api.WarnFault, Nodes: mx2},
		"otherDiskFault": {Kind: api.WarnFault, Nodes: mx2, Origin: api.Origin{Kind: api.OriginDisk, Name: "mx2"}},
		"ownTask":        {Kind: api.WarnTask, Nodes: mx1},
		"otherTask":      {Kind: api.WarnTask, Nodes: mx2},

		"oldImport":     {Kind: api.WarnTask, Table: "aliases", Origin: mysql, Nodes: mx2, Since: time.Now().Add(-time.Hour)},
		"newImport":     {Kind: api.WarnTask, Table: "domains", Origin: mysql, Since: time.Now()},
		"newFileImport": {Kind: api.WarnTask, Table: "access", Since: time.Now()},
		"staleAliases":  {Kind: api.WarnStaleTable, Table: "aliases"},
		"staleRejects":  {Kind: api.WarnStaleRejects},
		"mirror":        {Kind: api.WarnTask, Setting: "mirror", Table: "aliases", Since: time.Now()},
		"missingMirror": {Kind: api.WarnTask, Setting: "mirror", Table: "missing"},

		"fallbacks":     {Kind: api.WarnFallback},
		"deferred":      {Kind: api.WarnFallback, Table: "mysql:/a.cf", Impact: api.ImpactDeferred},
		"deferredLDAP":  {Kind: api.WarnFallback, Table: "ldap:/b.cf", Impact: api.ImpactDeferred},
		"deferredByLag": {Kind: api.WarnFallback, Table: "mysql:/a.cf", Impact: api.ImpactDeferred, Origin: lagging},

		"disconnected":   {Kind: api.WarnDisconnected, Nodes: mx1},
		"noPassthrough":  {Kind: api.WarnDisconnected, LacksPassthrough: true},
		"denied":         {Kind: api.WarnDeniedTable},
		"ownMigration":   {Kind: api.WarnAdoptedFile, Nodes: mx1, Impact: api.ImpactDeferred},
		"otherMigration": {Kind: api.WarnAdoptedFile, Nodes: mx2, Impact: api.ImpactDeferred},
	}
}

// TestGroupWarnings ensures that each rule joins the warnings that it is about, and no others.
func TestGroupWarnings(t *testing.T) {
	for _, test := range []struct {
		warnings string // keys of sampleWarnings
		want     string // the same keys, with a bar between two groups
	}{
		{warnings: "memory denied", want: "memory | denied"},
		{warnings: "oldImport newImport", want: "oldImport newImport"},
		{warnings: "missingMirror mirror", want: "mirror"},
		{warnings: "memory disconnected disk", want: "disk | disconnected | memory"},

		// The rules for origins.
		{warnings: "oldImport deferred deferredLDAP deferredByLag", want: "oldImport deferred | deferredLDAP | deferredByLag"},
		{warnings: "disk oldImport deferred deferredByLag", want: "disk | oldImport deferred | deferredByLag"},
		{warnings: "lostContact ownFault otherFault ownDiskFault", want: "lostContact ownFault | otherFault | ownDiskFault"},
		{warnings: "noLeader unreachable", want: "noLeader unreachable"},
		{warnings: "lostContact unreachable newImport", want: "lostContact | unreachable | newImport"},
		{warnings: "noLeader newImport oldImport mirror", want: "noLeader newImport | oldImport | mirror"},
		{warnings: "noLeader disk refused unreachable", want: "disk noLeader | refused | unreachable"},
		{warnings: "disk dataDir newFileImport newImport", want: "disk dataDir newFileImport | newImport"},
		{warnings: "disk ownTask otherTask", want: "disk ownTask | otherTask"},

		// The rules for symptoms.
		{warnings: "newFileImport oldImport staleAliases staleRejects", want: "newFileImport | oldImport staleAliases staleRejects"},
		{warnings: "otherDiskFault otherTask ownTask oldImport", want: "otherDiskFault otherTask | ownTask | oldImport"},
		{warnings: "memory oldImport fallbacks", want: "memory | oldImport fallbacks"},
		{warnings: "oldImport denied deferred noPassthrough", want: "noPassthrough denied deferred | oldImport"},
		{warnings: "ownMigration otherMigration disconnected", want: "disconnected ownMigration | otherMigration"},
		{warnings: "memory refused rejected", want: "memory | refused rejected"},
		{warnings: "memory rejoining discarded", want: "memory | rejoining discarded"},
		{warnings: "memory unreachable fewVoters", want: "memory | unreachable fewVoters"},
		{warnings: "otherFault fewVoters", want: "otherFault fewVoters"},
	} {
		if got := groupSamples(t, strings.Fields(test.warnings)); got != test.want {
			t.Errorf("%s: got %q, want %q", test.warnings, got, test.want)
		}
	}
}

// groupSamples groups some of the sampleWarnings, and returns their names with a bar between two groups.
func groupSamples(t *testing.T, names []string) string {
	t.Helper()
	var status api.Status
	status.Name = "mx1"
	status.Staleness = time.Minute
	status.Missing = []string{"missing"}
	status.Dependencies = []api.Dependency{{Without: "mysql", Obstacles: []api.Obstacle{{Table: "mysql:/a.cf"}}}}
	for _, name := range names {
		warning, exists := sampleWarnings()[name]
		if !exists {
			t.Fatalf("there is no sample %s", name)
		}
		warning.Text = name
		status.TypedWarnings = append(status.TypedWarnings, warning)
	}

	var words []string
	for i, g := range groupWarnings(status) {
		if i > 0 {
			words = append(words, "|")
		}
		for _, warning := range g.warnings {
			words = append(words, warning.Text)
		}
	}
	return strings.Join(words, " ")
}
