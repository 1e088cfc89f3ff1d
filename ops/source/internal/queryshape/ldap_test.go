package queryshape_test

import (
	"testing"

	"postraft/ops/source/internal/queryshape"
)

func testDirectory() queryshape.Directory {
	return queryshape.Directory{EntriesTable: "entries", Schema: queryshape.ParseSchema([]string{
		"( 2.5.4.41 NAME 'name' DESC 'SUP (of) names' EQUALITY caseIgnoreMatch SYNTAX 1.3.6.1.4.1.1466.115.121.1.15{32768} )",
		"( 2.5.4.3 NAME ( 'cn' 'commonName' ) SUP name )",
		"( 0.9.3 NAME ( 'mail' 'rfc822Mailbox' ) EQUALITY caseIgnoreIA5Match )",
		"( 2.5.4.20 NAME 'telephoneNumber' EQUALITY telephoneNumberMatch )",
		"( 1.2.1 NAME 'proxyAddresses' SYNTAX '1.3.6.1.4.1.1466.115.121.1.15' )",
		"( 1.2.2 NAME 'uidNumber' SYNTAX '1.3.6.1.4.1.1466.115.121.1.27' )",
		"( 1.2.3 NAME 'entryDN' EQUALITY distinguishedNameMatch NO-USER-MODIFICATION USAGE directoryOperation )",
		"( 1.2.4 NAME 'label' EQUALITY caseIgnoreMatch )",
		"( 1.2.5 NAME 'phoneLabel' SUP label EQUALITY telephoneNumberMatch )",
	})}
}

// TestPlanLDAP_Doubts ensures that a search keeps the proof only if it compares the key with stored texts for equality.
func TestPlanLDAP_Doubts(t *testing.T) {
	for filter, isDoubted := range map[string]bool{
		"(&(|(mail=%s)(proxyAddresses=smtp:%s))(cn=a*)(flags:1.2.3:=2))": false,

		"(rfc822Mailbox=*@%s)":             false,
		"(commonName;lang-de=%u)":          false,
		"(|(name=%u)(unknownToServer=%s))": false,
		"(&(mail=%s)(memberOf=cn=a))":      false,

		"(mail=%u*)":                    true,
		"(mail~=%s)":                    true,
		"(mail=%u-list@%d)":             true,
		"(mail:caseIgnoreOrdering:=%s)": true,
		"(%u=yes)":                      true,
		"(memberOf=cn=%u,dc=example)":   true,
		"(entryDN=cn=%u,dc=example)":    true,
		"(telephoneNumber=%u)":          true,
		"(uidNumber=%u)":                true,
		"(label=%u)":                    true,
		"(userPassword=%u)":             true,
	} {
		if plan := queryshape.OfLDAP("dc=example", filter, nil).PlanLDAP(testDirectory()); (plan.Doubt != "") != isDoubted {
			t.Errorf("%s: the doubt is %q", filter, plan.Doubt)
		}
	}
}

// TestPlanLDAP_Directory ensures that the base, the aliases and a hidden schema can end the proof too.
func TestPlanLDAP_Directory(t *testing.T) {
	withAliases := testDirectory()
	withAliases.FollowsAliases = true
	for name, plan := range map[string]queryshape.Plan{
		"base":    queryshape.OfLDAP("telephoneNumber=%u,dc=example", "(mail=*)", nil).PlanLDAP(testDirectory()),
		"aliases": queryshape.OfLDAP("dc=example", "(mail=%s)", nil).PlanLDAP(withAliases),
		"schema":  queryshape.OfLDAP("dc=example", "(mail=%s)", nil).PlanLDAP(queryshape.Directory{}),
	} {
		if plan.Doubt == "" {
			t.Errorf("%s: there is no doubt", name)
		}
	}
}

// TestPlanLDAP_TestedAttributes ensures that each attribute of a filter is watched, or else makes the plan volatile.
func TestPlanLDAP_TestedAttributes(t *testing.T) {
	for attribute, isRead := range map[string]bool{
		"accountstatus": true, "pwdaccountlockedtime": true, "pwdlastset": true, "pwdreset": true, "passwordexpirationtime": true,
		"userpassword": false, "unicodepwd": false, "pwdhistory": false,
	} {
		plan := queryshape.OfLDAP("dc=example", "(&(mail=%s)(!("+attribute+"=*)))", nil).PlanLDAP(testDirectory())
		if isWatched := plan.Uses[0].Columns[attribute] != 0; isWatched != isRead || plan.IsVolatile == isRead {
			t.Errorf("%s: watched: %v, volatile: %v", attribute, isWatched, plan.IsVolatile)
		}
	}
}

// TestPlanLDAP_Paths ensures that the entries have a path only if each alternative of the filter compares the key.
func TestPlanLDAP_Paths(t *testing.T) {
	for filter, want := range map[string]string{
		"(&(o=%d)(uid=%u)(active=yes))": "entries(uid)",
		"(|(mail=%s)(alias=smtp:%s))":   "entries(mail alias)",
		"(|(mail=%s)(cn=default))":      "entries()",
		"(!(mail=%s))":                  "entries()",
		"(mail=%u*)":                    "entries()",
	} {
		if got := describePaths(queryshape.OfLDAP("dc=example", filter, nil).PlanLDAP(testDirectory())); got != want {
			t.Errorf("%s: got %s, want %s", filter, got, want)
		}
	}
}
