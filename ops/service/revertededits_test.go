package service_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/service"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

// editOf returns the site as the agent sees it when it merges the edit of some files.
func (s *testSite) editOf(paths string) *testSite {
	editor := *s
	editor.Session = service.New(s.config).Session(auth.JobNamed(fsm.EditAuthor(paths)))
	return &editor
}

func (s *testSite) saveSnapshot() []byte {
	s.t.Helper()
	var backup bytes.Buffer
	if err := s.node.SaveSnapshot(s.t.Context(), &backup); err != nil {
		s.t.Fatal(err)
	}
	return backup.Bytes()
}

func (s *testSite) restoreSnapshot(backup []byte, opts service.WriteOptions, names ...string) service.Result {
	s.t.Helper()
	return s.must(s.RestoreSnapshot(s.t.Context(), bytes.NewReader(backup), names, opts))
}

func revertedEditWarnings(result service.Result) []api.Warning {
	return slices.DeleteFunc(result.Warnings, func(warning api.Warning) bool { return warning.Kind != api.WarnRevertedEdit })
}

// wantRevertedEdit checks that a restore names one file, in a warning that contains some phrases.
func wantRevertedEdit(t *testing.T, result service.Result, phrases ...string) {
	t.Helper()
	warnings := revertedEditWarnings(result)
	if len(warnings) != 1 {
		t.Fatalf("got the warnings %q, want one", warnings)
	}
	for _, phrase := range phrases {
		if !strings.Contains(warnings[0].String(), phrase) {
			t.Errorf("%q lacks %q", warnings[0], phrase)
		}
	}
}

// TestRestore_RevertedEdits ensures that every kind of restore names exactly the files whose edits it reverts.
func TestRestore_RevertedEdits(t *testing.T) {
	t.Parallel()
	s := newSite(t, "")
	// Each history changes the key "k" of its own table, which starts with the value 0. A step is "WHO VALUE", where WHO is "put" or the
	// file of an edit, and a missing value deletes the key. The restore returns to the step "save".
	histories := []struct {
		steps string
		want  string
	}{
		{steps: "save, /a 1", want: "/a"},
		{steps: "save, /a", want: "/a"},
		{steps: "put, save, /a 1", want: "/a"},
		{steps: "save, put 1"},
		{steps: "/a 1, save, put 2"},
		{steps: "/a 1, put 2, save, put 3"},
		{steps: "save, /a 1, put 2", want: "/a"},
		{steps: "save, /a 1, /a 2", want: "/a"},
		{steps: "save, /a 1, /b 2, /c 3", want: "/c /b /a"},
		{steps: "/a 1, save, /b 2", want: "/b"},
		{steps: "save, /a 1, put 0"},
		{steps: "save, /a 1, restore, put 2"},
		{steps: "save, /a 1, restore, undo", want: "/a"},
		{steps: "save, put 1, /a 0, undo"},
	}
	for i, history := range histories {
		table := fmt.Sprint("table", i)
		last := s.must(s.importText(table, "k 0\nother 0", tables.ImportOptions{}))
		var backup []byte
		var version uint64
		for step := range strings.SplitSeq(history.steps, ", ") {
			who, value, _ := strings.Cut(step, " ")
			line := strings.TrimSpace(table + " k " + value)
			switch who {
			case "save":
				backup = s.saveSnapshot()
				version = last.Index
			case "restore":
				last = s.restoreSnapshot(backup, service.WriteOptions{}, table)
			case "undo":
				last = s.must(s.Undo(t.Context(), tables.UndoChange{Index: last.Index}, service.WriteOptions{}))
			case "put":
				last = s.must(s.write(line, false))
			default:
				last = s.must(s.editOf(who).write(line, false))
			}
		}

		dryRun := service.WriteOptions{DryRun: true}
		results := map[string]service.Result{
			"table restore": s.must(s.Submit(t.Context(), &tables.RestoreTable{Table: table, Index: version}, dryRun)),
			"dry run":       s.restoreSnapshot(backup, dryRun),
			"--table":       s.restoreSnapshot(backup, service.WriteOptions{}, table),
		}
		for kind, result := range results {
			var files []string
			for _, warning := range revertedEditWarnings(result) {
				_, rest, _ := strings.Cut(warning.Text, "edits of ")
				files = append(files, strings.Fields(rest)[0])
			}
			if got := strings.Join(files, " "); got != history.want {
				t.Errorf("%s after %q names %q, want %q", kind, history.steps, got, history.want)
			}
		}
	}
}

