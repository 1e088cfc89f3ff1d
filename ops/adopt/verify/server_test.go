package verify

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/ops/adopt/internal/load"
)

// TestExplainFailedLookup ensures that a character which only Postfix takes for a part of a setting is named as the cause.
func TestExplainFailedLookup(t *testing.T) {
	for line, want := range map[string]string{
		"dbname =\u00a0mail":        "sql.cf:2: for Postfix, the no-break space (U+00A0) is part of the setting dbname",
		"dbname\u00a0= mail":        "the no-break space (U+00A0) is part of the setting dbname",
		"password = hunter2\u2003":  "the Unicode space (U+2003) is part of the setting password",
		"password = hunter2\u00a0x": "",
	} {
		path := filepath.Join(t.TempDir(), "sql.cf")
		if err := os.WriteFile(path, []byte("user = mail\n"+line+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		got := explainFailedLookup(errors.New("postmap failed"), &load.Source{}, dict.Name{Type: "mysql", Map: path}).Error()
		if !strings.Contains(got, want) || strings.Contains(got, "part of the setting") != (want != "") || strings.Contains(got, "hunter2") {
			t.Errorf("%q: got %q, want %q and no password", line, got, want)
		}
	}
}
