package cli

import (
	"strings"
	"testing"

	"postraft/fsm"
)

// TestLegendOfWays ensures that every value which the column WAY can have is explained.
func TestLegendOfWays(t *testing.T) {
	for way := fsm.WayProxywrite; !strings.HasPrefix(way.String(), "way "); way++ {
		if legend := legendOfWays(map[string]bool{way.String(): true, "": true}); !strings.Contains(legend, way.String()+" = ") {
			t.Errorf("the legend for %s is %q", way, legend)
		}
	}
}
