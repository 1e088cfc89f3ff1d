package action_test

import (
	"strings"
	"testing"

	"postraft/ops/internal/postfix/action"
)

// TestValidator_Check ensures that each kind of value is accepted, and that a fault comes with its remedy.
func TestValidator_Check(t *testing.T) {
	validator := action.Validator{Classes: []string{"insiders"}}
	for value, hint := range map[string]string{
		"ok":                         "",
		"REJECT Go away":             "",
		"550 No":                     "",
		"PREPEND X-A: b":             "",
		"BCC a@example.com":          "",
		"FILTER smtp:":               "",
		"insiders":                   "",
		"permit_mynetworks, reject":  "",
		"":                           "give it an action",
		"REJCET":                     "did you mean REJECT?",
		"250 Yes":                    "see access(5)",
		"PREPEND text":               "Name: text",
		"REDIRECT $1":                "user@domain",
		"FILTER smtp":                "transport:nexthop",
		"check_sender_access hash:/": "use a class",
	} {
		fault := validator.Check(value)
		if (fault == nil) != (hint == "") || fault != nil && !strings.Contains(fault.Hint, hint) {
			t.Errorf("%q has the fault %+v, want the hint %q", value, fault, hint)
		}
	}
	if fault := (action.Validator{IsTemplate: true}).Check("REDIRECT $1"); fault != nil {
		t.Errorf("the result of a rule has the fault %+v", fault)
	}
}
