package mergecmd

import (
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/cmderr"
	"postraft/ops/api"
	"postraft/ops/opstest/hosttest"
)

// A run is what one command has printed and sent.
type run struct {
	stdout, stderr string
	err            error
	lastRequest    api.MergeRequest
}

// runMerge runs the command with an agent that replies with some files. The agent knows no file with the base name "copy".
func runMerge(t *testing.T, files []api.FileMerge, args ...string) run {
	t.Helper()
	var result run
	runDir := hosttest.ShortDir(t)
	listener, err := net.Listen("unix", filepath.Join(runDir, api.AdminSocket))
	if err != nil {
		t.Fatal(err)
	}
	serve := func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Postraft-Api", "1")
		if r.URL.Path != "/v1/adopted/merge" {
			w.Write([]byte("null"))
			return
		}
		result.lastRequest = api.MergeRequest{}
		json.NewDecoder(r.Body).Decode(&result.lastRequest)
		if slices.ContainsFunc(result.lastRequest.Files, func(name string) bool { return strings.HasSuffix(name, "/copy") }) {
			w.WriteHeader(http.StatusBadRequest)
			json.NewEncoder(w).Encode(api.Errorf(api.Usage, "not a migrated file"))
			return
		}
		json.NewEncoder(w).Encode(files)
	}
	agent := &httptest.Server{Listener: listener, Config: &http.Server{Handler: http.HandlerFunc(serve)}}
	agent.Start()

	var stdout, stderr strings.Builder
	a := app.New(app.Config{Stdout: &stdout, Stderr: &stderr})
	cmd := New(a)
	cmd.SilenceErrors = true
	cmd.SilenceUsage = true
	a.AddGlobalFlags(cmd.Flags())
	cmd.SetArgs(append([]string{"--run-dir", runDir}, args...))
	err = cmd.ExecuteContext(t.Context())
	agent.Close()

	result.err = err
	result.stdout = strings.ReplaceAll(stdout.String(), " --run-dir "+runDir, "")
	result.stderr = stderr.String()
	return result
}

