package tablecf_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"postraft/ops/source/internal/dberr"
	"postraft/ops/source/internal/tablecf"
)

func parse(t *testing.T, text string) *tablecf.File {
	t.Helper()
	file, err := tablecf.Parse("table.cf", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return file
}

// writeFile writes a file with exactly the given mode, whatever the umask says.
func writeFile(t *testing.T, path, text string, mode os.FileMode) string {
	t.Helper()
	if err := errors.Join(os.WriteFile(path, []byte(text), 0o600), os.Chmod(path, mode)); err != nil {
		t.Fatal(err)
	}
	return path
}

// makeDir makes a directory with exactly the given mode.
func makeDir(t *testing.T, mode os.FileMode) string {
	t.Helper()
	dir := t.TempDir()
	if err := errors.Join(os.Chmod(filepath.Dir(dir), 0o700), os.Chmod(dir, mode)); err != nil {
		t.Fatal(err)
	}
	return dir
}

// TestFile_With ensures that a file never changes.
func TestFile_With(t *testing.T) {
	file := parse(t, "hosts = a\n# user = x\nhosts = b,\n c\noption_group =\n")
	changed := file.With("user", "ann").With("option_group", "")
	if file.Has("user") || !file.Has("option_group") || file.List("hosts") != "b c" {
		t.Errorf("the file has %q", file.Names())
	}
	if got := tablecf.Differences(file, changed); !slices.Equal(got, []string{"user"}) {
		t.Errorf("the differences are %q", got)
	}
}

// TestFormat_Apply ensures that result_format has the meaning that it has in Postfix.
func TestFormat_Apply(t *testing.T) {
	for _, test := range []struct {
		format      tablecf.Format
		value, want string
	}{
		{format: "%s", value: "a@b", want: "a@b"},
		{format: "smtp:[%d]", value: "a@b", want: "smtp:[b]"},
		{format: "%u+%U@%D %S%%", value: "a@b", want: "a+k@x.y k@x.y%"},
		{format: "%1.%2", value: "a@b", want: "y.x"},
		{format: "%u", value: "plain", want: "plain"},
		{format: "%d", value: "plain"},
		{format: "%u", value: "@b"},
		{format: "%3", value: "a@b"},
		{format: "OK", value: "a", want: "OK"},
	} {
		if got, err := test.format.Apply("k@x.y", test.value); err != nil || string(got) != test.want {
			t.Errorf("%s of %s: %q, %v", test.format, test.value, got, err)
		}
	}
	for _, bad := range []tablecf.Format{"%0", "100%", "%9%x"} {
		if bad.Check() == nil {
			t.Errorf("%s is accepted", bad)
		}
	}
}

// TestNotes_Redact ensures that an error loses its passwords, and keeps its kinds.
func TestNotes_Redact(t *testing.T) {
	notes := tablecf.NewNotes(parse(t, `user = "ann"`))
	notes.AddSecrets("", "hunter2")
	cause := errors.New("denied for hunter2")
	redacted := notes.Redact(notes.Redact(fmt.Errorf("%w, %w: %w", dberr.ErrUnreachable, dberr.ErrLoginRefused, cause)))
	if !errors.Is(redacted, dberr.ErrLoginRefused) || !errors.Is(redacted, dberr.ErrUnreachable) || errors.Is(redacted, cause) {
		t.Errorf("%v wraps the wrong errors", redacted)
	}
	if text := redacted.Error(); strings.Contains(text, "hunter2") || strings.Count(text, "value of user") != 1 {
		t.Errorf("the text is %q", text)
	}
}

// TestIsTrustedFile ensures that a file is not trusted if others can write it, or can make its path lead elsewhere.
func TestIsTrustedFile(t *testing.T) {
	closed := makeDir(t, 0o755)
	open := makeDir(t, 0o777)
	link := func(dir, name, target string) string {
		path := filepath.Join(dir, name)
		if err := os.Symlink(target, path); err != nil {
			t.Fatal(err)
		}
		return path
	}
	own := writeFile(t, filepath.Join(closed, "own"), "", 0o644)
	exposed := writeFile(t, filepath.Join(open, "exposed"), "", 0o644)
	sticky := writeFile(t, filepath.Join(makeDir(t, 0o777|os.ModeSticky), "own"), "", 0o644)

	for path, want := range map[string]bool{
		own:                             true,
		sticky:                          true,
		link(closed, "relative", "own"): true,
		writeFile(t, filepath.Join(closed, "writable"), "", 0o666): false,
		exposed:                                  false,
		link(open, "replaceable", own):           false,
		link(closed, "to-exposed", exposed):      false,
		link(closed, "via", open+"/replaceable"): false,
		link(closed, "loop", "loop"):             false,
		filepath.Join(closed, "missing"):         false,
	} {
		if got := tablecf.IsTrustedFile(path); got != want {
			t.Errorf("%s: got %v", path, got)
		}
	}
}

// TestIsTrustedFile_ParentOfLink ensures that link/.. means the parent of the link's target, as it does when the file is opened.
func TestIsTrustedFile_ParentOfLink(t *testing.T) {
	closed := makeDir(t, 0o755)
	otherClosed := makeDir(t, 0o755)
	open := makeDir(t, 0o777)
	for _, path := range []string{closed + "/list", open + "/list", otherClosed + "/other-list"} {
		writeFile(t, path, "", 0o644)
	}
	err := errors.Join(
		os.Mkdir(open+"/sub", 0o755),
		os.Mkdir(otherClosed+"/sub", 0o755),
		os.Symlink(open+"/sub", closed+"/to-open"),
		os.Symlink(otherClosed+"/sub", closed+"/to-closed"),
		os.Symlink("to-open/../list", closed+"/relative"),
		os.Symlink(closed+"/to-open/../list", closed+"/absolute"),
	)
	if err != nil {
		t.Fatal(err)
	}

	for path, want := range map[string]bool{
		"to-open/../list":                   false,
		"relative":                          false,
		"absolute":                          false,
		"to-closed/../other-list":           true,
		"to-closed/..//sub/./../other-list": true,
	} {
		if got := tablecf.IsTrustedFile(closed + "/" + path); got != want {
			t.Errorf("%s: got %v, want %v", path, got, want)
		}
	}
}

// TestParseDomains_PrivateFiles ensures that no other user can make the agent read a private file or a table as a list of domains.
func TestParseDomains_PrivateFiles(t *testing.T) {
	closed := makeDir(t, 0o755)
	private := writeFile(t, filepath.Join(closed, "private"), "secret.example\n", 0o640)
	public := writeFile(t, filepath.Join(closed, "public"), "example.com\n", 0o644)
	replaceable := filepath.Join(makeDir(t, 0o777), "domains")
	if err := os.Symlink(private, replaceable); err != nil {
		t.Fatal(err)
	}
	list := func(name, text string, mode os.FileMode) string {
		return writeFile(t, filepath.Join(closed, name), text, mode)
	}

	for path, want := range map[string]string{
		private:                       "[secret.example]",
		list("roots", private, 0o644): "[secret.example]",
		list("panels", public+" !example.net example.org", 0o666): "[example.com example.org]",
		list("stealing", private, 0o666):                          "an error",
		list("indirect", filepath.Join(closed, "roots"), 0o666):   "an error",
		list("table", "texthash:"+private, 0o666):                 "an error",
		replaceable: "an error",
	} {
		got := "an error"
		if domains, err := tablecf.ParseDomains(parse(t, "domain = "+path)); err == nil {
			got = fmt.Sprint(domains.AllowedNames())
		}
		if got != want {
			t.Errorf("%s: got %s, want %s", path, got, want)
		}
	}
}

// TestFile_IsForPostfixBefore ensures that versions are compared by number, and that an unknown one does not count as old.
func TestFile_IsForPostfixBefore(t *testing.T) {
	for version, want := range map[string]bool{"2.11.3": true, "3.8.6": true, "3.9.0": false, "3.10.0": false, "4.0": false, "": false} {
		file := new(tablecf.File).ForPostfix(func() string { return version })
		if got := file.IsForPostfixBefore(3, 9); got != want {
			t.Errorf("%q is before 3.9: got %v, want %v", version, got, want)
		}
	}
}
