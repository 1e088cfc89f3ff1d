package wording

import (
	"testing"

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
		"a@x would no longer get the mail for l@x after the expiry.": {{Address: "l@x", AfterExpiry: &api.Shift{Loses: []string{"a@x"}}}},

		"Mail for any unlisted address in y would go to the same name in x.": {gains("@y", "@x"), gains("l@y", "a@x")},
	} {
		if got := Summary(effects); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// TestConfirmation_Expiry ensures that an expiry is mentioned only if it changes where the mail goes.
func TestConfirmation_Expiry(t *testing.T) {
	for want, later := range map[string]api.Shift{
		"Mail for l@x now goes to nobody.":                                   {},
		"Mail for l@x now goes to nobody. After the expiry, it goes to b@x.": {Recipients: []string{"b@x"}},
	} {
		effect := api.Effect{Address: "l@x", Now: api.Shift{Loses: []string{"a@x"}}, AfterExpiry: &later}
		if got := Confirmation(effect); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
