package mergeclient

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"postraft/dict"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/api"
)

// TestMerge_NeedsRoot ensures that the request is repeated for the files that only the caller can read, and that the result has what
// either reply has said.
func TestMerge_NeedsRoot(t *testing.T) {
	dir := t.TempDir()
	var originals []adoptedfile.Original
	for _, table := range []string{"private", "missing", "damaged"} {
		file := api.AdoptedFile{Table: table, Path: filepath.Join(dir, table), Type: dict.TypeHash}
		originals = append(originals, adoptedfile.Original{AdoptedFile: file})
	}
	list, err := json.Marshal(originals)
	adopttest.Must(t, err)
	adopttest.Must(t, os.WriteFile(filepath.Join(dir, "adopted.json"), list, 0o600))
	adopttest.Must(t, os.WriteFile(filepath.Join(dir, "private"), []byte("ann secret\n"), 0o600))
	adopttest.Must(t, os.Mkdir(filepath.Join(dir, "damaged"), 0o700))

	var repeated api.MergeRequest
	agent := adopttest.ScriptedAgentWithBodies(t, func(path string, body []byte) any {
		if path != "POST adopted/merge" {
			return api.AgentConfiguration{DataDir: dir}
		}
		if err := json.Unmarshal(body, &repeated); err != nil {
			t.Error(err)
		}
		if len(repeated.Supplied) > 0 {
			return []api.FileMerge{{Table: "private", Outcome: repeated.Action, LeftOut: leftOut("second")}}
		}
		unreadable := &api.HeldVersion{Reason: api.HeldUnreadable}
		return []api.FileMerge{
			{Table: "public"},
			{Table: "private", NeedsRoot: true, Held: unreadable, LeftOut: leftOut("first")},
			{Table: "missing", NeedsRoot: true},
			{Table: "damaged", NeedsRoot: true},
			{Table: "unlisted", NeedsRoot: true},
		}
	})

	files, err := Merge(t.Context(), agent, api.MergeRequest{Action: api.MergeForce, IsShown: true})
	adopttest.Must(t, err)

	adopttest.WantList(t, "the repeated files", repeated.Files, []string{"private"})
	supplied := adoptedfile.Original{AdoptedFile: api.AdoptedFile{Table: "private", Digest: repeated.Supplied["private"].Digest}}
	adopttest.WantEqual(t, "the version is stored", adoptedfile.Store(dir).Base(supplied) != nil, true)
	adopttest.WantEqual(t, "public", files[0].Table, "public")
	adopttest.WantEqual(t, "private is merged", files[1].Outcome == api.MergeForce && files[1].Held == nil, true)
	adopttest.WantList(t, "its left-out keys", files[1].LeftOut.Keys, []api.LeftOutKey{{Key: "first"}, {Key: "second"}})
	adopttest.WantEqual(t, "missing", files[2].IsMissing && !files[2].NeedsRoot, true)
	adopttest.WantEqual(t, "damaged is held", files[3].Held.NeedsDecision() && !files[3].NeedsRoot, true)
	adopttest.WantEqual(t, "unlisted still needs root", files[4].NeedsRoot, true)

	// Without IsShown, the agent's second reply has all left-out keys.
	repeated = api.MergeRequest{}
	files, err = Merge(t.Context(), agent, api.MergeRequest{})
	adopttest.Must(t, err)
	adopttest.WantList(t, "the left-out keys that were not shown", files[1].LeftOut.Keys, []api.LeftOutKey{{Key: "second"}})
}

func leftOut(key string) api.LeftOutKeys {
	return api.LeftOutKeys{Keys: []api.LeftOutKey{{Key: key}}}
}

// TestDescribeKeys ensures that the lines count both the keys beyond the limit, and those that the agent has not sent.
func TestDescribeKeys(t *testing.T) {
	changes := api.KeyChanges{Added: []string{"a", "b", "c"}, AddedCount: 5, Deleted: []string{"d\x1b"}, DeletedCount: 1}
	adopttest.WantList(t, "the lines", DescribeKeys(changes, 2), []string{`added: "a", "b", and 3 more`, `deleted: "d\x1b"`})
}
