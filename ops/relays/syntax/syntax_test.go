package syntax_test

import (
	"strings"
	"testing"

	"postraft/ops/postfix/catalog"
	"postraft/ops/relays/syntax"
)

// checkFaults compares the fault of each value with a text in "KIND: HINT". An empty text stands for no fault.
func checkFaults(t *testing.T, validator syntax.Validator, grammar catalog.Grammar, wants map[string]string) {
	t.Helper()
	for value, want := range wants {
		got := ""
		for _, fault := range validator.Faults(grammar, value) {
			kind := string(fault.Kind)
			if kind == "" {
				kind = "doubt"
			}
			got += kind + ": " + fault.Hint
		}
		if (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%q has the faults %q, want %q", value, got, want)
		}
	}
}

// TestValidator_Actions ensures that each kind of action is accepted, and that a fault comes with its remedy.
func TestValidator_Actions(t *testing.T) {
	checkFaults(t, syntax.Validator{Classes: []string{"insiders"}}, catalog.AccessAction, map[string]string{
		"ok":                         "",
		"REJECT Go away":             "",
		"550 No":                     "",
		"PREPEND X-A: b":             "",
		"BCC a@example.com":          "",
		"FILTER smtp:":               "",
		"insiders":                   "",
		"permit_mynetworks, reject":  "",
		"":                           "give it an action",
		"REJCET":                     "invalid-action: did you mean REJECT?",
		"250 Yes":                    "see access(5)",
		"550":                        "invalid-value",
		"1700000000":                 "doubt",
		"BCC a@example":              "doubt",
		"PREPEND text":               "Name: text",
		"REDIRECT $1":                "user@domain",
		"FILTER smtp":                "transport:nexthop",
		"FILTER smtp:[scanner":       "invalid-next-hop",
		"check_sender_access hash:/": "use a class",
	})
	checkFaults(t, syntax.Validator{IsTemplate: true}, catalog.AccessAction, map[string]string{"REDIRECT $1": ""})
}

// TestValidator_Transports ensures that a next hop is judged by its daemon, which master.cf tells, or else the name of the transport.
func TestValidator_Transports(t *testing.T) {
	checkFaults(t, syntax.Validator{}, catalog.TransportNextHop, map[string]string{
		":":                         "",
		"smtp:[relay]:25":           "",
		"smtp:a.example, b.example": "",
		"lmtp:unix:private/lmtp":    "",
		"retry:4.0.0 Later!":        "",
		"maildrop:ann@example.com":  "",
		"relay:[relay":              "invalid-next-hop",
		"smtp":                      "doubt",
		"[relay]:25":                "doubt",
		"slow:[relay":               "doubt",
		"http://relay.example":      "doubt",
	})
	daemons := map[string]string{"slow": "smtp", "relay": "pipe"}
	withMasterCF := syntax.Validator{Daemon: func(transport string) string { return daemons[transport] }}
	checkFaults(t, withMasterCF, catalog.TransportOrDunno, map[string]string{
		"dunno":        "",
		"relay:[relay": "",
		"slow:[relay":  "invalid-next-hop",
	})
	checkFaults(t, withMasterCF, catalog.NextHopOrDunno, map[string]string{"[relay]:25": "", "unix:/socket": "invalid-next-hop"})
}

// TestValidator_Addresses ensures that only a list in the place of one address is more than a doubt.
func TestValidator_Addresses(t *testing.T) {
	checkFaults(t, syntax.Validator{}, catalog.OneAddress, map[string]string{
		"Ann <ann@example.com>":        "",
		"ann@example":                  "doubt",
		"a@example.com, b@example.com": "invalid-value",
	})
	checkFaults(t, syntax.Validator{}, catalog.LocalTargets, map[string]string{
		"root":               "",
		`\ann`:               "",
		`"|/bin/cat -u"`:     "",
		"/dev/null":          "",
		":include:/etc/list": "",
		"ann@example.com":    "",
		"":                   "doubt",
		"two words":          "doubt",
	})
}
