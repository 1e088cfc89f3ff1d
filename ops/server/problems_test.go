package server

import (
	"strings"
	"testing"

	"postraft/cluster"
	"postraft/cluster/clustertest"
	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/relays/mta"
	"postraft/ops/service"
	"postraft/ops/tables"
)

// refusePolicy returns the command that makes a table refuse changes with problems.
func refusePolicy(table string) *fsm.Set {
	return &fsm.Set{Table: table, Change: dict.SettingsChange{OnProblem: new(dict.RefuseProblems)}}
}

// TestProblems_ConsoleAndAPI ensures that the console and the API show the problems of a saved, a previewed and a refused change.
func TestProblems_ConsoleAndAPI(t *testing.T) {
	simulate(t, testProblemsConsoleAndAPI)
}

func testProblemsConsoleAndAPI(t *testing.T) {
	host := &mta.Host{}
	host.Configure(mta.Settings{ConfigDir: hosttest.PostfixConfig(t, hosttest.SiteMainCF, hosttest.SiteMasterCF)})
	n := opstest.NewNode(t, nil)
	for _, table := range []string{"aliases", "transport"} {
		opstest.Import(t, n, table, opstest.Pairs())
	}
	opstest.Import(t, n, "domains", opstest.Pairs("example.com", "OK"))
	opstest.Import(t, n, "recipients", opstest.Pairs("bob@example.com", "OK"))
	local, r := serveRemote(t, n, func(opts *serverOptions) { opts.Postfix = host })
	r.token = token(t, local, api.Token{Name: "desk", Write: true})

	const hint = "you mean bob@example.com?"
	page := r.send(200, "would cause problems", "/tables/aliases/import", "text", "a@example.com bbo@example.com")
	r.send(422, hint, "/tables/aliases/import", hidden(page)...)
	r.send(303, "Saved.", "/tables/aliases/import", hidden(page, "problems", "on")...)

	body := `{"value":"bobb@example.com"}`
	for _, step := range []struct {
		key    string
		status int
	}{{"b@example.com", 200}, {"c@example.com", 422}} {
		status, reply, _ := r.do("PUT", entryPath("aliases", step.key), body)
		if status != step.status || !strings.Contains(reply, `"kind":"unknown-recipient"`) || !strings.Contains(reply, hint) {
			t.Errorf("PUT %s: %d %s", step.key, status, reply)
		}
		opstest.Alter(t, n, refusePolicy("aliases"))
	}
	refused := r.send(422, hint, "/tables/aliases/import", "text", "d@example.com bbo@example.com")
	if strings.Contains(refused, "Import these changes") {
		t.Errorf("the page offers an import that the policy refuses: %s", refused)
	}
	r.send(422, hint, "/tables/aliases/entry", "key", "d@example.com", "value", "bbo@example.com", "sure", "on")
}

// TestProblems_PolicyNeedsUpgrade ensures that the policy is refused, with their names, while some nodes cannot store it.
func TestProblems_PolicyNeedsUpgrade(t *testing.T) {
	t.Parallel()
	c := clustertest.New(t, 2, func(config *cluster.Config) { config.CommandLevel = 4 })
	n := tables.Node{Node: c.Leader().Node}
	opstest.Fill(t, n, opstest.Pairs("a", "1"))

	err := serveLocal(t, n, nil).ChangeTable(t.Context(), refusePolicy("t"))
	for _, node := range c.Nodes {
		if !api.HasKind(err, api.Refused) || !strings.Contains(err.Error(), node.Name()+" runs version") {
			t.Errorf("got %v, want a refusal that names %s", err, node.Name())
		}
	}
}

// TestProblems_CoveredValue ensures that a permanent value is checked although a temporary one still covers it.
func TestProblems_CoveredValue(t *testing.T) {
	simulate(t, testProblemsCoveredValue)
}

func testProblemsCoveredValue(t *testing.T) {
	local, r := newSiteDesk(t)
	if _, err := local.operator.AlterTable(t.Context(), refusePolicy("aliases"), service.WriteOptions{}); err != nil {
		t.Fatal(err)
	}
	r.wants(200, "", "PUT", entryPath("aliases", "info@example.com"), `{"value":"anna.berg@example.com","expires":"1h"}`)
	r.wants(422, "nobody@example.com", "PUT", "/v1/tables/aliases?merge", "info@example.com nobody@example.com\n")
	r.wants(200, `"changed":1`, "PUT", "/v1/tables/aliases?merge", "info@example.com anna.berg@example.com\n")

	const both = "key,value,expires\nnew@example.com,bob@example.com,1h\nnew@example.com,nobody@example.com,\n"
	r.wants(422, "nobody@example.com", "PUT", "/v1/tables/aliases?merge&format=csv", both)
}
