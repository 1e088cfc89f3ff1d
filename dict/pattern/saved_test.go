package pattern

import (
	"strings"
	"testing"

	"postraft/dict"
)

// TestLoad_LookalikeInResult ensures that a valid cidr rule is taken whatever its result has, because stored tables may have such rules.
func TestLoad_LookalikeInResult(t *testing.T) {
	t.Parallel()
	_, warnings, err := Load(strings.NewReader("192.0.2.0/24 Le\u00a0Mans\n"), dict.TypeCIDR, dict.SourceOptions{})
	if err != nil || len(warnings) != 1 {
		t.Errorf("warnings %v, error %v", warnings, err)
	}
}
