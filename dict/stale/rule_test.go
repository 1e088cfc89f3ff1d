package stale_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"postraft/dict/stale"
)

// storedRule is a rule as a front end finds it on disk.
const storedRule = `{"deciders": {
	"unix:passwd.byname": {"depends_on": ["virtual"]},
	"raft:recipients": {"depends_on": ["recipients", "virtual"], "alternatives": ["more"]},
	"raft:patterns": {"depends_on": ["patterns"], "whole_address": true},
	"raft:virtual": {"depends_on": ["virtual"], "domains": {
		"listed": [{"names": ["not.example"], "negated": true}, {"names": ["a.example", "ü.example"]}, {"raft_table": "virtual"}],
		"except": [{"names": ["local.example"]}]}}}}`

// keysByTable implements stale.Tables.
type keysByTable map[string][]string

func (k keysByTable) Lookup(table string, key []byte) (value []byte, found bool, err error) {
	return nil, slices.Contains(k[table], string(key)), nil
}

// TestRule_Rejects ensures that a stored rule recognizes the last miss of a search, and no other.
func TestRule_Rejects(t *testing.T) {
	var rule stale.Rule
	if err := json.Unmarshal([]byte(storedRule), &rule); err != nil {
		t.Fatal(err)
	}
	tables := keysByTable{
		"more":    {"@catchall.example"},
		"virtual": {"b.example", "local.example", "not.example"},
	}
	for lookup, want := range map[string]string{
		"unix:passwd.byname @local.example":    "virtual",
		"unix:passwd.byname alice":             "",
		"raft:recipients @relay.example":       "recipients virtual",
		"raft:recipients @Catchall.Example":    "",
		"raft:recipients a+b@relay.example":    "",
		"raft:recipients @route@relay.example": "",
		"raft:recipients ":                     "",
		"raft:patterns a@relay.example":        "patterns",
		`raft:patterns "a b"@relay.example`:    "",
		"raft:patterns relay.example":          "",
		"raft:virtual @A.example":              "virtual",
		"raft:virtual @Ü.example":              "virtual",
		"raft:virtual @b.example":              "virtual",
		"raft:virtual @sub.b.example":          "",
		"raft:virtual @not.example":            "",
		"raft:virtual @local.example":          "",
		"raft:canonical @relay.example":        "",
	} {
		table, key, _ := strings.Cut(lookup, " ")
		got := rule.Rejects(stale.Miss{Table: table, Key: []byte(key)}, tables)
		if !slices.Equal(got, strings.Fields(want)) {
			t.Errorf("%s: got %q, want %q", lookup, got, want)
		}
	}
}
