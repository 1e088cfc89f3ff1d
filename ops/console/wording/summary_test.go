package wording

import (
	"testing"
	"time"

	"postraft/ops/api"
)

func TestSummary(t *testing.T) {
	gains := func(address string, recipients ...string) api.Effect {
		return api.Effect{Address: address, Now: api.Shift{Gains: recipients}}
	}
	for want, effects := range map[string][]api.Effect{
		"":                              {{Address: "a@x", Unknown: true}},
		"a@x would get their own mail.": {gains("a@x", "a@x"), {Address: "a@y", Now: api.Shift{Gains: []string{"a@x"}}, SameAs: "a@x"}},

		"3 recipients would get the mail for l@x.":                   {gains("l@x", "a@x", "b@x", "c@x")},
		"a@x would get the mail for 3 addresses.":                    {gains("l@x", "a@x"), gains("m@x", "a@x"), gains("n@x", "a@x")},
		"a@x and b@x would get some of the mail for l@x and m@x.":    {gains("l@x", "a@x"), gains("m@x", "b@x")},
		"a@x would no longer get the mail for l@x after 8 Jan 2099.": {{Address: "l@x", AfterExpiry: &api.Shift{Loses: []string{"a@x"}}}},

		"Mail for any unlisted address in y would go to the same name in x.": {gains("@y", "@x"), gains("l@y", "a@x")},

		"Mail for any unlisted address in y would no longer go to the same name in x.": {{Address: "@y", Now: api.Shift{Loses: []string{"@x"}}}},

		"a@x would get the mail for l@z.": {gains("@y", "@x"), gains("l@z", "a@x")},
	} {
		if got := Summary(effects, Expiries{"l@x": lastDay()}); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func lastDay() time.Time {
	return time.Date(2099, time.January, 8, 23, 59, 59, 0, time.Local)
}

// TestConfirmation ensures that a confirmation is short however long a list is, and has a date only if the mail changes then.
func TestConfirmation(t *testing.T) {
	many := []string{"a@x", "b@x", "c@x", "d@x"}
	lost := api.Shift{Loses: []string{"a@x"}}
	for want, effect := range map[string]api.Effect{
		"Mail for l@x now goes to nobody.":                    {Now: lost, AfterExpiry: &api.Shift{}},
		"Mail for l@x now goes to nobody until 8 Jan 2099.":   {Now: lost, AfterExpiry: &api.Shift{Recipients: []string{"b@x"}}},
		"Mail for l@x now goes to 4 recipients.":              {Now: api.Shift{Gains: many, Recipients: many, Internal: true}},
		"d@x now gets the mail for l@x.":                      {Now: api.Shift{Gains: many[3:], Recipients: many}},
		"e@x no longer gets the mail for l@x.":                {Now: api.Shift{Loses: []string{"e@x"}, Recipients: many}},
		"Mail for l@x is now refused if a stranger sends it.": {Now: api.Shift{Loses: many, Internal: true}},
		"Mail for l@x is now delivered to their own mailbox.": {Now: api.Shift{Gains: []string{"l@x"}, Recipients: []string{"l@x"}}},

		"Mail for l@x now goes to a@x and b@x until 8 Jan 2099, and then goes to a@x.": {
			Now:         api.Shift{Gains: many[:2], Recipients: many[:2]},
			AfterExpiry: &api.Shift{Gains: many[:1], Recipients: many[:1]},
		},
	} {
		effect.Address = "l@x"
		if got := Confirmation(effect, lastDay()); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// TestTableUse ensures that a table with several uses is described by its main one.
func TestTableUse(t *testing.T) {
	if got := TableUse([]string{"virtual_alias_domains", "relay_recipient_maps", "virtual_alias_maps"}); got != "Aliases, lists and forwards" {
		t.Errorf("got %q", got)
	}
	if got := TableUse([]string{"proxy_read_maps"}); got != "" {
		t.Errorf("an unknown use is described as %q", got)
	}
}

// TestSummary_EndOfTemporaryValue ensures that those who get the mail again when a forward is ended early get it permanently.
func TestSummary_EndOfTemporaryValue(t *testing.T) {
	effects := []api.Effect{{
		Address:     "l@x",
		Now:         api.Shift{Gains: []string{"a@x"}, Loses: []string{"b@x"}, Recipients: []string{"a@x"}},
		AfterExpiry: &api.Shift{Recipients: []string{"a@x"}},
	}}
	const want = "a@x would get the mail for l@x. b@x would no longer get the mail for l@x."
	if got := Summary(effects, nil); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
