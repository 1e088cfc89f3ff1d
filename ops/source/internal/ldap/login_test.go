package ldap

import (
	"errors"
	"testing"

	goldap "github.com/go-ldap/ldap/v3"

	"postraft/ops/source/internal/tablecf"
)

// TestIsRefusal ensures that only the failures which count against an account are refusals. Any other must be retried soon.
func TestIsRefusal(t *testing.T) {
	for code, want := range map[uint16]bool{
		goldap.LDAPResultInvalidCredentials:  true,
		goldap.LDAPResultConstraintViolation: true,
		goldap.LDAPResultUnwillingToPerform:  false,
		goldap.LDAPResultBusy:                false,
		goldap.ErrorNetwork:                  false,
	} {
		if got := isRefusal(goldap.NewError(code, errors.New("no"))); got != want {
			t.Errorf("code %d: got %v", code, got)
		}
	}
}

// TestServerURL ensures that a word of server_host names the same server as for Postfix. An empty port is that of the scheme.
func TestServerURL(t *testing.T) {
	file, err := tablecf.Parse("table.cf", []byte("server_port = 1389\n"))
	if err != nil {
		t.Fatal(err)
	}
	for server, want := range map[string]string{
		"dir":                   "ldap://dir:1389",
		"dir:2389":              "ldap://dir:2389",
		"LDAPS://dir":           "ldaps://dir",
		"[2001:db8::25]":        "ldap://[2001:db8::25]:",
		"[2001:db8::25]:2389":   "ldap://[2001:db8::25]:2389",
		"ldap://[2001:db8::25]": "ldap://[2001:db8::25]:",
		"ldaps://[::1]/":        "ldaps://[::1]:",
	} {
		if got := serverURL(splitServer(file, server)); got != want {
			t.Errorf("%s is %s, want %s", server, got, want)
		}
	}
}
