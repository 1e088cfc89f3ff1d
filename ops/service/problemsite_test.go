package service_test

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/check/review"
	"postraft/ops/opstest"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/relays/mta"
	"postraft/ops/relays/site"
	"postraft/ops/service"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

// A testSite is a node whose Postfix has hosttest.SiteMainCF, and the operator's session on it.
type testSite struct {
	mirrors map[string]string
	*service.Session
	t    testing.TB
	node tables.Node
	log  *opstest.Log

	config   service.Config
	relays   *site.Site
	reviewer *review.Reviewer
}

// siteTables is the content of a new site, which has no problems.
var siteTables = map[string]string{
	"aliases": `
alias.example anything
sales@example.com ann@example.com, Bob@Example.com
team@example.com sales@example.com, friend@far.test
all@alias.example team@example.com
tagged@example.com carol+tag@example.com
short@example.com carol
partner@other.example dave@example.com
@old.example @example.com
moved@example.com erin@old.example`,
	"recipients": `
ann@example.com OK
bob@example.com OK
carol@example.com OK
dave@example.com OK
erin@example.com OK
unused@example.com OK
secret@other.example OK`,
	"domains":   "example.com OK\nother.example OK",
	"transport": "example.com smtp:[inside]\nlist@example.com mailman:",
	"access":    "spam.test REJECT",
	"clients":   "192.0.2.0/24 REJECT",
	"headers":   "/^Subject: spam/ REJECT",
}

// newSite returns a site whose main.cf ends with the given lines.
func newSite(t testing.TB, moreMainCF string) *testSite {
	host := &mta.Host{}
	host.Configure(mta.Settings{ConfigDir: hosttest.PostfixConfig(t, hosttest.SiteMainCF+moreMainCF, hosttest.SiteMasterCF)})
	s := &testSite{t: t, node: opstest.NewNode(t, nil), log: &opstest.Log{}, mirrors: map[string]string{}}
	logger := slog.New(slog.NewTextHandler(s.log, nil))
	s.relays = site.New(site.Config{Node: s.node.Node, Postfix: host, Mirrors: func() map[string]string { return s.mirrors }})
	s.reviewer = review.New(review.Config{Node: s.node, Site: s.relays, Postfix: host, Logger: logger})
	s.config = service.Config{
		Node:     s.node.Node,
		Sources:  withoutSources{},
		Relays:   s.relays,
		Logger:   logger,
		Advisers: []service.NewAdviser{s.reviewer.Advise},
	}
	s.Session = service.New(s.config).Session(auth.Operator())

	types := map[string]string{"clients": dict.TypeCIDR, "headers": dict.TypePCRE}
	for name, text := range siteTables {
		s.must(s.importText(name, text, tables.ImportOptions{Type: types[name]}))
	}
	return s
}

// as returns the site as the holder of a token sees it.
func (s *testSite) as(token api.Token) *testSite {
	token.Name = "token"
	token.Write = true
	other := *s
	other.Session = service.New(s.config).Session(auth.Holder(token))
	return &other
}

func (s *testSite) must(result service.Result, err error) service.Result {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
	return result
}

func (s *testSite) importText(table, text string, opts tables.ImportOptions) (service.Result, error) {
	request := service.NewImportRequest(table, opts)
	parsed, err := s.ParseText(s.t.Context(), request, strings.NewReader(text+"\n"))
	if err != nil {
		return service.Result{}, err
	}
	return s.ImportText(s.t.Context(), request, parsed)
}

// write carries out "TABLE KEY VALUE", or the deletion "TABLE KEY". For a pattern table, KEY VALUE replaces all rules.
func (s *testSite) write(line string, dryRun bool) (service.Result, error) {
	table, entry, _ := strings.Cut(line, " ")
	if dict.IsPattern(s.node.TypeOf(table, "")) {
		return s.importText(table, entry, tables.ImportOptions{DryRun: dryRun})
	}
	key, value, hasValue := strings.Cut(entry, " ")
	request := &tables.WriteEntry{Table: table, Key: []byte(key)}
	if hasValue {
		request.Value = []byte(value)
	}
	return s.Submit(s.t.Context(), request, service.WriteOptions{DryRun: dryRun})
}

func (s *testSite) setPolicy(table string, policy dict.ProblemPolicy) {
	opstest.Execute(s.t, s.node, &tables.AlterTable{Command: &fsm.Set{Table: table, Change: dict.SettingsChange{OnProblem: &policy}}})
}

// audit returns the problems of the whole site.
func (s *testSite) audit() api.Review {
	s.t.Helper()
	found, err := s.reviewer.Session(s.Session).Check(s.t.Context(), nil)
	if err != nil {
		s.t.Fatal(err)
	}
	return found
}

// addFiller adds sound aliases and their recipients, without any check.
func (s *testSite) addFiller(count int) {
	for table, format := range map[string][2]string{
		"aliases":    {"f%07d@example.com", "u%07d@example.com, far%[1]d@away.test"},
		"recipients": {"u%07d@example.com", "OK%.0[1]d"},
	} {
		opstest.Execute(s.t, s.node, &tables.ImportTable{
			Table:   table,
			Options: tables.ImportOptions{Merge: true},
			Entries: fillerEntries(count, format[0], format[1]),
		})
	}
}

// fillerEntries yields numbered entries. The values refer to scattered numbers, as real aliases do.
func fillerEntries(count int, keyFormat, valueFormat string) func(func(key, value []byte) bool) {
	const prime = 7919
	return func(yield func(key, value []byte) bool) {
		for i := range count {
			if !yield(fmt.Appendf(nil, keyFormat, i), fmt.Appendf(nil, valueFormat, i*prime%count)) {
				return
			}
		}
	}
}

// summarize returns "KIND KEY" for each problem, in sorted order and separated by commas.
func summarize(found api.Review) string {
	var lines []string
	for _, problem := range found.Problems {
		lines = append(lines, strings.TrimSpace(string(problem.Kind)+" "+problem.Key))
	}
	slices.Sort(lines)
	return strings.Join(lines, ", ")
}

// unknown returns the summary of unknown recipients in the given aliases, which are in sorted order.
func unknown(keys ...string) string {
	return "unknown-recipient " + strings.Join(keys, ", unknown-recipient ")
}
