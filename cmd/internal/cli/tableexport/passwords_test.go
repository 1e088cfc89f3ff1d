package tableexport

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"postraft/cmd/internal/cli/app"
	"postraft/dict"
	"postraft/dict/safefile"
	"postraft/dict/tablefile"
	"postraft/fsm"
	"postraft/ops/api"
)

// TestWriteDir_Passwords ensures that only a new file with passwords becomes private, and that a warning names a new or exposed one.
func TestWriteDir_Passwords(t *testing.T) {
	passwords := []string{"lmtp_sasl_password_maps"}
	tests := []struct {
		table    string
		usedBy   []string
		existing fs.FileMode
		want     fs.FileMode
		warns    bool
	}{
		{table: "logins", usedBy: passwords, want: 0o600, warns: true},
		{table: "exposed", usedBy: passwords, existing: 0o644, want: 0o644, warns: true},
		{table: "protected", usedBy: passwords, existing: 0o640, want: 0o640},
		{table: "also_before", usedBy: []string{"sender_dependent_relayhost_maps", "smtp_sasl_password_maps"}, want: 0o600, warns: true},
		{table: "also_after", usedBy: []string{"smtp_sasl_password_maps", "smtp_tls_policy_maps"}, want: 0o600, warns: true},
		{table: "relay_passwd", want: 0o600, warns: true},
		{table: "sasl_access", usedBy: []string{"check_sasl_access"}, want: 0o644},
		{table: "unused", want: 0o644},
	}
	dir := t.TempDir()
	var infos []fsm.TableInfo
	var purposes []api.TablePurpose
	for _, test := range tests {
		infos = append(infos, fsm.TableInfo{Name: test.table, Type: dict.TypeHash})
		purposes = append(purposes, api.TablePurpose{Table: test.table, UsedBy: test.usedBy})
		if test.existing == 0 {
			continue
		}
		if err := safefile.Write(filepath.Join(dir, test.table), nil, safefile.Options{Mode: test.existing}); err != nil {
			t.Fatal(err)
		}
	}

	selection, err := Select(infos, nil)
	if err != nil {
		t.Fatal(err)
	}
	selection.MarkPasswords(purposes)
	var stderr strings.Builder
	a := app.New(app.Config{Stdout: io.Discard, Stderr: &stderr})
	writeNothing := func(io.Writer, string, tablefile.Options) error { return nil }
	if err := WriteDir(a, dir, selection, safefile.Options{Mode: 0o644}, writeNothing); err != nil {
		t.Fatal(err)
	}

	for _, test := range tests {
		path := filepath.Join(dir, test.table)
		info, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		if info.Mode() != test.want || strings.Contains(stderr.String(), path) != test.warns {
			t.Errorf("%+v: got the mode %v, and the warnings:\n%s", test, info.Mode(), &stderr)
		}
	}
}
