package stale_test

import (
	"iter"
	"strings"
	"testing"

	"postraft/dict/stale"
)

// content has the entries of each raft table.
type content map[string]map[string]string

func (c content) Lookup(table string, key []byte) (value []byte, found bool, err error) {
	text, found := c[table][strings.ToLower(string(key))]
	return []byte(text), found, nil
}

func (c content) Entries(table string) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		for key, value := range c[table] {
			if !yield([]byte(key), []byte(value)) {
				return
			}
		}
	}
}

// TestRule_Unlisted ensures that a miss in the aliases counts only for an address that no table knows, and to which no entry leads.
func TestRule_Unlisted(t *testing.T) {
	tables := content{
		"aliases": {"all@box.test": "ann@box.test, Gone-x@Box.test, root", "@all.test": "ann@box.test"},
		"boxes":   {"ann@box.test": "x", "sales-eu@box.test": "x", `"e ve"@box.test`: "x", "bare": "x"},
	}
	rule := stale.Rule{Delimiters: "+-", Unlisted: &stale.Unlisted{
		Table:  "raft:aliases",
		Origin: "box.test",
		Classes: []stale.RecipientClass{
			{Domains: stale.DomainList{{Names: []string{"local.box.test"}}}},
			{
				Domains:   stale.DomainList{{Names: []string{"all.test", "box.test"}, Subdomains: true}},
				KnownIn:   []string{"aliases", "boxes"},
				DependsOn: []string{"aliases"},
			},
		},
		TargetTables:    []string{"aliases"},
		TargetAddresses: []string{"archive@box.test"},
	}}
	for key, want := range map[string]bool{
		"new@box.test":       true,
		"New@Sub.Box.test":   true,
		"bare@sub.box.test":  true,
		"newer@box.test":     false, // Only the server has this mailbox.
		"new@newer.box.test": false, // Likewise for this catch-all.
		"new+x@box.test":     false, // Postfix continues without the extension.
		"new@local.box.test": false,
		"new@outside.test":   false,
		"new@all.test":       false,
		"ann@box.test":       false,
		"bare@box.test":      false,
		"sales@box.test":     false,
		"e ve@box.test":      false,
		"gone@box.test":      false,
		"root@box.test":      false,
		"archive@box.test":   false,
		"@box.test":          false,
		"box.test":           false,
	} {
		miss := stale.Miss{Table: "raft:aliases", Key: []byte(key)}
		miss.IsInOriginal = func(table string, key []byte) bool {
			return table == "boxes" && string(key) == "newer@box.test" || table == "aliases" && string(key) == "@newer.box.test"
		}
		dependsOn := rule.RejectsOrBounces(miss, tables, func() stale.Targets { return rule.Targets(tables) })
		if (len(dependsOn) > 0) != want {
			t.Errorf("%s: got %v, want %v", key, dependsOn, want)
		}
	}
}

// TestRule_AccessList ensures that a miss in an access table counts only if a rejection is certain to follow.
func TestRule_AccessList(t *testing.T) {
	entries := map[string]string{"closed.test": "reject unknown", "coded.test": "550 no", "numeric.test": "550", "open.test": "OK"}
	tables := content{"open": entries, "closed": entries}
	rule := stale.Rule{Delimiters: "+", AccessLists: map[string]stale.AccessList{
		"raft:open":   {RaftTable: "open"},
		"raft:closed": {RaftTable: "closed", RejectsOthers: true},
	}}
	for lookup, want := range map[string]bool{
		"open/new@closed.test":   true,
		"open/new@coded.test":    true,
		"open/new+x@closed.test": false,
		"open/new@numeric.test":  false,
		"open/new@open.test":     false,
		"open/new@":              false,
		"closed/new@":            true,
		"closed/new+x@":          false,
		"closed/new@other.test":  false,
		"closed/other.test":      false,
	} {
		table, key, _ := strings.Cut(lookup, "/")
		if dependsOn := rule.Rejects(stale.Miss{Table: "raft:" + table, Key: []byte(key)}, tables); (len(dependsOn) > 0) != want {
			t.Errorf("%s: got %v, want %v", lookup, dependsOn, want)
		}
	}
}
