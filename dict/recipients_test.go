package dict_test

import (
	"testing"

	"postraft/dict"
)

// TestReplaceRecipient ensures that only whole recipients change, and that the rest of a list stays as it is written.
func TestReplaceRecipient(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ list, replaced, removed string }{
		{"Bob@X", "new@x", ""},
		{"a,bob@x,\tb  c", "a,new@x,\tb  c", "a,b  c"},
		{"bob@x a BOB@x,", "new@x a,", "a,"},
		{`bob@x, <"NEW"@x>`, `<"NEW"@x>`, `<"NEW"@x>`},
		{`a, "bob"@x (Bob, B.)`, "a, new@x (Bob, B.)", "a"},
		{`"B, Bob" <bob@x>, a`, `"B, Bob" <new@x>, a`, "a"},
		{"a bob@x, C <c@x>", "a new@x, C <c@x>", "a, C <c@x>"},
		{"<a> <bob@x>", "<a> <new@x>", "<a>"},
		{"a, bob @ x", "a, new@x", "a"},
		{"<bob(B)@x (at home)>, a", "<new@x>, a", "a"},
		{"bob@x., a", "new@x, a", "a"},
		{"a, team:bob@x, c;", "a, team:new@x, c;", "a, team:c;"},
		{"a, team: b, bob@x; c", "a, team: b, new@x; c", "a, b, c"},
		{`"|/bin/log a,b" bob@x, :include:/c`, `"|/bin/log a,b" new@x, :include:/c`, `"|/bin/log a,b", :include:/c`},
	} {
		for with, want := range map[string]string{"new@x": c.replaced, "": c.removed} {
			if got := dict.ReplaceRecipient(c.list, "bob@x", with); got != want {
				t.Errorf("%q with %q: %q, want %q", c.list, with, got, want)
			}
		}
	}
	for _, list := range []string{"jimbob@x, bob@x.org, bob+1@x", `"a bob@x b"@y`, `"|mail bob@x"`, "a (bob@x)", "bob@x <a@x>",
		"jim. bob@x", "bob@x .org", ":include: bob@x", "| bob@x", "bob@x:secret", `"`, `<`, `(\`, `a\`, ""} {
		if got := dict.ReplaceRecipient(list, "bob@x", "new@x"); got != list {
			t.Errorf("%q became %q", list, got)
		}
	}
	for value, want := range map[string]bool{"REJECT ask bob@x": true, "550 5.1.1 bob@x": true, "redirect bob@x": true, "OK": true,
		"error:5.1.6 bob@x": true, ":[mx] bob@x": true, "permit_mynetworks, reject": true,
		"info": false, "info, bob": false, "info@x bob@x": false, ":include:/a, bob": false, "check_in@x": false} {
		if dict.IsActionOrTransport(value) != want {
			t.Errorf("%q is an action or transport: want %v", value, want)
		}
	}
	for text, want := range map[string]bool{`<"a b"@x>`: true, "a b": false, "a,b": false, `"a`: false, `a\`: false, "<>": false,
		`a"b"@x`: false, "a@[1": false} {
		if _, ok := dict.OneRecipient(text); ok != want {
			t.Errorf("%q is one recipient: want %v", text, want)
		}
	}
}
