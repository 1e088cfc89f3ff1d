package checktest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"postraft/ops/api"
	"postraft/ops/check/offline"
)

// CheckoutMainCF is the main.cf of the healthy checkout.
const CheckoutMainCF = `compatibility_level = 9999
myhostname = mx.example.com
virtual_mailbox_domains = example.com
virtual_mailbox_maps = hash:/etc/postfix/test-mailboxes
virtual_transport = lmtp:unix:private/store
`

// A CheckoutCase is the difference between a repository and a healthy one.
type CheckoutCase struct {
	MainCF   string // TABLE stands for the path of the table on the relay
	MasterCF string
	Table    string
	Want     string // the kinds of the problems, and then those of the untidy settings
	Says     string // a part of the findings or the assumptions
}

// WriteFiles writes files that are old enough for Postfix's programs to read them without waiting.
func WriteFiles(t testing.TB, dir string, files Texts) {
	t.Helper()
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		SetAge(t, filepath.Join(dir, name), time.Minute)
	}
}

// SetAge sets the modification time of a file.
func SetAge(t testing.TB, path string, age time.Duration) {
	t.Helper()
	if err := os.Chtimes(path, time.Time{}, time.Now().Add(-age)); err != nil {
		t.Fatal(err)
	}
}

// AuditDir audits the configuration in a directory offline.
func AuditDir(t testing.TB, dir string) (review api.Review, assumed []string) {
	t.Helper()
	site, err := offline.Open(t.Context(), offline.Dirs{Config: dir})
	if err != nil {
		t.Fatal(err)
	}
	review, err = site.Audit(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	return review, site.Assumed()
}

// KindsOf returns the kinds of the problems, and then those of the remarks in parentheses.
func KindsOf(review api.Review) string {
	var kinds []string
	for _, problem := range review.Problems {
		kinds = append(kinds, string(problem.Kind))
	}
	for _, remark := range review.Remarks.Faults() {
		kinds = append(kinds, "("+string(remark.Kind)+")")
	}
	return strings.Join(kinds, " ")
}

// RunCheckouts audits the checkout of each case, and compares the findings.
func RunCheckouts(t *testing.T, cases []CheckoutCase) {
	t.Parallel()
	for _, tc := range cases {
		dir := t.TempDir()
		WriteFiles(t, dir, Texts{
			"main.cf":        CheckoutMainCF + strings.ReplaceAll(tc.MainCF, "TABLE", "/etc/postfix/test-table") + "\n",
			"master.cf":      masterCF + "proxymap unix - - n - - proxymap\n" + tc.MasterCF + "\n",
			"test-mailboxes": "ann@example.com x\n",
			"test-table":     tc.Table + "\n",
		})
		review, assumed := AuditDir(t, dir)
		text := fmt.Sprint(review.Problems, review.Remarks, assumed)
		if KindsOf(review) != tc.Want || !strings.Contains(text, tc.Says) || review.Checked.NoOpenRelay && tc.Want == "open-relay" {
			t.Errorf("%+v:\n%s", tc, text)
		}
	}
}
