package restriction_test

import (
	"slices"
	"strings"
	"testing"

	"postraft/ops/route/restriction"
)

// TestList_Parse ensures that each restriction gets its own argument and prefix, and takes no word of the next one.
func TestList_Parse(t *testing.T) {
	for text, want := range map[string][]string{
		"":                                       nil,
		"Permit_Mynetworks,reject":               {"permit_mynetworks", "reject"},
		"check_client_access hash:a, hash:b":     {"check_client_access hash:a", "check_sender_access hash:b"},
		"reject_rbl_client rbl.test sleep 1":     {"reject_rbl_client rbl.test", "sleep 1"},
		"reject_rhsbl_sender rbl.test permit":    {"reject_rhsbl_sender rbl.test", "permit"},
		"own_access reject_rhsbl_own permit":     {"own_access", "reject_rhsbl_own", "permit"},
		"WARN_IF_REJECT reject defer":            {"warn reject", "defer"},
		"warn_if_reject warn_if_reject hash:a":   {"warn check_sender_access hash:a"},
		"check_policy_service inet:policy:10023": {"check_policy_service inet:policy:10023"},
	} {
		var got []string
		for _, r := range restriction.SenderList.Parse(text) {
			description := strings.TrimSpace(r.Name + " " + r.Argument)
			if r.WarnOnly {
				description = "warn " + description
			}
			got = append(got, description)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

// TestList_ParseUnknownWords ensures that a class keeps its spelling, and that a table implies no check in a list without a default.
func TestList_ParseUnknownWords(t *testing.T) {
	want := []restriction.Restriction{
		{Kind: restriction.NotBuiltIn, Name: "insiders", Spelling: "Insiders"},
		{Kind: restriction.NotBuiltIn, Name: "hash:a", Spelling: "hash:a"},
	}
	if got := restriction.DataList.Parse("Insiders hash:a"); !slices.Equal(got, want) {
		t.Errorf("got %+v", got)
	}
}

// TestRestriction_LacksArgument ensures that only a restriction which needs type:name can lack it.
func TestRestriction_LacksArgument(t *testing.T) {
	for text, want := range map[string]bool{
		"check_helo_access":          true,
		"check_helo_access permit":   true,
		"check_policy_service":       true,
		"check_helo_access hash:a":   false,
		"reject_rbl_client rbl.test": false,
		"own_access":                 false,
	} {
		if got := restriction.HeloList.Parse(text)[0].LacksArgument(); got != want {
			t.Errorf("%s: got %v", text, got)
		}
	}
}
