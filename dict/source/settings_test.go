package source

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestFile_NoticeUncertainSettings ensures that exactly the settings are reported that are not known to be honoured.
func TestFile_NoticeUncertainSettings(t *testing.T) {
	optionFile := filepath.Join(t.TempDir(), "my.cnf")
	if err := os.WriteFile(optionFile, []byte("[client]\ndefault_character_set = latin1\n[other]\ninit-command = SET @a = 1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct{ kind, text, want string }{
		{kind: kindMySQL, text: "option_group =\ncharset = utf8mb4\nrequire_result_set = no\nexpansion_limit = 1"},
		{kind: kindMySQL, text: "option_group =\ncharset = latin1", want: "charset is latin1"},
		{kind: kindMySQL, text: "option_file = " + optionFile, want: "default-character-set in my.cnf is latin1"},
		{kind: kindMySQL, text: "option_group = other\noption_file = " + optionFile, want: "init-command"},
		{kind: kindPgSQL, text: "encoding = UTF-8"},
		{kind: kindPgSQL, text: "encoding = LATIN1", want: "encoding is LATIN1"},
		{kind: kindPgSQL, text: "search_path = mail", want: "does not know the setting search_path"},
		{kind: kindPgSQL, text: "s3cr3t! = x"},
		{kind: kindLDAP, text: "chase_referrals = no\nversion = 3\ncache = yes"},
		{kind: kindLDAP, text: "chase_referrals = YES", want: "chase_referrals"},
	} {
		f, err := parseFile(test.kind, "table.cf", []byte(test.text))
		if err != nil {
			t.Fatal(err)
		}
		f.noticeUncertainSettings()
		got := strings.Join(f.notices.sorted(), "; ")
		if !strings.Contains(got, test.want) || (got == "") != (test.want == "") {
			t.Errorf("%q: got %q, want %q", test.text, got, test.want)
		}
	}
}
