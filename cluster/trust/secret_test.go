package trust_test

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"postraft/cluster/trust"
)

// TestSecrets_AreNotPrinted ensures that no way of printing shows more than fingerprints.
func TestSecrets_AreNotPrinted(t *testing.T) {
	s := trust.Secrets{trust.NewSecret(), trust.NewSecret()}
	var log strings.Builder
	slog.New(slog.NewTextHandler(&log, nil)).Info("x", "s", s)
	for _, text := range []string{fmt.Sprint(s), fmt.Sprintf("%v %+v %#v %s %q", s, s, s, s, s), log.String()} {
		if strings.Contains(text, s[0]) || strings.Contains(text, s[1]) || !strings.Contains(text, s.Fingerprints()[1]) {
			t.Errorf("printed: %s", text)
		}
	}
}
