package describe

import (
	"strings"
	"testing"

	"postraft/ops/api"
)

// TestDescribeUses ensures that only a table which Postfix does not create itself is said to defer mail.
func TestDescribeUses(t *testing.T) {
	for want, uses := range map[string][]api.TableUse{
		"creates it again": {{Service: "proxywrite"}},
		"defers mail":      {{Service: "proxymap"}, {Service: "proxywrite"}},
	} {
		if got := Uses("t", api.TableUses{Uses: uses}); !strings.Contains(got, want) {
			t.Errorf("%v: got %q, want %q", uses, got, want)
		}
	}
}
