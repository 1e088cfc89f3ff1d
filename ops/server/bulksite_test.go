package server

// This file has the relay on which the rights of bulk requests are tested. It has three items, named alpha, beta and gamma. Each item is
// a mailing list in a domain or a table of its own, so that a token can lack the right to exactly one of them.

import (
	"encoding/base64"
	"net/http"
	"slices"
	"strings"
	"testing"

	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/relays/mta"
	"postraft/ops/tables"
)

var bulkItems = []string{"alpha", "beta", "gamma"}

// An itemKind says what a token can lack. Its value is the suffix of the item's name.
type itemKind string

const (
	byDomain itemKind = ".example" // The entry of alpha is list@alpha.example in the table "aliases".
	byTable  itemKind = "-table"   // The entry of alpha is list-alpha@example.com in the table "alpha-table".
)

// entry returns the place of an item's entry.
func (k itemKind) entry(item string) (table, key string) {
	if k == byTable {
		return item + string(k), "list-" + item + "@example.com"
	}
	return "aliases", "list@" + item + string(k)
}

// token returns a token for some items, and for the rest of the site.
func (k itemKind) token(name string, items []string) api.Token {
	var rights []string
	for _, item := range items {
		rights = append(rights, item+string(k))
	}
	wanted := api.Token{Name: name, Write: true, Admin: true}
	if k == byTable {
		wanted.Tables = slices.Concat(rights, bulkSiteTables)
	} else {
		wanted.Domains = append(rights, "example.com")
	}
	return wanted
}

// privateMember returns an address that occurs only in the value of an item's entry.
func privateMember(item string) string {
	return item + "@private.test"
}

// fillIn replaces the placeholders for one item.
func (k itemKind) fillIn(text, item string) string {
	table, key := k.entry(item)
	return strings.NewReplacer(
		"$ITEM", item,
		"$TABLE", table,
		"$KEY", key,
		"$BASE64", base64.StdEncoding.EncodeToString([]byte(key)),
		"$VALUE", "bob@example.com, "+privateMember(item),
	).Replace(text)
}

// join repeats a text for all items. For example, join("$ITEM", ",") returns "alpha,beta,gamma".
func (k itemKind) join(text, separator string) string {
	var parts []string
	for _, item := range bulkItems {
		parts = append(parts, k.fillIn(text, item))
	}
	return strings.Join(parts, separator)
}

// array returns a JSON array with one string for each item.
func (k itemKind) array(text string) string {
	return `["` + k.join(text, `","`) + `"]`
}

// batch returns the body of a batch that changes the entry of each item. action is a JSON field, such as "delete":true.
func (k itemKind) batch(action string) string {
	return `{"changes":[` + k.join(`{"table":"$TABLE","key":"$KEY",`+action+`}`, ",") + `]}`
}

// bulkSiteTables are the tables of a bulkSite that every token may use.
var bulkSiteTables = []string{"aliases", "domains", "recipients", "transport", "access", "clients", "headers"}

// A bulkSite is a relay on which each item is a mailing list that includes bob@example.com.
type bulkSite struct {
	t      *testing.T
	kind   itemKind
	node   tables.Node
	local  *localClient
	admin  *remote
	before uint64 // the index before the change that has added Bob to all lists
	index  uint64 // the index of that change
}

func newBulkSite(t *testing.T, kind itemKind, c bulkCase) *bulkSite {
	s := &bulkSite{t: t, kind: kind}
	host := &mta.Host{}
	if c.needsPostfix {
		mainCF := hosttest.SiteMainCF
		if kind == byTable {
			mainCF = strings.Replace(mainCF, "proxy:raft:aliases", "proxy:raft:aliases "+kind.join("proxy:raft:$TABLE", " "), 1)
		}
		host.Configure(mta.Settings{ConfigDir: hosttest.PostfixConfig(t, mainCF, hosttest.SiteMasterCF)})
	}
	s.node = opstest.NewNode(t, nil)
	s.local, s.admin = serveRemote(t, s.node, func(opts *serverOptions) { opts.Postfix = host })
	s.admin.token = token(t, s.local, api.Token{Name: "admin", Write: true})
	token(t, s.local, kind.token("clerk", nil))
	for _, name := range bulkSiteTables {
		opstest.Import(t, s.node, name, opstest.Pairs())
	}
	s.reset(c)
	return s
}

// reset gives the tables the content and the last change that a case expects.
func (s *bulkSite) reset(c bulkCase) {
	opstest.Import(s.t, s.node, "aliases", opstest.Pairs())
	domains := opstest.Pairs("alpha.example", "OK", "beta.example", "OK", "example.com", "OK", "gamma.example", "OK")
	if s.kind == byTable {
		domains = opstest.Pairs("example.com", "OK")
		for _, item := range bulkItems {
			opstest.Import(s.t, s.node, item+string(byTable), opstest.Pairs())
		}
	}
	opstest.Import(s.t, s.node, "domains", domains)
	opstest.Import(s.t, s.node, "recipients", opstest.Pairs("bob@example.com", "OK", "kim@example.com", "OK"))

	s.setLists(privateMember("$ITEM"))
	s.before = s.node.FSM().State().Index
	s.setLists("$VALUE")
	s.index = s.node.FSM().State().Index
	if c.prepare != nil {
		c.prepare(s)
	}
}

// setLists gives all lists a value, as one change.
func (s *bulkSite) setLists(value string) {
	batch := s.kind.batch(`"value":"` + value + `"`)
	s.admin.wants(http.StatusOK, "", "POST", "/v1/batch?force", batch)
}

// breakLists gives each list a member that does not exist.
func (s *bulkSite) breakLists() {
	s.setLists("missing-$ITEM@example.com")
}

// nestLists makes all lists members of all@example.com.
func (s *bulkSite) nestLists() {
	s.admin.put("aliases", "all@example.com", s.kind.join("$KEY", ","))
}

// replaceAliases turns the table with the lists into a previous version.
func (s *bulkSite) replaceAliases() {
	opstest.Import(s.t, s.node, "aliases", opstest.Pairs())
}

// banKeys gives each key a temporary value on behalf of the host mx1.
func (s *bulkSite) banKeys() {
	const ban = `{"jail":"postfix","host":"mx1","value":"REJECT","duration":"1h"}`
	for _, item := range bulkItems {
		s.admin.wants(http.StatusOK, "", "POST", s.kind.fillIn("/v1/tables/$TABLE/ban?key=$KEY", item), ban)
	}
}

// issueTokens creates one token for each item.
func (s *bulkSite) issueTokens() {
	for _, item := range bulkItems {
		token(s.t, s.local, s.kind.token(item, []string{item}))
	}
}

// valueIn returns the value of an item's entry, or "" if there is none.
func (s *bulkSite) valueIn(state *fsm.State, item string) string {
	table, key := s.kind.entry(item)
	value, _, err := state.Lookup(table, []byte(key))
	if err != nil {
		s.t.Fatal(err)
	}
	return string(value)
}
