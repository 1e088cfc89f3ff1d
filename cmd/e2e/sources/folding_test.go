package sources

// Postfix folds a key to lower case before it looks it up. With smtputf8_enable = yes, that also turns groß@ into gross@, so a row for
// groß@ is found only without that setting. These tests check that the same holds while the database is down.
//
// "postraft adopt" protects an SQL table in one of two ways. If it can derive a query for all rows, it imports them as a source. Otherwise
// it sets up a fallback copy, which stores the server's answers for single keys.

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

const (
	sharpSAddress  = "groß@example.com"
	sharpSTarget   = "own@store.test" // where the row for sharpSAddress forwards mail
	catchAllTarget = "all@store.test" // where any other mail for example.com goes
)

// A foldingCase is one configuration of a relay.
type foldingCase struct {
	smtputf8   string   // the value of smtputf8_enable
	queries    []string // one for each table in virtual_alias_maps
	wantCopies int      // how many of those tables get a fallback copy
	wantTarget string
}

// TestFolding_SharpS ensures that mail for groß@ goes to the same place in an outage as with plain Postfix and a working database.
func TestFolding_SharpS(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	const (
		forSource = "SELECT target FROM forward WHERE address = '%s'"
		forCopy   = forSource + " LIMIT 1" // A limit for each key has no equivalent in a query for all rows.

		// This table lacks the address, so its copy has to say "not found" before Postfix continues with the next table.
		forEmptyCopy = "SELECT address FROM blocked WHERE address = '%s' LIMIT 1"
	)
	for name, test := range map[string]foldingCase{
		"source":          {smtputf8: "no", queries: []string{forSource}, wantTarget: sharpSTarget},
		"source-smtputf8": {smtputf8: "yes", queries: []string{forSource}, wantTarget: catchAllTarget},
		"copy":            {smtputf8: "no", queries: []string{forCopy}, wantCopies: 1, wantTarget: sharpSTarget},
		"two-copies":      {smtputf8: "no", queries: []string{forEmptyCopy, forCopy}, wantCopies: 2, wantTarget: sharpSTarget},
	} {
		t.Run(name, test.run)
	}
}

func (c foldingCase) run(t *testing.T) {
	t.Parallel()

	// Two relays use a database that has only a catch-all. One of them is migrated to postraft.
	catchAll := []hostedForward{{address: "@example.com", target: catchAllTarget}}
	site := startHostingSite(t, "mysql", plainLayout(), &hostingEditor{hosting: hosting{forwards: catchAll}})
	settings := c.configure(site)
	plainPostfix := startHostingRelay(t, settings)
	relay := startHostingRelay(t, settings)
	site.startCluster(1, []*mailRelay{relay})
	relay.Adopt()

	// The address reaches the relay only through a sync, so the relay cannot have learned the answer from its own lookups.
	site.data.forwards = append(site.data.forwards, hostedForward{address: sharpSAddress, target: sharpSTarget})
	site.server.store(site.data.hosting)
	awaitCurrentCopies(t, relay.Agent, c.wantCopies)
	syncOnAllReaders(t, relay.Agent)

	want, err := plainPostfix.Deliver(sharpSAddress)
	kit.Must(t, err)
	site.server.stop()
	got, err := relay.Deliver(sharpSAddress)
	kit.Must(t, err)
	if !maps.Equal(got, want) {
		t.Errorf("the relay has %v, but plain Postfix had %v", got, want)
	}
	const nextHop = "outside" // of the relays' default_transport
	if route := got[sharpSAddress].Route; route != c.wantTarget+" "+nextHop {
		t.Errorf("the route is %q, want %s through the default transport", route, c.wantTarget)
	}
}

// configure writes Postfix's file for each query, and returns the lines for main.cf.
func (c foldingCase) configure(site *hostingSite) string {
	queries := map[string]string{}
	var aliasMaps []string
	for i, query := range c.queries {
		name := fmt.Sprintf("aliases%d", i)
		queries[name] = query
		aliasMaps = append(aliasMaps, "proxy:"+site.table(name))
	}
	const maxConnections = 50 // of the database account; enough for both relays and the agent
	site.addTables(queries, maxConnections)
	return fmt.Sprintf("smtputf8_enable = %s\nrelay_domains = example.com\nvirtual_alias_maps = %s\n", c.smtputf8, strings.Join(aliasMaps, " "))
}
