package pattern

import (
	"fmt"
	"strings"
	"testing"

	"postraft/dict"
)

// TestFootprint ensures that the estimate is above the memory of compiled rules, but not far above it.
func TestFootprint(t *testing.T) {
	t.Parallel()
	const lines = 1000
	tests := []struct {
		typ  string
		rule string // has two numbers
	}{
		{dict.TypeCIDR, "10.%d.%d.0/25 OK"},
		{dict.TypeCIDR, "2001:db8:%d:%d::/65 REJECT listed as a source of spam, see the postmaster page"},
		{dict.TypeRegexp, "/%dx%d/ OK"},
		{dict.TypeRegexp, `/^user%d-%d@(.*)\.example\.com$/ $1@example.org`},
		{dict.TypePCRE, `/^Subject:.*\b(cheap|free|offer%d)\s+[0-9]{1,3}[a-z]+%d/ REJECT spam`},
	}
	for _, tt := range tests {
		var text strings.Builder
		for i := range lines {
			fmt.Fprintf(&text, tt.rule+"\n", i/256, i%256)
		}
		rules, err := Compile(tt.typ, []byte(text.String()))
		if err != nil {
			t.Fatal(err)
		}
		estimate := Footprint(tt.typ, lines, int64(text.Len()))
		if estimate < rules.Bytes() || estimate > 2*rules.Bytes() {
			t.Errorf("%s: the rules take %d bytes, and the estimate is %d", tt.rule, rules.Bytes(), estimate)
		}
	}
}
