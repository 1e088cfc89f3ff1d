package sources

import (
	"maps"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/dict/testkit"
)

// TestFolding_SharpS ensures that mail for groß@ goes to the same place in an outage as before, with a source and with a fallback copy.
// Postfix finds that row only with smtputf8_enable = no, because it otherwise looks up gross@.
func TestFolding_SharpS(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	const address = "groß@example.com"
	const query = "SELECT target FROM forward WHERE address = '%s'"
	for name, test := range map[string]struct {
		smtputf8, query, wantTarget string
		copies                      int
	}{
		"source":          {smtputf8: "no", query: query, wantTarget: "own@store.test"},
		"copy":            {smtputf8: "no", query: query + " LIMIT 1", wantTarget: "own@store.test", copies: 1},
		"source-smtputf8": {smtputf8: "yes", query: query, wantTarget: "all@store.test"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			catchAll := []hostedForward{{address: "@example.com", target: "all@store.test"}}
			s := startHostingSite(t, "mysql", plainLayout(), &hostingEditor{hosting: hosting{forwards: catchAll}})
			s.addTables(map[string]string{"aliases": test.query}, 50)
			settings := "smtputf8_enable = " + test.smtputf8 + "\nrelay_domains = example.com\nvirtual_alias_maps = proxy:" + s.table("aliases") + "\n"
			judge := startHostingRelay(t, settings)
			relay := startHostingRelay(t, settings)
			s.startCluster(1, []*mailRelay{relay})
			relay.adopt()
			s.data.forwards = append(s.data.forwards, hostedForward{address: address, target: "own@store.test"})
			s.server.store(s.data.hosting)
			awaitCurrentCopies(t, relay.agent, test.copies)
			syncOnAllReaders(t, relay.agent)

			// The relay sees the address only in the outage, so it cannot have learned the answer from its own lookups.
			want, err := judge.deliver(address)
			kit.Must(t, err)
			s.server.stop()
			got, err := relay.deliver(address)
			kit.Must(t, err)
			if !maps.Equal(got, want) || got[address].route != test.wantTarget+" outside" {
				t.Errorf("the relay has %v, and plain Postfix had %v; want %s", got, want, test.wantTarget)
			}
		})
	}
}
