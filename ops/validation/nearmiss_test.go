package validation

import (
	"fmt"
	"testing"

	"postraft/ops/api"
)

// TestTargetSample_IsLimited ensures that long lists do not make the sample grow, and do not hide a mistyped domain that follows them.
func TestTargetSample_IsLimited(t *testing.T) {
	var sample targetSample
	entry := api.Place{Table: "virtual", Key: "list@example.com"}
	for i := range 3 * maxTargets {
		sample.add(entry, []string{fmt.Sprintf("member%d@example.net", i)})
	}
	sample.add(entry, []string{"bob@exmaple.com"})
	if last := sample.targets[len(sample.targets)-1]; last.address != "bob@exmaple.com" {
		t.Errorf("the last target is %s", last.address)
	}

	for i := range 3 * maxSuspectedDomains {
		sample.add(entry, []string{fmt.Sprintf("member@partner%d.example", i)})
	}
	if len(sample.targets) > maxTargets+maxSuspectedDomains {
		t.Errorf("the sample has %d targets", len(sample.targets))
	}
}
