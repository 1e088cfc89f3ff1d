package aliases_test

import (
	"testing"

	"postraft/ops/check"
	"postraft/ops/check/internal/checktest"
	"postraft/ops/check/internal/model"
)

// TestHosted_NamesOfEqualRelays ensures that the names of each relay count as hosted, although one configuration stands for all of them.
func TestHosted_NamesOfEqualRelays(t *testing.T) {
	siteOf := func(host string) checktest.Site {
		return checktest.Site{Params: checktest.Params{"myhostname": host, "mydestination": host + " lists." + host}}
	}
	first := siteOf("mx1.site.test")
	_, tables := first.Open(t)
	instance := first.Instance(t)
	instance.Relays = []model.Relay{
		{Name: "mx1", Config: instance.Tracer.Config},
		{Name: "mx2", Config: siteOf("MX2.site.test").Instance(t).Tracer.Config},
	}
	site := model.NewSite([]model.Description{instance}, nil)

	for domain, want := range map[string]string{
		"mx1.site.test":       "",
		"mx2.site.test":       "",
		"lists.mx2.site.test": "",
		"other.mx2.site.test": "domain-not-hosted root@other.mx2.site.test",
		"mx3.site.test":       "domain-not-hosted root@mx3.site.test",
	} {
		change := checktest.ChangeOf(t, tables, "aliases root@"+domain+" ann@example.com")
		if got := checktest.Summarize(check.Review(t.Context(), site, change)); got != want {
			t.Errorf("%s: got %q, want %q", domain, got, want)
		}
	}
}
