package helpdesk

import (
	"testing"

	"postraft/ops/internal/postfix/catalog"
)

// TestOtherPurpose ensures that the filter which a migration adds is no reason for a warning, unlike the site's own uses.
func TestOtherPurpose(t *testing.T) {
	for use, want := range map[catalog.Use]string{
		{Parameter: "local_delivery_status_filter", InPipeline: true}: "",
		{Parameter: "local_delivery_status_filter"}:                   "Postfix uses for local_delivery_status_filter",
		{Parameter: "transport_maps", InPipeline: true}:               "Postfix uses for transport_maps",
	} {
		if got := otherPurpose([]catalog.Use{{Parameter: "alias_maps"}, use}); got != want {
			t.Errorf("%+v: got %q, want %q", use, got, want)
		}
	}
}
