package sources

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/ops/source"
	"postraft/ops/source/sourcetest"
)

// An aliasServer is a server with a table of aliases, for any driver.
type aliasServer interface {
	// source returns the source that reads the aliases. With the prefix "fallback:", it is their fallback copy.
	source(prefix string) source.Source

	setAliases(aliases ...hostedForward)
	changePassword()
	stop()
	Start()
}

// A realAliasServer implements aliasServer with MariaDB, PostgreSQL or slapd.
type realAliasServer struct {
	hostingServer
	t    *testing.T
	kind string
}

func (s realAliasServer) source(prefix string) source.Source {
	from, err := source.Parse(prefix + s.kind + ":/aliases.cf")
	kit.Must(s.t, err)
	from.Text = s.fileFor(siteAccount(), judgedQueries(s.kind)["aliases"])
	if s.kind != "ldap" {
		from.Text += "dump_query = SELECT address, target FROM forward\n"
	}
	return from
}

func (s realAliasServer) setAliases(aliases ...hostedForward) {
	s.store(hosting{forwards: aliases})
}

func (s realAliasServer) changePassword() {
	s.setPassword(databaseAccount{name: siteAccount().name, password: "second"})
}

// A memoryAliasServer implements aliasServer with the driver that the simulated tests use.
type memoryAliasServer struct {
	t        *testing.T
	database *sourcetest.Database
}

func (s memoryAliasServer) source(prefix string) source.Source {
	from, err := source.Parse(prefix + "mysql:/aliases.cf")
	kit.Must(s.t, err)
	s.database.Attach(&from)
	from.Text = sourcetest.Login("db") + "query = SELECT goto FROM alias WHERE address = '%s'\ndump_query = SELECT address, goto FROM alias\n"
	return from
}

func (s memoryAliasServer) setAliases(aliases ...hostedForward) {
	s.database.Server("db").Delete("alias", "")
	for _, alias := range aliases {
		s.database.Server("db").Put("alias", alias.address+" "+alias.target)
	}
}

func (s memoryAliasServer) changePassword() { s.database.Server("db").SetPassword("second") }
func (s memoryAliasServer) stop()           { s.database.Server("db").Stop() }
func (s memoryAliasServer) Start()          { s.database.Server("db").Start() }

// An aliasReader reads the aliases of a server as a source and as a copy.
type aliasReader struct {
	t      *testing.T
	server aliasServer
	reader source.Reader
	copied copyEntries
}

// round runs one round, with some more lines in both files.
func (r *aliasReader) round(settings string) source.RoundResult {
	whole := r.server.source("")
	whole.Text += settings
	copied := r.server.source("fallback:")
	copied.Text += settings
	result := r.reader.Read(r.t.Context(), source.Round{
		Tables: []source.RoundTable{
			{Name: "source", Source: whole, Type: dict.TypeHash, Rows: new(atomic.Int64)},
			{Name: "copy", Source: copied, Stored: r.copied},
		},
	})
	r.copied.apply(result.Outcomes[1].Update)
	return result
}

// wantAnswers reads until the copy has no pending lookups, and checks both tables. An empty value means "not found".
func (r *aliasReader) wantAnswers(settings string, want map[string]string) {
	r.t.Helper()
	var result source.RoundResult
	for isPending := true; isPending; {
		result = r.round(settings)
		kit.Must(r.t, errors.Join(result.Outcomes[0].Err, result.Outcomes[1].Err))
		update := result.Outcomes[1].Update
		isPending = update != nil && update.Pending > 0
	}

	inSource := map[string]string{}
	for key, value := range result.Outcomes[0].Reading.All() {
		inSource[string(key)] = string(value)
	}
	copied := r.server.source("fallback:")
	copied.Text += settings
	described, err := copied.FallbackCopy("copy")
	kit.Must(r.t, err)
	for key, value := range want {
		answer, err := described.Lookup(r.copied, []byte(key))
		if inSource[key] != value || answer.Value != value || err != nil {
			r.t.Errorf("%s is %q in the source and %q (%v) in the copy, want %q", key, inSource[key], answer.Value, err, value)
		}
	}
}

// TestDrivers runs one suite against the driver in memory and the real ones, so that the simulated tests describe real servers.
func TestDrivers(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	t.Run("memory", func(t *testing.T) {
		testDriver(t, memoryAliasServer{t: t, database: sourcetest.NewDatabase()})
	})
	for _, kind := range hostingKinds() {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			server := realAliasServer{hostingServer: startSiteDatabase(t, kind, hosting{}), t: t, kind: kind}
			t.Run("never shorter", func(t *testing.T) { testNeverShorter(t, server) })
			testDriver(t, server)
		})
	}
}

func testDriver(t *testing.T, server aliasServer) {
	r := &aliasReader{t: t, server: server, copied: copyEntries{}}
	info := hostedForward{address: "info@example.com", target: "ann@example.com"}
	quoted := hostedForward{address: "o'hara@example.net", target: "bob@example.net"}
	server.setAliases(info, quoted)
	r.wantAnswers("", map[string]string{info.address: info.target, quoted.address: quoted.target, "nobody@example.com": ""})
	if update := r.round("").Outcomes[1].Update; update != nil {
		t.Errorf("a round without a change has the update %+v", update)
	}

	info.target = "eve@example.com"
	added := hostedForward{address: "sales@example.net", target: "bob@example.net"}
	server.setAliases(info, added)
	r.wantAnswers("", map[string]string{info.address: info.target, added.address: added.target, quoted.address: ""})
	r.wantAnswers("result_format = %U:%u\ndomain = example.com\n", map[string]string{info.address: "info:eve", added.address: ""})

	server.stop()
	if result := r.round(""); result.Err == nil || errors.Is(result.Err, source.ErrLoginRefused) || result.Outcomes[0].Reading != nil {
		t.Errorf("a round without the server has the result %+v", result)
	}
	server.Start()
	r.wantAnswers("", map[string]string{added.address: added.target})

	server.changePassword()
	if err := r.round("").Err; !errors.Is(err, source.ErrLoginRefused) || strings.Contains(err.Error(), siteAccount().password) {
		t.Errorf("a wrong password gives the error %v", err)
	}
}

// TestFallback_Outage ensures on each kind of server that mail to existing recipients is accepted from a source and a copy while the server
// is down, and that unknown recipients are deferred until it is back.
func TestFallback_Outage(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for _, kind := range hostingKinds() {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			data := newFixedHosting()
			alias := data.addAlias()
			mailbox := data.addUserTo(data.domains[0], "guest")
			stranger := "nobody@" + data.domains[0].name
			server := startSiteDatabase(t, kind, data.hosting)

			dir := kit.ShortDir(t)
			for name, query := range judgedQueries(kind) {
				kit.WriteSettled(t, dir+"/"+name, server.fileFor(siteAccount(), query))
			}
			const tables = "relay_domains = %[1]s/domains\nrelay_recipient_maps = %[1]s/boxes\nvirtual_alias_maps = %[1]s/aliases\n"
			relay := startHostingRelay(t, fmt.Sprintf(tables, "proxy:"+kind+":"+dir))
			startAgentsFor(t, 1, []*mailRelay{relay})
			relay.Adopt()
			relay.wantOutcome(kit.Rejected, stranger)

			server.stop()
			relay.wantOutcome(kit.Delivered, mailbox, alias)
			relay.wantOutcome(kit.Deferred, stranger)
		})
	}
}
