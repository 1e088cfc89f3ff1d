package importer

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"postraft/fsm/packed"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
	"postraft/ops/opstest"
)

func parseEntries(t *testing.T, text string) *packed.Table {
	entries, err := packed.Build(opstest.Pairs(strings.Fields(text)...))
	adopttest.Must(t, err)
	return entries
}

// loadedPlan returns a plan for the hash table "t", whose indexed file and text have the given lines.
func loadedPlan(t *testing.T, indexed, text string) *plan.Plan {
	postfix := adopttest.NewPostfix(t)
	name := "hash:" + postfix.Write("t", indexed)
	postfix.Postmap(name)
	postfix.Write("t", text)
	p := mustPlan(t, plan.Options{}, "config_directory = "+postfix.Dir, "virtual_alias_maps = "+name)
	adopttest.AddAgent(t, p.Observed, "t")
	adopttest.Must(t, p.Load(t.Context(), postfix.Run))
	return p
}

// recordsOf returns the records that RecordFiles sends for a plan.
func recordsOf(t *testing.T, p *plan.Plan) []api.AdoptedFile {
	var records []api.AdoptedFile
	agent := adopttest.ScriptedAgentWithBodies(t, func(_ string, body []byte) any {
		if err := json.Unmarshal(body, &records); err != nil {
			t.Error(err)
		}
		return map[string]string{}
	})
	RecordFiles(t.Context(), p, agent)
	return records
}

// TestRecordFiles_Versions ensures that the agent gets the base, a text that differs from it, and a time before either was read.
func TestRecordFiles_Versions(t *testing.T) {
	t.Parallel()
	before := time.Now()
	p := loadedPlan(t, "ann 1\n", "ann 2\n")
	after := time.Now()

	record := recordsOf(t, p)[0]

	adopttest.WantEqual(t, "ReadAt is a time of the loading", !record.ReadAt.Before(before) && !record.ReadAt.After(after), true)
	store := adoptedfile.Store(p.Observed.Agent.DataDir)
	original := adoptedfile.Original{AdoptedFile: record}
	adopttest.WantEqual(t, "the base", store.Base(original).Digest(), parseEntries(t, "ann 1").Digest())
	adopttest.WantEqual(t, "the text", store.OldText(original).Digest(), parseEntries(t, "ann 2").Digest())
}

// TestRecordFiles_KeptTable ensures that a file which a template has put back into main.cf keeps its base, and so its held version.
func TestRecordFiles_KeptTable(t *testing.T) {
	t.Parallel()
	p := loadedPlan(t, "ann 1\n", "ann 1\n")
	path := p.Tables[0].Name.Map
	for name, test := range map[string]struct {
		record       string
		trackedPath  string
		isRetired    bool
		isEqual      bool
		wantRecorded bool
	}{
		"put back":             {record: usesTable, trackedPath: path},
		"equal":                {record: usesTable, trackedPath: path, isEqual: true, wantRecorded: true},
		"another file":         {record: usesTable, trackedPath: filepath.Dir(path), wantRecorded: true},
		"retired":              {record: usesTable, trackedPath: path, isRetired: true, wantRecorded: true},
		"after a revert":       {record: usesTable + "left\n", trackedPath: path, wantRecorded: true},
		"after a failed start": {trackedPath: path, wantRecorded: true},
	} {
		p.Record = migration.ParseRecord([]byte(test.record))
		p.Tables[0].Conflict = &plan.Conflict{Kept: true}
		if test.isEqual {
			p.Tables[0].Conflict = nil
		}
		file := api.AdoptedFile{Table: "t", Path: test.trackedPath}
		adopttest.TrackOriginals(t, p.Observed, adoptedfile.Original{AdoptedFile: file, IsRetired: test.isRetired})
		adopttest.WantEqual(t, name, len(recordsOf(t, p)) == 1, test.wantRecorded)
	}
}
