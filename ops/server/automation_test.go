package server

import (
	"testing"

	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/opstest"
)

func TestAPI_ManagesTables(t *testing.T) {
	t.Parallel()
	local, r := serveRemote(t, opstest.NewNode(t, nil), nil)
	r.token = token(t, local, api.Token{Name: "manager", Tables: []string{"t"}, Write: true, Manage: true})
	r.wants(200, `"changed":true`, "PATCH", "/v1/tables/t", `{"max_removal_percent":10,"max_staleness_ms":60000}`)
	r.wants(200, `"changed":false`, "PATCH", "/v1/tables/t", `{"max_removal_percent":10,"on_problem":"warn"}`)
	r.wants(200, `"max_staleness_ms":60000,"max_removal_percent":10`, "GET", "/v1/tables/t", "")
	r.wants(422, "", "PATCH", "/v1/tables/t", `{"expire_after_ms":18446744074709}`)
	r.wants(422, "", "PATCH", "/v1/tables/t", `{"on_problem":"never"}`)
	r.wants(400, "at least one", "PATCH", "/v1/tables/t", `{}`)
	r.wants(403, "no access", "POST", "/v1/commands", string(fsm.EncodeCommand(&fsm.Command{Body: &fsm.Rename{Table: "t", To: "u"}})))
	r.wants(403, "no access", "DELETE", "/v1/tables/postraft.tokens", "")
	r.wants(412, "", "DELETE", "/v1/tables/t", "", "If-Match", `"old"`)
	r.wants(200, `"preview"`, "DELETE", "/v1/tables/t?dry_run", "")
	r.wants(200, `"changed":true`, "DELETE", "/v1/tables/t", "")
	r.wants(404, "", "DELETE", "/v1/tables/t", "")

	r.token = token(t, local, api.Token{Name: "admin", Write: true, Admin: true})
	r.wants(403, "may not manage", "POST", "/v1/tokens", `{"name":"x","write":true,"manage":true}`)
}

func TestAPI_EditsMembersAndCoveredValues(t *testing.T) {
	t.Parallel()
	node := opstest.NewNode(t, nil)
	r := serveLocal(t, node, nil).raw(t)
	list := entryPath("t", "list")
	r.wants(404, "no entry", "PATCH", list, `{"add":["c@x"]}`)
	r.wants(200, "", "PUT", list, `{"value":"Ann <a@x>, b@x"}`)
	r.wants(200, `"changed":true`, "PATCH", list, `{"add":["c@x","A@X"],"remove":["B@x"]}`)
	r.wants(200, `"changed":false`, "PATCH", list, `{"add":["c@x"],"remove":["b@x"]}`)
	r.wants(200, `a@x\u003e, c@x"`, "GET", list, "")
	r.wants(422, "no recipient would be left", "PATCH", list, `{"remove":["a@x","c@x"]}`)
	r.wants(422, "not a single address", "PATCH", list, `{"add":["d@x, e@x"]}`)

	r.wants(200, "", "PUT", list, `{"value":"a@x, holiday@x","expires":"1h"}`)
	r.wants(200, "", "PUT", list, `{"value":"a@x, d@x","keep_temporary":true}`)
	r.wants(200, "", "PATCH", list, `{"remove":["a@x"]}`)
	if item := node.Item("t", []byte("list")); string(item.Permanent.Value) != "d@x" || string(item.Temporary.Value) != "holiday@x" {
		t.Errorf("the item is %q over %q", item.Temporary.Value, item.Permanent.Value)
	}
	r.wants(200, "", "POST", "/v1/batch", batchOf(`"table":"t","key":"list","value":"e@x","keep_temporary":true`))
	r.wants(200, `"permanent":"e@x"`, "GET", list, "")

	opstest.Alter(t, node, &fsm.Create{Table: "clients", Type: "cidr"})
	client := entryPath("clients", "192.0.2.1")
	r.wants(200, "", "PUT", client, `{"value":"REJECT","expires":"1h"}`)
	r.wants(200, "", "PUT", client, `{"value":"OK","keep_temporary":true}`)
	r.wants(200, `"value":"REJECT"`, "GET", client, "")
	r.wants(200, "", "DELETE", client+"?temporary", "")
	r.wants(200, `"value":"OK"`, "GET", client, "")
}
