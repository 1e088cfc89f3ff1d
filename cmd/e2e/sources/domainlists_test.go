package sources

// The defer lookup must take a domain for one of the relay's own exactly if Postfix does. Otherwise a relay that is cut off either bounces
// mail for a domain that it has missed, or defers what a blocklist should reject. This test compares the two on generated lists.

import (
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/ops/route/conf"
	"postraft/ops/staleness/stalerule"
)

var (
	listedKeys    = []string{"a.test", ".a.test", "x.a.test", ".x.a.test", "b.test", ".b.test", "test", ".test"}
	probedDomains = []string{"a.test", "X.A.test", "y.x.a.test", "z.y.x.a.test", "xa.test", "b.test", "y.b.test", "c.example"}
	parentStyles  = []string{"", "relay_domains", "RELAY_DOMAINS,virtual_mailbox_domains", "!relay_domains,relay_domains"}
)

// generatedTables are tables of domains, by name. They exist as files for Postfix, and play stale raft tables for the defer lookup.
type generatedTables map[string][]string

func (g generatedTables) Lookup(table string, key []byte) (value []byte, found bool, err error) {
	return nil, slices.Contains(g[table], string(key)), nil
}

func (generatedTables) IsStale(string) bool {
	return true
}

func (generatedTables) IsNew(string, []byte) bool {
	return false
}

func (generatedTables) HasRecentFallbackMiss(string) bool {
	return false
}

func (generatedTables) ConfirmsAbsence(string, []byte) bool {
	return false
}

// A listGenerator makes up lists of domains, and writes their tables.
type listGenerator struct {
	random        *rand.Rand
	postfix       *kit.Postfix
	tables        generatedTables
	patternTables []string
	migration     []string // pairs of a file and its raft table, as for strings.NewReplacer
}

func (g *listGenerator) pick(choices ...string) string {
	return choices[g.random.IntN(len(choices))]
}

// table returns a new file of one of the types that a migration replaces.
func (g *listGenerator) table() string {
	name := fmt.Sprintf("list%03d", len(g.tables))
	tableType := g.pick("texthash", "regexp")
	keys := slices.Compact([]string{g.pick(listedKeys...), g.pick(listedKeys...)})
	var text strings.Builder
	for _, key := range keys {
		if tableType == "regexp" {
			key = "/^" + regexp.QuoteMeta(key) + "$/"
		}
		text.WriteString(key + " OK\n")
	}
	g.postfix.Write(name, text.String())

	g.tables[name] = keys
	if tableType == "regexp" {
		g.patternTables = append(g.patternTables, name)
	}
	file := tableType + ":" + g.postfix.File(name)
	g.migration = append(g.migration, file, "proxy:raft:"+name)
	return file
}

// list returns a value for a parameter such as relay_domains. Its last word is a table.
func (g *listGenerator) list() string {
	var words []string
	for range g.random.IntN(3) {
		word := g.pick(g.pick(listedKeys...), "inline:{"+g.pick(listedKeys...)+"=OK}", g.table())
		words = append(words, g.pick("", "", "!")+word)
	}
	last := g.pick(g.table(), g.table(), "unionmap:{"+g.table()+","+g.table()+"}")
	return strings.Join(append(words, last), ",")
}

// derive returns the plan of a migrated relay that has some parameters.
func (g *listGenerator) derive(parameters map[string]string) *stalerule.Plan {
	migrated := map[string]string{}
	for name, value := range parameters {
		migrated[name] = strings.NewReplacer(g.migration...).Replace(value)
	}
	return stalerule.Derive(stalerule.Instance{
		Config:        conf.Load(conf.Source{Parameters: migrated, MasterCF: hostingMasterCF("25")}),
		PatternTables: g.patternTables,
		ReadFile:      os.ReadFile,
	})
}

// TestDeferLookup_MatchesLikePostfix ensures that stale tables defer exactly the domains that Postfix takes for foreign.
func TestDeferLookup_MatchesLikePostfix(t *testing.T) {
	t.Parallel()
	relay := newMailRelay(t)
	generator := &listGenerator{random: rand.New(rand.NewPCG(1, 1)), postfix: relay.Postfix, tables: generatedTables{}}

	// Each list gets an smtpd(8) and a trivial-rewrite(8) of its own.
	parametersByPort := map[string]map[string]string{}
	services := []string{"proxymap unix - - n - 1 proxymap", "anvil unix - - n - 1 anvil"}
	for i := range 40 {
		class := generator.pick("relay_domains", "relay_domains", "relay_domains", "virtual_mailbox_domains", "mydestination")
		parameters := map[string]string{class: generator.list(), "parent_domain_matches_subdomains": generator.pick(parentStyles...)}
		port := testkit.FreePort(t)
		parametersByPort[port] = parameters

		rewrite := fmt.Sprintf("rewrite%d unix - - n - - trivial-rewrite", i)
		for name, value := range parameters {
			rewrite += " -o " + name + "=" + value
		}
		services = append(services, rewrite, fmt.Sprintf("%s inet n - n - 1 smtpd -o rewrite_service_name=rewrite%d", port, i))
	}
	relay.Write("master.cf", masterCFWith(services...))
	relay.Write("main.cf", relay.BaseSettings()+hostingMainCF+"relay_domains =\n")
	relay.Start()

	for port, parameters := range parametersByPort {
		rule := generator.derive(parameters).Rule
		for _, domain := range probedDomains {
			replies, err := kit.Dialog(port, "HELO far.test", "MAIL FROM:<>", "RCPT TO:<ann@"+domain+">")
			kit.Must(t, err)
			reply := replies[len(replies)-1]
			isForeign := strings.HasPrefix(reply, "554")
			tables := generator.tables
			isDeferred := rule.MayHaveMissedDomain([]byte("ann@"+domain), tables, tables, tables)
			if isDeferred != isForeign || !isForeign && !strings.HasPrefix(reply, "250") {
				t.Errorf("%s with %v: deferred is %v, but Postfix says %s", domain, parameters, isDeferred, reply)
			}
		}
	}
}
