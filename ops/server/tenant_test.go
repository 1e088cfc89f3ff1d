package server

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/opstest"
)

// TestTenant_EveryWay ensures that no way of writing lets a token for a domain affect other domains, also if main.cf does not say
// what the tables are for.
func TestTenant_EveryWay(t *testing.T) {
	t.Parallel()
	n := opstest.NewNode(t, nil)
	opstest.Import(t, n, "virtual", opstest.Pairs("a@john.li", "a@store.test", "ceo@other.test", "ceo@store.test", "john.li", "john"))
	opstest.Import(t, n, "access", opstest.Pairs("a@john.li", "HOLD"))
	opstest.Import(t, n, "aliases", opstest.Pairs("postmaster", "root"))
	withHold := n.FSM().State().Index
	local, r := serveRemote(t, n, nil)
	r.token = token(t, local, api.Token{Name: "owner", Write: true, Domains: []string{"john.li"}})
	r.wants(200, "", "PUT", entryPath("access", "a@john.li"), `{"value":"REJECT"}`)
	rejected := n.FSM().State().Index

	before := n.FSM().State().Tables()
	var stream strings.Builder
	fsm.WriteChanges(&stream, fsm.Additions(opstest.Pairs("a@john.li", "DISCARD")))
	const wholeMessage, localUser = "affects the whole message", "name of a local user"
	r.wants(403, wholeMessage, "PUT", entryPath("access", "b@john.li")+"?force", `{"value":"REDIRECT me@elsewhere.test"}`)
	r.wants(403, wholeMessage, "POST", "/v1/batch", `{"changes":[{"table":"access","key":"b@john.li","value":"hold"}]}`)
	r.wants(403, wholeMessage, "PUT", "/v1/tables/access?force", "a@john.li BCC me@elsewhere.test\n")
	r.wants(403, wholeMessage, "PUT", "/v1/tables/access?merge", stream.String(), "Content-Type", api.EntriesMediaType)
	r.wants(403, wholeMessage, "POST", "/v1/tables/access/undo?key=a@john.li", "")
	r.wants(403, wholeMessage, "POST", fmt.Sprint("/v1/undo?index=", rejected), "")
	r.wants(403, wholeMessage, "POST", fmt.Sprint("/v1/tables/access/restore?index=", withHold), "")
	r.wants(403, "a file", "POST", "/v1/replace", `{"old":"a@store.test","new":"/tmp/mail"}`)
	r.wants(403, localUser, "PUT", entryPath("virtual", "JOHN.LI"), `{"value":"mine"}`)
	r.wants(403, localUser, "PUT", entryPath("aliases", "john.li"), `{"value":"mine"}`)
	r.wants(403, localUser, "DELETE", entryPath("virtual", "john.li"), "")
	r.wants(403, localUser, "PUT", "/v1/tables/virtual?force", "a@john.li a@store.test\n")
	if after := n.FSM().State().Tables(); !reflect.DeepEqual(after, before) {
		t.Errorf("the tables have changed from %v to %v", before, after)
	}

	// An entry that stays as it is does not prevent an import, and other tokens are not restricted.
	r.wants(200, `"added":1`, "PUT", "/v1/tables/virtual", "a@john.li a@store.test\nb@john.li b@store.test\njohn.li john\n")
	r.token = token(t, local, api.Token{Name: "desk", Write: true})
	r.wants(200, "", "PUT", entryPath("access", "b@john.li"), `{"value":"HOLD"}`)
}

// TestTenant_MainCF ensures that the use of a table in main.cf decides what a token for a domain may write to it.
func TestTenant_MainCF(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	n, edit, writeConfig := newRelay(t)
	writeConfig("smtpd_sender_restrictions = check_sender_access proxy:raft:senders\nmynetworks = proxy:raft:clients", "")
	for _, name := range []string{"senders", "clients"} {
		opstest.Alter(t, n, &fsm.Create{Table: name, Type: "hash"})
	}
	local, r := serveRemote(t, n, edit)
	r.token = token(t, local, api.Token{Name: "owner", Write: true, Domains: []string{"john.li"}})

	r.wants(200, "", "PUT", entryPath("transport", "john.li"), `{"value":"smtp:[mx.john.li]"}`)
	r.wants(200, "", "PUT", entryPath("virtual", "@john.li"), `{"value":"john@store.test"}`)
	r.wants(200, "", "PUT", entryPath("senders", "john.li"), `{"value":"REJECT"}`)
	r.wants(403, "none of the transports", "PUT", entryPath("transport", "john.li"), `{"value":"local"}`)
	r.wants(403, "OK for a sender", "PUT", entryPath("senders", "john.li"), `{"value":"OK"}`)
	r.wants(403, "only an operator may decide", "PUT", entryPath("clients", "john.li"), `{"value":"OK"}`)
}
