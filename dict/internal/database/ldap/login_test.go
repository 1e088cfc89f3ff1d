package ldap

import (
	"errors"
	"testing"

	goldap "github.com/go-ldap/ldap/v3"
)

// TestIsRefusal ensures that only the failures which count against an account are refusals. Any other must be retried soon.
func TestIsRefusal(t *testing.T) {
	for code, want := range map[uint16]bool{
		goldap.LDAPResultInvalidCredentials:  true,
		goldap.LDAPResultConstraintViolation: true,
		goldap.LDAPResultBusy:                false,
		goldap.ErrorNetwork:                  false,
	} {
		if got := isRefusal(goldap.NewError(code, errors.New("no"))); got != want {
			t.Errorf("code %d: got %v", code, got)
		}
	}
}