// TestRestore_RevertedEditAdvice ensures that the undo in the advice brings an edit in again, and never overwrites a later change.
func TestRestore_RevertedEditAdvice(t *testing.T) {
	t.Parallel()
	s := newSite(t, "")
	backup := s.saveSnapshot()
	editor := s.editOf("/etc/postfix/other and /etc/mail and more/access")
	editor.must(editor.write("access new.test REJECT", false))
	editor.must(editor.write("access later.test REJECT", false))
	editor.must(editor.write("access spam.test", false))

	restored := s.restoreSnapshot(backup, service.WriteOptions{})
	wantRevertedEdit(t, restored,
		`edits of /etc/mail and more/access on `+s.node.Name()+` ("later.test", "new.test", "spam.test")`,
		fmt.Sprintf("postraft undo access KEY --index %d;", restored.Index),
		"postraft table import access '/etc/mail and more/access' --merge")

	s.must(s.write("access later.test OK", false))
	for key, want := range map[string]string{"new.test": "REJECT", "later.test": "OK", "spam.test": ""} {
		_, err := s.Submit(t.Context(), &tables.UndoEntry{Table: "access", Key: []byte(key), Index: restored.Index}, service.WriteOptions{})
		table, _ := s.node.FSM().State().Table("access")
		if got := string(table.Item([]byte(key)).Permanent.Value); got != want {
			t.Errorf("%s has the value %q, want %q; the undo has returned %v", key, got, want, err)
		}
	}
}

// TestRestore_RevertedEditKinds ensures that the advice suits the format of the file, the size of the edit, and a dropped table.
func TestRestore_RevertedEditKinds(t *testing.T) {
	t.Parallel()
	s := newSite(t, "alias_maps = proxy:raft:local\n")
	s.must(s.importText("local", "root ann@example.com", tables.ImportOptions{}))
	backup := s.saveSnapshot()
	dryRun := service.WriteOptions{DryRun: true}

	s.must(s.importText("recent", "a 1", tables.ImportOptions{}))
	edited := s.must(s.editOf("/etc/recent").write("recent b 2", false))
	wantRevertedEdit(t, s.restoreSnapshot(backup, dryRun), fmt.Sprintf("postraft table restore recent --at-version %d", edited.Index))

	s.must(s.editOf("/etc/aliases").write("local www bob@example.com", false))
	wantRevertedEdit(t, s.restoreSnapshot(backup, dryRun, "local"), "postraft table import local /etc/aliases --type aliases --merge")

	s.must(s.editOf("/etc/a and /etc/b").write("transport new.test smtp:", false))
	wantRevertedEdit(t, s.restoreSnapshot(backup, dryRun, "transport"), "/etc/a or /etc/b", "postraft table import transport FILE")

	var lines strings.Builder
	for i := range 5000 {
		fmt.Fprintf(&lines, "host%d.test REJECT\n", i)
	}
	s.must(s.editOf("/etc/access").importText("access", lines.String()+siteTables["access"], tables.ImportOptions{}))
	wantRevertedEdit(t, s.restoreSnapshot(backup, dryRun, "access"), `("host0.test", `, " and 4990 more)")

	for table, rule := range map[string]string{"clients": "198.51.100.0/24 OK", "headers": "/^Subject: ham/ OK"} {
		options := tables.ImportOptions{Type: s.node.TypeOf(table, dict.TypeHash)}
		s.must(s.editOf("/etc/rules").importText(table, siteTables[table]+"\n"+rule, options))
		wantRevertedEdit(t, s.restoreSnapshot(backup, dryRun, table), "copy each change of others", "postraft table import "+table+" /etc/rules")

		withEdit := s.saveSnapshot()
		s.must(s.importText(table, rule, options))
		if warnings := revertedEditWarnings(s.restoreSnapshot(withEdit, dryRun, table)); len(warnings) > 0 {
			t.Errorf("a restore that keeps the edit warns: %q", warnings)
		}
	}
}
