package tables

import (
	"encoding/json"
	"fmt"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/ops/api"
)

// TestTokenSet_OneRight ensures that each flag of "token set" changes the right that it names, and no other.
func TestTokenSet_OneRight(t *testing.T) {
	t.Parallel()
	n := clitest.StartAgent(t)
	n.OK("table", "create", "a")
	n.OK("table", "create", "b")
	n.OK("token", "create", "desk", "--table", "a")

	want := api.Token{Tables: []string{"a"}}
	for _, step := range []struct {
		flag   string
		change func()
	}{
		{flag: "--write", change: func() { want.Write = true }},
		{flag: "--manage", change: func() { want.Manage = true }},
		{flag: "--admin", change: func() { want.Admin = true }},
		{flag: "--table=b", change: func() { want.Tables = []string{"b"} }},
		{flag: "--manage=false", change: func() { want.Manage = false }},
		{flag: "--domain=example.com", change: func() { want.Domains = []string{"example.com"} }},
		{flag: "--write=false", change: func() { want.Write = false }},
		{flag: "--admin=false", change: func() { want.Admin = false }},
		{flag: "--all-tables", change: func() { want.Tables = nil }},
		{flag: "--all-domains", change: func() { want.Domains = nil }},
	} {
		var got api.Token
		kit.Must(t, json.Unmarshal([]byte(n.OK("--json", "token", "set", "desk", step.flag)), &got))
		step.change()
		if rightsOf(got) != rightsOf(want) {
			t.Fatalf("after %s, the token has %s, want %s", step.flag, rightsOf(got), rightsOf(want))
		}
	}
}

func rightsOf(token api.Token) string {
	return fmt.Sprintf("tables=%v domains=%v write=%t manage=%t admin=%t",
		token.Tables, token.Domains, token.Write, token.Manage, token.Admin)
}