// TestMerge_Report ensures that each state of a file gets its text and its exit code.
func TestMerge_Report(t *testing.T) {
	added := api.KeyChanges{Added: []string{"bob"}, AddedCount: 1}
	recent := &api.LastMerge{Time: time.Now(), Index: 58, KeyChanges: added, Warnings: []string{"take care"}}
	old := &api.LastMerge{Time: time.Date(2020, 1, 2, 3, 4, 5, 0, time.UTC), Index: 58, KeyChanges: added}
	const keys = "1 added, 0 changed, 0 deleted.\n  added: \"bob\"\n"
	const decisions = "If the file is right: postraft merge --force /v\nIf the table is right: postraft merge --discard /v\n"
	unreadable := &api.HeldVersion{Reason: api.HeldUnreadable, Cause: "line 3\nis bad"}
	for name, test := range map[string]struct {
		file       api.FileMerge
		args       []string
		want       string
		wantStderr string
		wantHeld   bool
	}{
		"no edit": {want: "There is no edit to merge in /v.\n"},
		"recent": {
			file:       api.FileMerge{Last: recent},
			want:       "Merged /v into t: " + keys + "To undo: postraft undo --index 58\n",
			wantStderr: "postraft: warning: take care\n",
		},
		"old": {
			file: api.FileMerge{Last: old},
			want: "The last merge of /v into t was earlier (2020-01-02T03:04:05Z): " + keys + "To undo that merge: postraft undo --index 58\n",
		},
		"held": {
			file: api.FileMerge{Held: &api.HeldVersion{Reason: api.HeldLostMost, Cause: "it is small", Remedy: "restore it", Digest: "d", KeyChanges: added}},
			want: "The edit of /v is held, because it is small.\nA merge would change the table t: 1 added, 0 changed, 0 deleted.\n" +
				"  added: \"bob\"\nTo end the hold, restore it\n" + decisions,
			wantHeld: true,
		},
		"revert": {
			file: api.FileMerge{Held: &api.HeldVersion{Reason: api.HeldRevert, Cause: "mx2 is newer", Digest: "d"}},
			want: "The edit of /v is held, because mx2 is newer.\n" + decisions,
		},
		"unreadable, --force": {
			file:     api.FileMerge{Held: unreadable},
			args:     []string{"--force"},
			want:     "The edit of /v is held, because line 3 is bad.\nIts entries are unknown, so it can be neither forced nor discarded.\n",
			wantHeld: true,
		},
		"hidden": {file: api.FileMerge{NeedsRoot: true}, want: "The agent may not examine /v. To look for edits, run this command as root.\n"},
		"hidden, --discard": {
			file:     api.FileMerge{NeedsRoot: true},
			args:     []string{"--discard"},
			want:     "The agent may not examine /v. To look for edits, run this command as root.\n",
			wantHeld: true,
		},
		"discarded": {
			file: api.FileMerge{Outcome: api.MergeDiscard},
			args: []string{"--discard"},
			want: "Discarded the held edit of /v. The table t stays as it is, and later edits will be merged.\n",
		},
		"nothing to force": {args: []string{"--force"}, want: "There is no edit to merge in /v.\nNo version was held, so there was nothing to force.\n"},
		"forgotten postmap": {
			file: api.FileMerge{Unbuilt: &api.UnbuiltText{KeyChanges: added, Command: "postmap hash:/v"}},
			want: "/v has changes that nobody has run postmap on, so they have no effect yet.\n  added: \"bob\"\nTo merge them: postmap hash:/v\n",
		},
		"left out": {
			file: api.FileMerge{LeftOut: api.LeftOutKeys{Unlisted: 4, Keys: []api.LeftOutKey{
				{Key: "ann", Reason: api.LeftOutUpgrade, Command: "postraft put t ann 1"},
				{Key: "/x/", Reason: api.LeftOutUpgrade, IsDeleted: true},
			}}},
			want: "The merge of /v has left out 6 keys.\n" +
				"Each of the following was left out, because the previous release had not merged it. If the file is right, make these changes:\n" +
				"  postraft put t ann 1\n  export the table, delete the rule \"/x/\", and import it\n" +
				"To see the other 4: postraft table diff t /v\n",
		},
	} {
		test.file.File = "/v"
		test.file.Table = "t"
		got := runMerge(t, []api.FileMerge{test.file}, test.args...)
		if got.stdout != test.want || got.stderr != test.wantStderr {
			t.Errorf("%s: got\n%s%s\nwant\n%s%s", name, got.stdout, got.stderr, test.want, test.wantStderr)
		}
		if isHeld := errors.Is(got.err, cmderr.ErrHeld); isHeld != test.wantHeld || !isHeld && got.err != nil {
			t.Errorf("%s: the error is %v", name, got.err)
		}
	}
}

// TestMerge_HeldAfterMerge ensures that a recent merge is not mistaken for that of a newer version which is held.
func TestMerge_HeldAfterMerge(t *testing.T) {
	file := api.FileMerge{Last: &api.LastMerge{Time: time.Now(), Index: 58}, Held: &api.HeldVersion{Digest: "d"}}
	if got := runMerge(t, []api.FileMerge{file}); !strings.Contains(got.stdout, "was earlier") {
		t.Errorf("got %s", got.stdout)
	}
}

// TestMerge_JSON ensures that a script gets a list even without files, and the exit code for a held version.
func TestMerge_JSON(t *testing.T) {
	if got := runMerge(t, nil, "--json"); got.stdout != "{\n  \"files\": []\n}\n" || got.err != nil {
		t.Errorf("without files: %+v", got)
	}
	got := runMerge(t, []api.FileMerge{{Held: &api.HeldVersion{Reason: api.HeldLoop}}}, "--json")
	if !json.Valid([]byte(got.stdout)) || !errors.Is(got.err, cmderr.ErrHeld) {
		t.Errorf("with a held version: %+v", got)
	}
}

// TestMerge_Request ensures that the agent gets the action, and absolute paths or the names of tables.
func TestMerge_Request(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	for _, name := range []string{"virtual", "copy"} {
		if err := os.WriteFile(name, nil, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got := runMerge(t, nil, "--discard", "virtual", "copy", "nets", "proxy:raft:boxes", "proxy:hash:/a/b", "lmdb:c", "./d.db").lastRequest
	want := []string{dir + "/virtual", "copy", "nets", "boxes", "/a/b", dir + "/c", dir + "/d.db"}
	if !slices.Equal(got.Files, want) || got.Action != api.MergeDiscard || !got.IsShown {
		t.Errorf("got %+v, want the files %q", got, want)
	}
}
