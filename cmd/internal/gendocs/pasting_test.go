package main

import (
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/russross/blackfriday/v2"
	"mvdan.cc/sh/v3/syntax"
)

// destructiveWord matches the words of a command that deletes or replaces data.
var destructiveWord = regexp.MustCompile(`(^| )(rm|mv|sed -i|postconf -X|delete|drop|remove|leave|recover|restore|import|replace|revoke|` +
	`rotate|forget|scale|drain|--(reset|leave|force|remove|replace|keep))( |$)`)

// TestExamples_StopAtFirstFailure ensures that a block which deletes something is safe to paste. An interactive shell continues after a
// failure, so the commands must be joined with "&&". The examples in commands.md are alternatives, and not steps.
func TestExamples_StopAtFirstFailure(t *testing.T) {
	for name, document := range parseDocuments(t) {
		if path.Base(name) == "commands.md" {
			continue
		}
		for _, block := range nodesOfType(document, blackfriday.CodeBlock) {
			if string(block.Info) == "sh" && isUnsafeToPaste(t, string(block.Literal)) {
				t.Errorf("%s: this block deletes or replaces something, but continues after a failure:\n%s", name, block.Literal)
			}
		}
	}
}

// TestIsUnsafeToPaste ensures that the check of the blocks can fail.
func TestIsUnsafeToPaste(t *testing.T) {
	for script, want := range map[string]bool{
		"postraft recover --yes\nkubectl delete pvc a":                true,
		"postraft recover --yes &&\nkubectl delete pvc a":             false,
		"systemctl stop postraft && (true; mv a b)":                   true,
		"systemctl stop postraft || rm -r a":                          true,
		"postraft status\npostraft members":                           false,
		"docker compose run --rm postraft recover\ndocker compose up": true,
	} {
		if got := isUnsafeToPaste(t, script); got != want {
			t.Errorf("%q: got %v", script, got)
		}
	}
}

// isUnsafeToPaste reports whether a script has a destructive command, and runs any command after another one has failed.
func isUnsafeToPaste(t *testing.T, script string) bool {
	file, err := syntax.NewParser().Parse(strings.NewReader(script), "")
	if err != nil {
		t.Fatal(err)
	}
	isDestructive := false
	continues := len(file.Stmts) > 1
	syntax.Walk(file, func(node syntax.Node) bool {
		switch node := node.(type) {
		case *syntax.CallExpr:
			isDestructive = isDestructive || destructiveWord.MatchString(strings.Join(expandWords(node.Args), " "))
		case *syntax.BinaryCmd:
			continues = continues || node.Op == syntax.OrStmt
		case *syntax.Subshell:
			continues = continues || len(node.Stmts) > 1
		}
		return true
	})
	return isDestructive && continues
}
