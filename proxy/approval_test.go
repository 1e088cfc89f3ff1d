package proxy_test

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"postraft/proxy"
)

// TestParseApproval ensures that the lists of main.cf are read as proxymap(8) reads them.
func TestParseApproval(t *testing.T) {
	file := filepath.Join(t.TempDir(), "list")
	if err := os.WriteFile(file, []byte("# proxy:raft:no\nproxy:raft:f1\n  proxy:raft:f2\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		list string
		want []string
	}{
		{"", nil},
		{"proxy:raft:a, proxy:raft:b\tproxy:raft:c\nproxy:raft:d", []string{"raft:a", "raft:b", "raft:c", "raft:d"}},
		{"raft:a hash:/etc/x proxy:nocolon permit_mynetworks", nil},
		{"proxy:proxy:raft:a", []string{"raft:a"}},
		{"check_client_access { proxy:raft:a, timeout=3 } reject", []string{"raft:a"}},
		{"{ proxy:raft:a proxy:raft:b }", []string{"raft:a"}},
		{"unionmap:{proxy:raft:a, { proxy:raft:b x }, hash:c}", []string{"raft:a", "raft:b"}},
		{"pipemap:{proxy:raft:a,unionmap:{proxy:raft:b}}", []string{"raft:a", "raft:b"}},
		{"proxy:unionmap:{static:x, proxy:raft:a}", []string{"unionmap:{static:x, proxy:raft:a}"}},
		{"randmap:{proxy:raft:a}", nil},
		{"proxy:inline:{a=b, c=d}", []string{"inline:{a=b, c=d}"}},
		{file, []string{"raft:f1", "raft:f2"}},
		{"{{{{", nil},
		{"}} proxy:raft:a", []string{"raft:a"}},
	} {
		got := proxy.ParseApproval(tc.list).Tables()
		slices.SortFunc(got, bytes.Compare)
		if !slices.EqualFunc(got, tc.want, func(a []byte, b string) bool { return string(a) == b }) {
			t.Errorf("%q approves %q, want %q", tc.list, got, tc.want)
		}
		for _, table := range tc.want {
			if !proxy.ParseApproval(tc.list).Allows(table) {
				t.Errorf("%q does not allow %q", tc.list, table)
			}
		}
	}
	if proxy.ApproveAllRaft().Allows("hash:x") || !proxy.ApproveAllRaft().Allows("raft:x") {
		t.Error("ApproveAllRaft")
	}
}
