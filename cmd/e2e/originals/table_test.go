package originals

// This file has what an operator does with the raft table of a file, and with the command "postraft merge", on the file's relay.

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
)

// postraft runs a command that must succeed, and returns its output.
func (f *files) postraft(args ...string) string {
	f.t.Helper()
	output, code := f.relay.command(f.t, args...)
	if code != 0 {
		f.t.Fatalf("postraft %s: exit code %d\n%s", strings.Join(args, " "), code, output)
	}
	return output
}

// These are arguments of the client.
const (
	exactKey       = true
	consistentRead = true
	withForce      = true
)

func (f *files) put(key, value string) {
	f.t.Helper()
	kit.Must(f.t, f.relay.admin.Put(f.t.Context(), f.table, []byte(key), []byte(value), withForce))
}

func (f *files) delete(key string) {
	f.t.Helper()
	_, err := f.relay.admin.Delete(f.t.Context(), f.table, []byte(key), withForce)
	kit.Must(f.t, err)
}

// raftTable returns the entries of the raft table, with all acknowledged writes. A rule is split into its pattern and its result.
func (f *files) raftTable() entries {
	f.t.Helper()
	_, err := f.relay.admin.Get(f.t.Context(), f.table, []byte(f.key(1)), !exactKey, consistentRead)
	kit.Must(f.t, err)
	found := entries{}
	kit.Must(f.t, f.relay.admin.Entries(f.t.Context(), f.table, nil, func(key, value []byte) error {
		if !f.hasRules {
			found[string(key)] = string(value)
		} else if words := strings.Fields(string(value)); len(words) > 1 && words[0] != "#" {
			found[words[0]] = strings.Join(words[1:], " ")
		}
		return nil
	}))
	return found
}

func (f *files) wantTable(want entries) {
	f.t.Helper()
	if got := f.raftTable(); !maps.Equal(got, want) {
		f.t.Fatalf("on %s, the raft table is\n%v\nwant\n%v", f.relay.Agent.Name, got, want)
	}
}

// merge runs "postraft merge", checks its exit code, and returns its report.
func (f *files) merge(flags ...string) api.FileMerge {
	f.t.Helper()
	output, code := f.relay.command(f.t, slices.Concat([]string{"merge", f.path, "--json"}, flags)...)
	var result struct{ Files []api.FileMerge }

	// The output includes standard error, which may have lines before and after the document.
	document := output[max(0, strings.Index(output, "{")):]
	if err := json.NewDecoder(strings.NewReader(document)).Decode(&result); err != nil || len(result.Files) != 1 {
		f.t.Fatalf("merge %s: exit code %d, %v\n%s", flags, code, err, output)
	}
	wantCode := 0
	if result.Files[0].Held.NeedsDecision() {
		wantCode = 1
	}
	if code != wantCode {
		f.t.Fatalf("merge %s: exit code %d, want %d\n%s", flags, code, wantCode, output)
	}
	return result.Files[0]
}

// wantMerged ensures that "postraft merge" has nothing to object to, and that the raft table then has the wanted entries.
func (f *files) wantMerged(want entries, flags ...string) {
	f.t.Helper()
	report := f.merge(flags...)
	if report.Held != nil || len(report.LeftOut.Keys) > 0 {
		f.t.Fatalf("on %s, the merge holds %+v, and leaves out %+v", f.relay.Agent.Name, report.Held, report.LeftOut.Keys)
	}
	f.wantTable(want)
}

// wantEditMerged edits the files, after which the raft table must equal them.
func (f *files) wantEditMerged(content entries) {
	f.t.Helper()
	f.edit(content)
	f.wantMerged(content)
}

// wantHeld ensures that the version is held, and that the raft table has the wanted entries.
func (f *files) wantHeld(reason api.HoldReason, want entries) *api.HeldVersion {
	f.t.Helper()
	held := f.merge().Held
	if held == nil || held.Reason != reason {
		f.t.Fatalf("on %s, the hold is %+v, want the reason %s", f.relay.Agent.Name, held, reason)
	}
	f.wantTable(want)
	return held
}

// wantLeftOut ensures that the status names a left-out key, with the command for it, until "postraft merge" has shown that.
func (f *files) wantLeftOut(key string, reason api.LeftOutReason, verb string) {
	f.t.Helper()
	f.awaitWarning("left out", key, "postraft "+verb)
	leftOut := f.merge().LeftOut.Keys
	if len(leftOut) != 1 || leftOut[0].Key != key || leftOut[0].Reason != reason {
		f.t.Fatalf("the merge leaves out %+v, want %s with the reason %s", leftOut, key, reason)
	}
	f.awaitNoWarning()
}

// warningsOn returns what the status of a relay says about these files.
func (f *files) warningsOn(r *relay) (string, error) {
	status, err := r.admin.Status(f.t.Context())
	isAboutOthers := func(warning string) bool { return !strings.Contains(warning, f.path) }
	return strings.Join(slices.DeleteFunc(status.Warnings, isAboutOthers), "\n"), err
}

func (f *files) awaitWarning(parts ...string) {
	f.t.Helper()
	f.awaitWarningOn(f.relay, parts...)
}

func (f *files) awaitWarningOn(r *relay, parts ...string) {
	f.t.Helper()
	testkit.Eventually(f.t, "a warning on "+r.Agent.Name, func() error {
		warnings, err := f.warningsOn(r)
		for _, part := range parts {
			if !strings.Contains(warnings, part) {
				return fmt.Errorf("no %q in %q, %v", part, warnings, err)
			}
		}
		return nil
	})
}

func (f *files) awaitNoWarning() {
	f.t.Helper()
	testkit.Eventually(f.t, "the end of the warnings", func() error {
		if warnings, err := f.warningsOn(f.relay); err != nil || warnings != "" {
			return fmt.Errorf("the status says %q, %v", warnings, err)
		}
		return nil
	})
}
