package ldap

import (
	"fmt"
	"slices"
	"testing"
)

// TestMemberLister_MissingSubtrees ensures that a few searches cover all members outside the subtrees that have been listed.
func TestMemberLister_MissingSubtrees(t *testing.T) {
	l := &memberLister{subtrees: []string{"ou=groups,o=site"}, parents: map[string]bool{}}
	l.noteMembers([]string{"cn=a,ou=x,OU=Groups, o=site", `CN=Lee\, Ann,OU=People,o=site`, "ldap:///o=far??sub?(cn=*)", "no DN"})
	if got := l.missingSubtrees(); !slices.Equal(got, []string{"ou=people,o=site"}) {
		t.Errorf("got %q", got)
	}

	for i := range 100 {
		l.noteMembers([]string{fmt.Sprintf("uid=ann,ou=users,dc=d%d,ou=hosting,o=site", i)})
	}
	if got := l.missingSubtrees(); !slices.Equal(got, []string{"ou=hosting,o=site", "ou=people,o=site"}) {
		t.Errorf("got %q", got)
	}
}
