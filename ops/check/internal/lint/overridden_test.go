package lint_test

import (
	"strings"
	"testing"

	"postraft/ops/check/internal/checktest"
)

// TestAudit_RouteToListHost ensures that the route of a domain to the relay itself is a loop only if some accepted mail would take it.
func TestAudit_RouteToListHost(t *testing.T) {
	const (
		withLists = "proxy:raft:recipients texthash:/lists"
		ann       = "ann@lists.example OK"
	)
	for name, test := range map[string]struct {
		recipientMaps string
		recipient     string
		transport     string
		wantLoop      bool
	}{
		"only lists":                      {recipientMaps: withLists},
		"a recipient with a transport":    {recipientMaps: withLists, recipient: ann, transport: "ann@lists.example mailman:"},
		"a recipient without a transport": {recipientMaps: withLists, recipient: ann, wantLoop: true},
		"a catch-all":                     {recipientMaps: withLists, recipient: "@lists.example OK", wantLoop: true},
		"a table that cannot be listed":   {recipientMaps: withLists + " texthash:/more", wantLoop: true},
		"no recipients yet":               {recipientMaps: "proxy:raft:recipients", wantLoop: true},
		"no check of recipients":          {wantLoop: true},
	} {
		site := checktest.Site{
			Params: checktest.Params{
				"relay_recipient_maps": test.recipientMaps,
				"transport_maps":       "proxy:raft:transport texthash:/lists",
				"inet_interfaces":      "all",

				"address_verify_transport_maps":       "proxy:raft:transport texthash:/lists",
				"unknown_relay_recipient_reject_code": "550",
			},
			More: checktest.Texts{
				"domains":    "lists.example OK",
				"recipients": test.recipient,
				"transport":  "lists.example smtp:[127.0.0.1]\n" + test.transport,
			},
			Files: checktest.Texts{"/lists": "talk@lists.example lmtp:[127.0.0.1]:8024\n"},
		}
		problems := checktest.Summarize(site.Audit(t, "transport"))
		if strings.Contains(problems, "invalid-next-hop lists.example") != test.wantLoop {
			t.Errorf("%s: the problems are %q", name, problems)
		}
	}
}
