package model_test

import (
	"testing"

	"postraft/ops/check/internal/checktest"
	"postraft/ops/check/internal/model"
	"postraft/ops/postfix/catalog"
)

// TestSite_Uses ensures that a table has the roles of all parameters that name it, also through a mirror.
func TestSite_Uses(t *testing.T) {
	site := model.NewSite([]model.Description{checktest.Site{}.Instance(t)}, nil)
	for table, roles := range map[string][]catalog.Role{
		"aliases":    {catalog.Aliases, catalog.Domains},
		"local":      {catalog.LocalAliases},
		"recipients": {catalog.Recipients},
	} {
		for _, role := range roles {
			if !site.Uses[table].HasRole(role) {
				t.Errorf("%s lacks the role %v", table, role)
			}
		}
	}
	if site.Checks("unused") {
		t.Error("a table that main.cf does not name can be checked")
	}
}

// TestEntry_AliasOrDomain ensures that the two kinds of entries in virtual_alias_maps are told apart.
func TestEntry_AliasOrDomain(t *testing.T) {
	site := model.NewSite([]model.Description{checktest.Site{}.Instance(t)}, nil)
	uses := site.Uses["aliases"]
	for _, test := range []struct {
		key, value string
		isAlias    bool
	}{
		{key: "info@example.com", value: "ann", isAlias: true},
		{key: "@example.com", value: "ann@example.com", isAlias: true},
		{key: "ann.lee", value: "ann@example.com", isAlias: true},
		{key: "root", value: "ann", isAlias: true},
		{key: "example.com", value: "anything"},
		{key: "localhost", value: "anything"},
	} {
		e := model.Entry{Key: test.key, Value: test.value}
		if e.IsAlias(uses) != test.isAlias || e.IsNewDomain(uses) == test.isAlias {
			t.Errorf("%+v: IsAlias is %t, and IsNewDomain %t", test, e.IsAlias(uses), e.IsNewDomain(uses))
		}
	}
}

// TestActions ensures that the values of access(5) are classified as smtpd(8) treats them.
func TestActions(t *testing.T) {
	for _, test := range []struct {
		value                string
		isRefusal, mayPermit bool
	}{
		{value: "reject Go away", isRefusal: true},
		{value: "450 Later", isRefusal: true},
		{value: "550", mayPermit: true}, // A bare number means OK.
		{value: "OK", mayPermit: true},
		{value: "insiders", mayPermit: true},
		{value: "DUNNO"},
		{value: ""},
	} {
		if model.IsRefusal(test.value) != test.isRefusal || model.MayPermit(test.value) != test.mayPermit {
			t.Errorf("%+v: IsRefusal is %t, and MayPermit %t", test, model.IsRefusal(test.value), model.MayPermit(test.value))
		}
	}
}
