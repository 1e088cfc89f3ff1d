package console

import (
	"testing"

	"postraft/ops/api"
)

// TestOverview_Impact ensures that the verdict of the overview includes what the check has found.
func TestOverview_Impact(t *testing.T) {
	o := overview{Relays: relaysPage{Impact: api.ImpactNone}, Findings: api.Problems{{Kind: api.UnknownRecipient}}}
	if got := o.Impact().Risk(); got != "mail is at risk" || !o.IsMailAtRisk() {
		t.Errorf("got %q", got)
	}
}
