package review_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/check/review"
	"postraft/ops/opstest"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/postfix/catalog"
	"postraft/ops/postfix/parameter"
	"postraft/ops/relays/mta"
	"postraft/ops/route"
	"postraft/ops/route/conf"
	"postraft/ops/service"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

// A foreign entry is one that a token for some domains may not see, but that Postfix may look up for its addresses. Examples are the
// keys "ann" and "*" of a raft table, and any key of a file. In this test, each such entry has the word "secret" in its value.

// foreignValues returns values of which each is valid for some uses. For the others it provokes a complaint, which must not quote it.
func foreignValues() []string {
	return []string{
		"secret", "secret@relay.test", "secret@far.test", "|secret", "smtp:[secret]", "error:secret", "secret:x",
		"REJECT secret", "REDIRECT secret@relay.test", "BCC secret@relay.test", "FILTER smtp:[secret]", "HOLD secret",
	}
}

// setupUsing returns a relay with a domain of each address class, on which one parameter or restriction names a table.
func setupUsing(t *testing.T, use, table string) mta.Setup {
	parameters := parameter.Defaults()
	maps.DeleteFunc(parameters, func(_, value string) bool { return strings.Contains(value, "$") }) // Nothing here expands them.
	maps.Copy(parameters, map[string]string{
		"smtpd_relay_restrictions": "reject_unauth_destination",
		"local_transport":          "local",
		"myhostname":               "mx.test",
		"myorigin":                 "local.test",
		"mydestination":            "local.test",
		"relay_domains":            "relay.test",
		"virtual_mailbox_domains":  "box.test",
		"virtual_mailbox_maps":     "proxy:raft:boxes",
		"virtual_alias_maps":       "proxy:raft:aliases",
		"proxy_read_maps":          "proxy:raft:aliases proxy:raft:boxes " + table,
	})
	if catalog.Named(use).Role == catalog.Access {
		parameters["smtpd_recipient_restrictions"] = use + " " + table
	} else {
		parameters[use] = table
	}
	const agents = "local unix - n n - - local\nvirtual unix - n n - - virtual\n"
	config := conf.Load(conf.Source{Parameters: parameters, MasterCF: hosttest.SiteMasterCF + agents})
	return mta.Setup{Config: config}
}

// traceWithTable returns what a viewer sees of some traces, and whether they have looked up a table. All files have only one value.
func traceWithTable(t *testing.T, viewer review.Viewer, setup mta.Setup, table, value string) (shown string, isLookedUp bool) {
	tracer := viewer.Tracer(setup, route.Tracer{
		Config: setup.Config,
		Exists: func(string) bool { return true },
		Lookup: func(query route.Query) (route.Answer, error) {
			return route.Answer{Found: query.Table == table, Value: value}, nil
		},
	})
	lookup := tracer.Lookup
	tracer.Lookup = func(query route.Query) (route.Answer, error) {
		isLookedUp = isLookedUp || query.Table == table
		return lookup(query)
	}

	var results []route.Result
	for _, address := range []string{"ann@relay.test", "ann@local.test", "ann@box.test", "out@relay.test"} {
		result, err := tracer.Trace(route.Mail{To: address})
		if err != nil {
			t.Fatal(err)
		}
		results = append(results, result)
	}
	text, err := json.Marshal(results)
	if err != nil {
		t.Fatal(err)
	}
	return string(text), isLookedUp
}

// TestRoute_ShowsNothingForeign ensures for every use of a table in the catalog that a trace shows a token no foreign entry.
func TestRoute_ShowsNothingForeign(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		node := opstest.NewNode(t, nil)
		opstest.Import(t, node, "boxes", opstest.Pairs("ann@box.test", "ann/"))
		opstest.Import(t, node, "aliases", opstest.Pairs("out@relay.test", "eve@other.test"))
		for i, value := range foreignValues() {
			var pairs []string
			for key := range strings.FieldsSeq("* .test <> @other.test ann ann@ eve@other.test other.test test unknown") {
				pairs = append(pairs, key, value)
			}
			opstest.Import(t, node, fmt.Sprint("foreign", i), opstest.Pairs(pairs...))
		}
		token := auth.Holder(api.Token{Name: "desk", Domains: []string{"relay.test", "local.test", "box.test"}})
		delegate, operator := viewerFor(node, token), viewerFor(node, auth.Operator())

		var shownToOperator []string
		for _, use := range catalog.Names() {
			for _, tableType := range []string{"proxy:raft", "hash"} {
				for i, value := range foreignValues() {
					table := fmt.Sprint(tableType, ":foreign", i)
					setup := setupUsing(t, use, table)
					shown, isLookedUp := traceWithTable(t, delegate, setup, table, value)
					if strings.Contains(shown, "secret") || strings.Contains(shown, `"table":"foreign`) {
						t.Errorf("%s = %s with the value %q shows %s", use, table, value, shown)
					}
					if !isLookedUp {
						break // The other values cannot matter.
					}
					if i > 0 {
						continue
					}
					if whole, _ := traceWithTable(t, operator, setup, table, value); strings.Contains(whole, "secret") {
						shownToOperator = append(shownToOperator, use)
					}
				}
			}
		}

		// There is something to hide in each daemon.
		for _, use := range []string{"check_recipient_access", "canonical_maps", "transport_maps", "alias_maps", "smtp_generic_maps"} {
			if !slices.Contains(shownToOperator, use) {
				t.Errorf("no trace shows an operator the entry in %s", use)
			}
		}
	})
}

func viewerFor(node tables.Node, caller auth.Caller) review.Viewer {
	return review.ViewerOf(service.New(service.Config{Node: node.Node}).Session(caller))
}
